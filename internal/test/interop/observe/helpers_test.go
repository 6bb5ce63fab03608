package observe

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/metrics/oteltrace"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
)

// secret is part of every key, value and error text that must not appear in a span.
const secret = "s3cret"

func closing(t testing.TB, s *store.Store) *store.Store {
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func localStore(t testing.TB) *store.Store { return closing(t, store.New(store.Options{})) }

func connect(t testing.TB, fake *redistest.Server, o remote.Options) *store.Store {
	o.Addresses, o.Dial = []string{"redis.test:6379"}, fake.Dial
	return closing(t, remote.New(o))
}

func remoteStore(t testing.TB) *store.Store {
	return connect(t, redistest.New(t, redistest.Options{}), remote.Options{})
}

func clusterStore(t testing.TB) *store.Store { return clustertest.Start(t, 3, nil).Node(0).Store() }

// eachRemote runs test on a remote store and on the store of a cluster node.
func eachRemote(t *testing.T, test func(*testing.T, *store.Store)) {
	t.Run("remote", func(t *testing.T) { test(t, remoteStore(t)) })
	t.Run("cluster", func(t *testing.T) { test(t, clusterStore(t)) })
}

// eachStore is like eachRemote, and also runs test on an in-process store.
func eachStore(t *testing.T, test func(*testing.T, *store.Store)) {
	t.Run("local", func(t *testing.T) { test(t, localStore(t)) })
	eachRemote(t, test)
}

// A recorder collects the spans of a store.
type recorder struct {
	*tracetest.SpanRecorder
	provider trace.TracerProvider
}

// record instruments s. It returns a context whose span, named "request", does not end. At the end of the test it
// checks that no span contains secret.
func record(t *testing.T, s *store.Store) (context.Context, recorder) {
	spans := tracetest.NewSpanRecorder()
	r := recorder{spans, sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))}
	oteltrace.Instrument(s, oteltrace.Options{TracerProvider: r.provider})
	t.Cleanup(func() {
		for _, s := range r.Ended() {
			require.NotContains(t, fmt.Sprint(s.Name(), attributes(s), s.Status(), s.Events()), secret)
		}
	})
	ctx, _ := r.provider.Tracer("test").Start(t.Context(), "request")
	return ctx, r
}

// tree describes each ended span as "parent > name", followed by the error type if it has failed.
func (r recorder) tree() (lines []string) {
	ended, names := r.Ended(), map[trace.SpanID]string{}
	for _, s := range r.Started() {
		names[s.SpanContext().SpanID()] = s.Name() + " > "
	}
	for _, s := range ended {
		line := names[s.Parent().SpanID()] + s.Name()
		if s.Status().Code == codes.Error {
			line += fmt.Sprint(": ", attributes(s)["error.type"])
		}
		lines = append(lines, line)
	}
	return lines
}

// named returns the ended spans that have the name.
func (r recorder) named(name string) (all []sdktrace.ReadOnlySpan) {
	for _, s := range r.Ended() {
		if s.Name() == name {
			all = append(all, s)
		}
	}
	return all
}

type attrs = map[string]any

func attributes(s sdktrace.ReadOnlySpan) attrs {
	all := attrs{}
	for _, a := range s.Attributes() {
		all[string(a.Key)] = a.Value.AsInterface()
	}
	return all
}
