package prommetrics

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/types"
)

func TestSeveralStoresInARegistry(t *testing.T) {
	a, b, r := store.New(store.Options{}), store.New(store.Options{}), prometheus.NewPedanticRegistry()
	require.NoError(t, r.Register(NewCollector(metrics.Store("a", a))))
	require.NoError(t, r.Register(NewCollector(metrics.Store("b", b))))
	require.ErrorContains(t, r.Register(NewCollector(metrics.Store("a", b))), "duplicate")
	require.ErrorContains(t, r.Register(NewCollector(metrics.Store("c", nil))), `"c" is nil`)
	_, _, err := types.NewString[int](a, "k").Get(t.Context())
	require.NoError(t, err)
	require.NoError(t, b.Close())
	require.NoError(t, testutil.GatherAndCompare(r, strings.NewReader(`
# HELP reside_keyspace_misses_total Key lookups that did not find the key.
# TYPE reside_keyspace_misses_total counter
reside_keyspace_misses_total{store="a"} 1
# HELP reside_up 1 while the store is open.
# TYPE reside_up gauge
reside_up{store="a"} 1
reside_up{store="b"} 0
`), "reside_up", "reside_keyspace_misses_total"))
	require.NoError(t, a.Close())
}

func TestNamesAreConventionalAndDocumented(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	require.NoError(t, err)
	var page strings.Builder
	for _, m := range slices.Concat(metrics.Store("", nil).Metrics(), metrics.Cache("", nil).Metrics(), metrics.Queue("", nil).Metrics()) {
		// The page gives the name for Prometheus, and a rule that leads from it to the name for OpenTelemetry.
		group, name, _ := strings.CutLast(m.Name, ".")
		prefix := strings.ReplaceAll(group, ".", "_") + "_"
		require.Regexp(t, "^"+prefix+name+"(_bytes|_seconds)?(_total)?$", nameOf(m))
		require.Regexp(t, "`"+prefix+"` .*`"+strings.TrimPrefix(nameOf(m), prefix)+"`", string(readme))

		fmt.Fprintf(&page, "# HELP %[1]s %[2]s\n# TYPE %[1]s %[3]s\n%[1]s 1\n", nameOf(m), m.Help, []string{"gauge", "counter"}[m.Kind])
	}
	problems, err := promlint.New(strings.NewReader(page.String())).Lint()
	require.NoError(t, err)
	require.Empty(t, problems)
}
