package otelmetrics_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/otelmetrics"
	"github.com/residedb/reside/types"
)

// collect reads the metrics from r and returns one line for each data point.
func collect(t *testing.T, r sdk.Reader) (lines []string) {
	var all metricdata.ResourceMetrics
	require.NoError(t, r.Collect(t.Context(), &all))
	require.Len(t, all.ScopeMetrics, 1)
	for _, m := range all.ScopeMetrics[0].Metrics {
		sum, _ := m.Data.(metricdata.Sum[float64])
		gauge, _ := m.Data.(metricdata.Gauge[float64])
		for _, p := range append(sum.DataPoints, gauge.DataPoints...) {
			lines = append(lines, fmt.Sprintf("%s %s %v%s grows=%t", m.Name, p.Attributes.Encoded(attribute.DefaultEncoder()), p.Value, m.Unit, sum.IsMonotonic))
		}
	}
	return lines
}

func TestSeveralStoresInAProvider(t *testing.T) {
	a, b, r := store.New(store.Options{}), store.New(store.Options{MaxMemory: 4096}), sdk.NewManualReader()
	provider := sdk.NewMeterProvider(sdk.WithReader(r))
	_, err := otelmetrics.Register(provider, metrics.Store("a", a), metrics.Store("a", b))
	require.ErrorContains(t, err, "two stores")
	_, err = otelmetrics.Register(nil)
	require.ErrorContains(t, err, "provider is nil")
	first, err := otelmetrics.Register(provider, metrics.Store("a", a), metrics.Store("too", a))
	require.NoError(t, err)
	_, err = otelmetrics.Register(provider, metrics.Store("b", b))
	require.NoError(t, err)
	_, _, err = types.NewString[int](a, "k").Get(t.Context())
	require.NoError(t, err)
	for range 2 {
		require.Subset(t, collect(t, r), []string{
			"reside.keyspace.misses store=a 1{key} grows=true", "reside.up store=too 1 grows=false", "reside.memory.limit store=b 4096By grows=false",
		})
	}
	require.NoError(t, first.Unregister())
	require.NoError(t, b.Close())
	require.Equal(t, []string{"reside.up store=b 0 grows=false"}, collect(t, r))
	require.NoError(t, a.Close())
}
