package storetest

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// CompareModules makes at least n random calls on JSON documents and Bloom filters in both stores, until every method has
// succeeded, and compares their results and effects. Some of the calls are in transactions.
func CompareModules(t *testing.T, here, far *store.Store, n int) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	kinds := strings.Fields("Document Document Document BloomFilter")
	called := map[string]bool{}
	for i := range max(n, 100_000) {
		// Some calls succeed rarely, so continue until each has.
		if i >= n && len(neverSucceeded(called)) == 0 {
			break
		}
		seed := r.Uint64()
		a := newCallOf(here, seed, kinds)
		b := newCallOf(far, seed, kinds)
		if a.fn.IsValid() {
			want, err := a.run(t.Context())
			got, failed := b.run(t.Context())
			require.Equal(t, want+" "+kindOf(err), got+" "+kindOf(failed), "%s of %s%v: %v, %v", a.name, a.key, a.args[1:], err, failed)
			called[a.name] = called[a.name] || err == nil
		}
		if i%20 == 0 {
			plan := txPlan{seed: r.Uint64(), kinds: append(kinds, "Store")}
			want := plan.run(t, here)
			require.Equal(t, want, plan.run(t, far))
			require.Equal(t, Contents(t, here), Contents(t, far), strings.Join(want, "\n"))
		}
	}
	require.Empty(t, neverSucceeded(called), "every method must succeed at least once")
}
