package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestKeysThatResembleProtectedKeysAreEvicted(t *testing.T) {
	testenv.Sequential(t)
	value := strings.Repeat("x", 500)
	for _, format := range []string{
		"playqueue:{%d}:state",       // a queue's state is a hash
		"queue:{%d}:ready",           // and its ready jobs are a list
		"queue:{a}:song:{%d}:paused", // the last hash tag is not the queue's
		"block:{%d}:token",           // counters have "reside:" after the prefix
		"reside:lock:{1}:{%d}:token", // the last hash tag is not the lock's
	} {
		t.Run(format, func(t *testing.T) {
			s := newStore(t)
			s.SetMaxMemory(256<<10, store.AllKeysLRU)
			for i := range 2000 {
				require.NoError(t, types.NewString[string](s, fmt.Sprintf(format, i)).Set(t.Context(), value))
			}
			require.NotZero(t, s.Stats().Evicted)
		})
	}
}
