package engine

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestPutAll holds an engine whose strings are put without a Tx, several at a time, to one whose
// are not.
func TestPutAll(t *testing.T) {
	ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
	quick, plain := newEngine(t, Options{Stripes: 8}), newEngine(t, Options{Stripes: 8})
	quickly := 0
	for range testenv.Short(20_000, 4000) {
		pairs := make([]Pair, 1+r.IntN(AheadMost+1))
		for i := range pairs {
			pairs[i] = Pair{key("%d", r.IntN(100)).In(r.IntN(2)), []byte(strings.Repeat("x", r.IntN(40)))}
		}
		deadline := int64(0)
		if r.IntN(20) == 0 {
			deadline = never - 1
		}
		put := func(e *Engine) {
			var keys []Key
			for _, p := range pairs {
				keys = append(keys, p.Key)
			}
			tx := e.Begin(keys, false, false)
			defer tx.Commit()
			for i, p := range pairs {
				require.NoError(t, tx.PutString(p.Key, p.Value, deadline))
				if deadline != 0 && i%2 == 0 {
					_, err := tx.Delete(p.Key)
					require.NoError(t, err)
				}
			}
		}
		put(plain)
		if deadline == 0 && quick.PutAll(ctx, pairs, 0) {
			quickly++
		} else {
			put(quick)
		}
	}
	require.Equal(t, plain.Position(), quick.Position())
	require.Equal(t, plain.Memory(), quick.Memory())
	a, err := plain.Digest(ctx)
	require.NoError(t, err)
	b, err := quick.Digest(ctx)
	require.NoError(t, err)
	require.Equal(t, a, b)
	checkAccounts(t, quick)
	if !invariants.Enabled {
		require.Greater(t, quickly, testenv.Short(5000, 1000))
	}
}
