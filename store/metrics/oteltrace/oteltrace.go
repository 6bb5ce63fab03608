// Package oteltrace reports the work of a store as OpenTelemetry spans:
//
//	oteltrace.Instrument(s, oteltrace.Options{})
//
// There are four kinds of spans:
//
//   - A call to a remote store or a cluster is named after its command, such as "HGET". It has a span only if its
//     context already has one, and polling, lock renewals and subscriptions have none. Calls to an in-process store
//     and hits of a near cache have none either.
//   - A transaction is named "reside.Update", "reside.View" or "reside.Watch.Update". Its attribute
//     reside.transaction.runs counts the runs of its function.
//   - A call of a cache's loader is named "reside.cache.load". It is a child of the span that caused it, and has the
//     attributes reside.cache.name, reside.cache.keys (a count) and reside.cache.refresh.
//   - An attempt of a job is named "process" and the name of its queue. It begins a new trace, which is linked to the
//     span that added the job, and has the attribute reside.job.attempt. Instrument the stores of both processes.
//     The process that finds an expired lease adds a failed span for that attempt. The queue's log records name the
//     attempt's trace as trace_id, and the trace that added the job as linked_trace_id.
//
// Other attributes follow OpenTelemetry's semantic conventions for databases and messaging. Spans contain no keys and
// no values. Since the text of an error may quote both, a failed span has only the attribute error.type. A missing
// key, and a blocking call that ends with its context, are not failures.
package oteltrace

import (
	"context"
	"maps"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

const scopeName = "github.com/residedb/reside/store/metrics/oteltrace"

// Options configure [Instrument]. The zero value is valid.
type Options struct {
	// TracerProvider creates the spans. The default is the global provider.
	TracerProvider trace.TracerProvider
	// Propagator stores the context of the span that adds a job in the job's headers. The default is W3C Trace Context
	// together with the global propagator.
	Propagator propagation.TextMapPropagator
}

// Instrument enables tracing for all databases of s and all its handles, caches and queues, including those that
// exist already. The two stores of a cluster node share this setting. Another call replaces the options.
func Instrument(s *store.Store, o Options) {
	if o.TracerProvider == nil {
		o.TracerProvider = otel.GetTracerProvider()
	}
	if o.Propagator == nil {
		global := otel.GetTextMapPropagator()
		o.Propagator = propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, global)
	}
	t := &tracer{spans: o.TracerProvider.Tracer(scopeName), propagator: o.Propagator}
	t.system = "reside"
	t.txKind = trace.SpanKindInternal
	if bridge.Target(s).Remote != nil {
		t.system = "redis" // the conventions name the protocol that a client speaks
		t.txKind = trace.SpanKindClient
	}
	bridge.Handles(s).SetTracer(t)
}

// tracer implements [tracing.Tracer].
type tracer struct {
	spans      trace.Tracer
	propagator propagation.TextMapPropagator
	system     string
	txKind     trace.SpanKind
}

func (t *tracer) dbAttributes(operation string, db int) trace.SpanStartOption {
	return trace.WithAttributes(
		attribute.String("db.system.name", t.system),
		attribute.String("db.operation.name", operation),
		attribute.String("db.namespace", strconv.Itoa(db)),
	)
}

func (t *tracer) StartCall(ctx context.Context, command string, db int) tracing.Span {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return nil
	}
	name := strings.ToUpper(strings.ReplaceAll(command, "|", " "))
	_, s := t.spans.Start(ctx, name, trace.WithSpanKind(trace.SpanKindClient), t.dbAttributes(name, db))
	return span{s, true}
}

func (t *tracer) StartTx(ctx context.Context, method string, db int) (context.Context, tracing.Span) {
	ctx, s := t.spans.Start(ctx, "reside."+method, trace.WithSpanKind(t.txKind), t.dbAttributes(method, db))
	return ctx, span{s, true}
}

func (t *tracer) StartLoad(ctx context.Context, l tracing.Load) (context.Context, tracing.Span) {
	attributes := []attribute.KeyValue{
		attribute.Int("reside.cache.keys", l.Keys),
		attribute.Bool("reside.cache.refresh", l.Refresh),
	}
	if l.Cache != "" {
		attributes = append(attributes, attribute.String("reside.cache.name", validText(l.Cache)))
	}
	ctx, s := t.spans.Start(ctx, "reside.cache.load", trace.WithAttributes(attributes...))
	return ctx, span{s, false}
}

func (t *tracer) StartJob(ctx context.Context, j tracing.Job) (context.Context, tracing.Span) {
	ctx = trace.ContextWithSpanContext(ctx, trace.SpanContext{}) // a worker's own span is not related to the job
	ctx = t.propagator.Extract(ctx, propagation.MapCarrier(j.Headers))
	queue := validText(j.Queue)
	options := []trace.SpanStartOption{
		trace.WithNewRoot(),
		trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithAttributes(
			attribute.String("messaging.system", "reside"),
			attribute.String("messaging.operation.name", "process"),
			attribute.String("messaging.operation.type", "process"),
			attribute.String("messaging.destination.name", queue),
			attribute.String("messaging.message.id", validText(j.ID)),
			attribute.Int("reside.job.attempt", j.Attempt),
		),
	}
	if link := trace.LinkFromContext(ctx); link.SpanContext.IsValid() {
		options = append(options, trace.WithLinks(link))
	}
	ctx, s := t.spans.Start(ctx, "process "+queue, options...)
	return ctx, span{s, false}
}

func (t *tracer) Inject(ctx context.Context, headers map[string]string) map[string]string {
	all := propagation.MapCarrier{}
	t.propagator.Inject(ctx, all)
	if len(all) == 0 {
		return headers
	}
	maps.Copy(all, headers)
	return all
}

// validText returns s as valid UTF-8. An OTLP exporter drops a whole batch of spans if one has other text.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
