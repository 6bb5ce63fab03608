//go:build unix

package transport

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMaxConnsRespectsFileLimit(t *testing.T) {
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	few := limit
	few.Cur = 200
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few))
	defer func() { require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	require.EqualValues(t, 200-filesOfLoops(), MaxConns())
}
