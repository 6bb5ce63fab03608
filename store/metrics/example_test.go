package metrics_test

import (
	"context"
	"fmt"
	"log"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/types"
)

// This example reads a store's metrics, as an exporter for another monitoring system would at each scrape. For
// Prometheus and OpenTelemetry, pass the source to package prommetrics or otelmetrics instead.
func ExampleSource_Read() {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	source := metrics.Store("users", s)

	if err := types.NewString[string](s, "user:1").Set(context.Background(), "Ada"); err != nil {
		log.Panic(err)
	}

	label, name := source.Label()
	for m, value := range source.Read() {
		if m.Name == "reside.keyspace.keys" {
			fmt.Printf("%s{%s=%s} %v\n", m.Name, label, name, value)
		}
	}
	// Output:
	// reside.keyspace.keys{store=users} 1
}
