package oteltrace

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// span implements [tracing.Span].
type span struct {
	otel     trace.Span
	database bool // it follows the conventions for databases
}

func (s span) SetServer(addr string) {
	if !s.otel.IsRecording() {
		return
	}
	host, service, _ := net.SplitHostPort(addr)
	if port, err := strconv.Atoi(service); err == nil { // with a custom dialer, an address may be any text
		s.otel.SetAttributes(attribute.String("server.address", host), attribute.Int("server.port", port))
	}
}

func (s span) SetRuns(n int) { s.otel.SetAttributes(attribute.Int("reside.transaction.runs", n)) }

// TraceID returns the ID of the span's trace for log records, or "" if it has none.
func (s span) TraceID() string {
	if id := s.otel.SpanContext().TraceID(); id.IsValid() {
		return id.String()
	}
	return ""
}

func (s span) End(err error) {
	if err != nil && s.otel.IsRecording() {
		kind := errorType(err)
		s.otel.SetAttributes(attribute.String("error.type", kind))
		if s.database && slices.Contains(replyCodes, kind) {
			s.otel.SetAttributes(attribute.String("db.response.status_code", kind))
		}
		s.otel.SetStatus(codes.Error, kind)
	}
	s.otel.End()
}

// knownErrors names the errors that callers can match. The first match applies.
var knownErrors = []struct {
	err  error
	name string
}{
	{tracing.ErrPanic, "panic"},
	{queue.ErrTimeout, "queue.ErrTimeout"},
	{queue.ErrLeaseLost, "queue.ErrLeaseLost"},
	{types.ErrDecode, "types.ErrDecode"},
	{command.ErrUnknown, "remote.ErrUnknown"},
	{sharding.ErrUnavailable, "cluster.ErrUnavailable"},
	{context.DeadlineExceeded, "context.DeadlineExceeded"},
	{context.Canceled, "context.Canceled"},
	{store.ErrWrongType, "WRONGTYPE"},
	{store.ErrNoMemory, "OOM"},
	{store.ErrReplica, "READONLY"},
	{store.ErrNoReplicas, "NOREPLICAS"},
	{store.ErrDisk, "MISCONF"},
	{store.ErrChanged, "store.ErrChanged"},
	{store.ErrClosed, "store.ErrClosed"},
	{store.ErrInTx, "store.ErrInTx"},
	{store.ErrTxDone, "store.ErrTxDone"},
	{store.ErrReadOnly, "store.ErrReadOnly"},
	{store.ErrRemote, "store.ErrRemote"},
}

// replyCodes lists the prefixes of Redis's error replies. Any other prefix may be data that a script has returned.
var replyCodes = strings.Fields(`ERR BUSY BUSYKEY CLUSTERDOWN CROSSSLOT EXECABORT LOADING MASTERDOWN MISCONF NOAUTH
	NOGROUP NOPERM NOREPLICAS NOSCRIPT OOM READONLY TRYAGAIN WRONGPASS WRONGTYPE`)

// errorType classifies err without using its text. The result is the name of a known error, the prefix of an error
// reply, or the outermost Go type in the chain of err that does more than add text.
func errorType(err error) string {
	if thrown := (*ctxcall.PanicError)(nil); errors.As(err, &thrown) {
		return "panic"
	}
	for _, known := range knownErrors {
		if errors.Is(err, known.err) {
			return known.name
		}
	}
	if reply := (arg.Error{}); errors.As(err, &reply) && slices.Contains(replyCodes, reply.Code) {
		return reply.Code
	}
	for fmt.Sprintf("%T", err) == "*fmt.wrapError" {
		err = errors.Unwrap(err)
	}
	return fmt.Sprintf("%T", err)
}
