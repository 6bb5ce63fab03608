package queue

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Options configures a queue and its workers. Processes that run the same queue should use the same options, because
// any of them may handle an expired lease or delete dead letters.
type Options struct {
	// Prefix is prepended to the names of the queue's keys and channel. On several shards, the queues, tables and keys
	// of one transaction need a common hash tag, such as the prefix "{shop}:". A prefix also suits an ACL user who is
	// limited to it. A queue with another prefix is another queue, so drain a queue before you change it. The default
	// is "".
	Prefix string

	// Accept lists the risks that are intended, separated by spaces. Without its word, each causes store.ErrOptions:
	//
	//   - "evictable-keys": a Redis server can evict the jobs, because of an allkeys policy. Only adding jobs fails.
	//   - "new-prefix": the queue has a Prefix and is new, while the one without a prefix has jobs or dead letters.
	//
	// The default is "".
	Accept string

	// Timeout limits each attempt; see also [JobOptions.Timeout]. When it has elapsed, the handler's context is canceled
	// with [ErrTimeout], and the handler has another second to return its result. Otherwise the attempt fails, and a new
	// goroutine replaces the worker. Go cannot stop the old one, so at most 1,000 are replaced until they return. The
	// default is no limit.
	Timeout time.Duration

	// MaxAttempts is the number of failed attempts after which a job becomes a dead letter. A job can run more often
	// than that, because of shutdowns and outages. The default is 20.
	MaxAttempts int

	// MaxDead and MaxDeadAge limit the number of dead letters and the time since they failed. Run deletes those beyond
	// MaxDead in the order in which they failed, and checks MaxDeadAge every minute. The default is no limit.
	MaxDead    int
	MaxDeadAge time.Duration

	// Backoff returns the delay before a job is retried, given the number of the attempt that failed. It must be safe
	// for concurrent use. It does not apply to expired leases. The default is one second, doubled after each attempt
	// up to one hour, and reduced by a random jitter of up to 50%.
	Backoff func(attempt int) time.Duration

	// Lease is how long a running job stays reserved without a heartbeat, and therefore how long the jobs of a dead
	// process wait for another worker. It does not limit the duration of a job: Run sends a heartbeat after each third
	// of it. The minimum is 10 milliseconds. The default is 30 seconds.
	Lease time.Duration

	// ShutdownTimeout is how long Run waits for running handlers after its context is done. It is in real time,
	// even under a test clock. The minimum is one millisecond. The default is 10 seconds.
	ShutdownTimeout time.Duration

	// OnError receives the errors from which Run and Repeat recover: failed calls to the store, lost leases, panics of
	// handlers, and [ErrDead]. It does not receive the error of an attempt that will be retried, which is only
	// logged. It must be safe for concurrent use and must not block. The default is to log them; see
	// store.Options.Logger.
	//
	// The errors are not masked, so those of panics and dead letters can contain a job's data.
	OnError func(error)

	// LogJobData logs the errors of handlers as they are. The default is to replace the strings and byte slices of the
	// job's value, its unique ID and the values of its headers with "***", or to omit the text if the store has no Logger.
	LogJobData bool
}

const minLease = 10 * time.Millisecond

func defaultBackoff(attempt int) time.Duration { return backoff(attempt, time.Second, time.Hour) }

// backoff returns the delay after the nth consecutive failure. It starts at first, doubles up to limit, and has jitter.
func backoff(n int, first, limit time.Duration) time.Duration {
	d := min(first<<min(max(n-1, 0), 20), limit)
	return d - time.Duration(random()%uint64(d/2))
}

// A Queue is a handle for a queue of jobs with values of type T. It is safe for concurrent use, but the [Tx] that
// [Queue.In] returns is not.
type Queue[T any] struct {
	untyped queue
	codec   types.Codec[T]
}

// A queue implements a Queue for encoded values. Go compiles the methods of a generic type again in each package that
// can reach the type, so those of Queue only convert values and call the methods of queue.
type queue struct {
	store   *store.Store
	eng     *engine.Engine
	client  *engine.Engine // tracks the transactions of store
	handles *handles.Registry
	db      int
	name    string
	keys    []string // the KEYS of the scripts
	opts    Options

	accepted accepted
	shared   *atomic.Value // holds a *handles.QueueCounts once the queue has been used
	checked  atomic.Bool   // checkData has succeeded
}

// New returns a handle for the queue with the given name. It does not access the store. Values are encoded as in
// package types. If o is invalid, Run fails with store.ErrOptions.
func New[T any](s *store.Store, name string, o Options) *Queue[T] {
	return NewCodec[T](s, name, nil, o)
}

// NewCodec is like New, but uses a custom codec.
func NewCodec[T any](s *store.Store, name string, c types.Codec[T], o Options) *Queue[T] {
	q := &Queue[T]{untyped: newQueue(s, name, o), codec: c}
	if c == nil {
		q.codec = marshal.Default[T]{}
	}
	return q
}

func newQueue(s *store.Store, name string, o Options) queue {
	o.MaxAttempts = cmp.Or(o.MaxAttempts, 20)
	o.Lease = cmp.Or(o.Lease, 30*time.Second)
	o.ShutdownTimeout = cmp.Or(o.ShutdownTimeout, 10*time.Second)
	if o.Backoff == nil {
		o.Backoff = defaultBackoff
	}
	keys := protected.Queue.Names(o.Prefix, protected.Tag(name))
	client, _ := bridge.Target(s).Client()
	return queue{
		store: s, eng: bridge.Engine(s), db: bridge.Target(s).DB, name: name, keys: keys, opts: o,
		client: client, handles: bridge.Handles(s), accepted: parseAccept(o.Accept), shared: new(atomic.Value),
	}
}

// wrap rewords and annotates an error of the store. It returns nil if err is nil.
func (q *queue) wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return q.annotate(op, q.reword(err))
}

// annotate adds the operation and the queue's name to err.
func (q *queue) annotate(op string, err error) error {
	return fmt.Errorf("queue %.100q: %s: %w", q.name, op, err)
}

func (q *queue) reword(err error) error {
	pattern := glob.Prefix(strings.TrimSuffix(q.keys[readyKey], "ready"))
	return scripterr.Reword(err, fmt.Sprintf("one of the keys %.100q", pattern))
}

// Stats is a point-in-time view of a queue.
type Stats struct {
	Ready   int64 // jobs that wait for a worker, including those whose lease has expired
	Delayed int64 // jobs that are not due yet, including retries, or that wait for a Limit or a unique ID
	Running int64 // jobs with a valid lease
	Dead    int64 // dead letters

	// OldestAge is how long the oldest job has waited for a worker, or zero if none does. It includes jobs with a
	// [Limit] while the workers are slower than that limit, although they count as delayed.
	OldestAge time.Duration

	Paused bool // see [Queue.Pause]
}

// Stats returns the depth of the queue and the age of its oldest ready job. O(log n).
func (q *Queue[T]) Stats(ctx context.Context) (Stats, error) {
	return q.untyped.stats(ctx)
}

func (q *queue) stats(ctx context.Context) (Stats, error) {
	if err := q.checkData(ctx, q.store); err != nil {
		return Stats{}, q.wrap("stats", err)
	}
	r, err := onlyRow(statsScript.runRepeatable(ctx, q.store, q.keys))
	if err != nil {
		return Stats{}, q.wrap("stats", err)
	}
	return Stats{
		Ready:     r.number("ready"),
		Delayed:   r.number("delayed"),
		Running:   r.number("running"),
		Dead:      r.number("dead"),
		OldestAge: r.duration("oldestAge"),
		Paused:    r.flag("paused"),
	}, nil
}
