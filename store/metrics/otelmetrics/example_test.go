package otelmetrics_test

import (
	"context"
	"fmt"
	"log"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/otelmetrics"
	"github.com/residedb/reside/types"
)

func ExampleRegister() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	reader := sdkmetric.NewManualReader() // a program would use a periodic reader with an OTLP exporter
	provider := sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))
	registration, err := otelmetrics.Register(provider, metrics.Store("users", s))
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = registration.Unregister() }()

	if err := types.NewString[string](s, "user:1").Set(ctx, "Ada"); err != nil {
		log.Panic(err)
	}

	var collected metricdata.ResourceMetrics
	if err := reader.Collect(ctx, &collected); err != nil {
		log.Panic(err)
	}
	for _, m := range collected.ScopeMetrics[0].Metrics {
		if m.Name == "reside.keyspace.keys" {
			point := m.Data.(metricdata.Gauge[float64]).DataPoints[0]
			name, _ := point.Attributes.Value("store")
			fmt.Println(m.Name, name.AsString(), point.Value)
		}
	}
	// Output: reside.keyspace.keys users 1
}
