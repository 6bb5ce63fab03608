package history

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckFindsLostWrite(t *testing.T) {
	ops := []Operation{
		{Call: Call{Kind: Incr, Arg: 1}, Start: 1, End: 2, Result: "1"},
		{Call: Call{Kind: Get}, Start: 3, End: 4, Result: "0"},
	}
	require.ErrorContains(t, Check(ops), "Illegal")
	ops[0].Unknown = true
	require.NoError(t, Check(ops))
}
