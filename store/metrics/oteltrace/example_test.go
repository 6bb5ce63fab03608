package oteltrace_test

import (
	"context"
	"fmt"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics/oteltrace"
	"github.com/residedb/reside/types"
)

func ExampleInstrument() {
	spans := tracetest.NewInMemoryExporter() // a program would use an OTLP exporter
	provider := sdktrace.NewTracerProvider(sdktrace.WithSyncer(spans))

	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	oteltrace.Instrument(s, oteltrace.Options{TracerProvider: provider})

	err := s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
		return types.NewString[string](tx, "greeting").Set(ctx, "hello")
	})
	fmt.Println(spans.GetSpans()[0].Name, err)
	// Output: reside.Update <nil>
}
