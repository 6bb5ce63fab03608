package debug

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

const (
	queueInterval   = 15 * time.Second       // between samples of the queues
	queueTimeout    = 2 * time.Second        // for reading the statistics of all queues, and for a step of the scan
	queueRetryLimit = 200 * time.Millisecond // for the retries of a remote call
	queueReaders    = 8                      // concurrent calls
	trendSamples    = 5                      // samples per queue, which span about a minute
)

// A queueMonitor finds the queues of a store and samples their statistics. It is safe for concurrent use.
type queueMonitor struct {
	store *store.Store
	last  lockedReport

	updating chan struct{} // a mutex whose waiters can give up; it guards the following
	scan     keyScan
	queues   map[handles.QueueName]*queueState // at most maxRows
	overflow bool                              // a queue did not fit
}

// queueState is the known state of one queue.
type queueState struct {
	name    handles.QueueName
	used    bool         // by this process
	stats   queue.Stats  // the last that could be read
	counts  queue.Counts // of this process
	read    time.Time    // when stats were read; zero if never
	err     error        // of the last read
	samples []depth      // oldest first; a change replaces the slice
}

// A depth is the number of ready jobs at one time, with the counters at that time.
type depth struct {
	at     time.Time
	ready  int64
	counts queue.Counts
}

// A queueReport is the result of an update. It is immutable.
type queueReport struct {
	queues   []queueState
	overflow bool
	scan     keyScan
}

type lockedReport struct {
	sync.Mutex
	queueReport
}

func newQueueMonitor(s *store.Store) *queueMonitor {
	return &queueMonitor{
		store: s, updating: make(chan struct{}, 1), scan: keyScan{target: bridge.Target(s), family: protected.Queue},
		queues: map[handles.QueueName]*queueState{},
	}
}

// run updates the monitor periodically until ctx is done. It leaves the scan of a remote store to the visitors of the
// page, because many programs may share the server.
func (m *queueMonitor) run(ctx context.Context) {
	ticker := time.NewTicker(queueInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			m.update(ctx, bridge.Target(m.store).Remote == nil)
		}
	}
}

// report returns the result of the last update.
func (m *queueMonitor) report() queueReport {
	m.last.Lock()
	defer m.last.Unlock()
	return m.last.queueReport
}

// update looks for new queues, with a step of the scan if scan is set, and reads the statistics of all queues. If
// another update is running, it waits for that one instead.
func (m *queueMonitor) update(ctx context.Context, scan bool) {
	select {
	case m.updating <- struct{}{}:
		defer func() { <-m.updating }()
	default:
		m.awaitUpdate(ctx)
		return
	}
	for _, name := range bridge.Handles(m.store).Queues.Names() {
		m.add(name, true)
	}
	if scan {
		ctx, cancel := limitCalls(ctx, queueTimeout)
		m.scan.step(ctx, scanBudget, m.addFound)
		cancel()
	}
	r := queueReport{overflow: m.overflow, scan: m.scan}
	for _, q := range m.readAll(ctx) {
		r.queues = append(r.queues, *q)
	}
	if ctx.Err() == nil { // otherwise the errors are not those of the store
		m.last.Lock()
		defer m.last.Unlock()
		m.last.queueReport = r
	}
}

// awaitUpdate waits until the running update, if any, has ended or ctx is done.
func (m *queueMonitor) awaitUpdate(ctx context.Context) {
	select {
	case m.updating <- struct{}{}:
		<-m.updating
	case <-ctx.Done():
	}
}

// addFound begins to monitor the queue of a key. If the list is full, the queue replaces an empty one, unless the key
// holds only schedules. Many such queues would otherwise take every free row before the scan reaches a queue with jobs.
func (m *queueMonitor) addFound(db int, name []byte) {
	key, ok := parseQueueKey(db, name)
	if !ok {
		return
	}
	if len(m.queues) == maxRows && m.queues[key.queue] == nil && key.suffix != stateSuffix {
		for _, q := range m.queues {
			if !q.read.IsZero() && q.stats == (queue.Stats{}) {
				delete(m.queues, q.name)
				break
			}
		}
	}
	m.add(key.queue, false)
}

// add begins to monitor a queue, if the list has room.
func (m *queueMonitor) add(name handles.QueueName, used bool) {
	if q := m.queues[name]; q != nil {
		q.used = q.used || used
		return
	}
	m.overflow = m.overflow || len(m.queues) == maxRows
	if len(m.queues) < maxRows {
		m.queues[name] = &queueState{name: name, used: used}
	}
}

// readAll reads the statistics of all queues, and returns the queues in order.
func (m *queueMonitor) readAll(ctx context.Context) []*queueState {
	ctx, cancel := limitCalls(ctx, queueTimeout)
	defer cancel()
	all := slices.SortedFunc(maps.Values(m.queues), func(p, q *queueState) int {
		a, b := p.name, q.name
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Name, b.Name))
	})
	var readers sync.WaitGroup
	slots := make(chan struct{}, queueReaders)
	for _, q := range all {
		slots <- struct{}{}
		readers.Go(bridge.Engine(m.store).Contained("debug page statistics", func() {
			defer func() { <-slots }()
			handle := m.open(q.name)
			if q.used {
				q.counts = handle.Counts()
			}
			q.record(handle.Stats(ctx))
		}))
	}
	readers.Wait()
	return all
}

func (q *queueState) record(stats queue.Stats, err error) {
	q.err = err
	if err != nil {
		return
	}
	q.stats = stats
	q.read = time.Now()
	// Frequent visits must not shorten the history, and a late tick must not skip a sample.
	if n := len(q.samples); n == 0 || q.read.Sub(q.samples[n-1].at) >= queueInterval-queueTimeout {
		q.samples = append(slices.Clone(q.samples[max(n+1-trendSamples, 0):]), depth{q.read, stats.Ready, q.counts})
	}
}

// open returns a handle that reads the jobs of a queue without decoding them.
func (m *queueMonitor) open(name handles.QueueName) *queue.Queue[clipped] {
	o := queue.Options{Prefix: name.Prefix, Accept: "new-prefix"} // the page shows each queue as it is
	return queue.NewCodec[clipped](m.store.Select(name.DB), name.Name, clipCodec{}, o)
}

// clipCodec is a codec that retains the start of an encoded value.
type clipCodec struct{}

func (clipCodec) Append(dst []byte, c clipped) ([]byte, error) { return append(dst, c.head...), nil }
func (clipCodec) Decode(b []byte) (clipped, error)             { return clip(b, maxElement), nil }

// limitCalls returns a context with a timeout, whose calls to a remote store fail soon if the server is down.
func limitCalls(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx = command.WithRetryLimit(ctx, func(d time.Duration) bool { return d > queueRetryLimit })
	return context.WithTimeout(ctx, timeout)
}

// stateSuffix is the suffix of the key that holds the schedules of a queue.
const stateSuffix = "state"

// A queueKey is the parsed name of a queue's key.
type queueKey struct {
	queue  handles.QueueName
	suffix string
}

// parseQueueKey parses the name of a key of database db, if it holds jobs or schedules, or marks a pause.
func parseQueueKey(db int, key []byte) (name queueKey, ok bool) {
	parsed, _ := protected.Queue.Parse(key)
	switch parsed.Suffix {
	case protected.Ready, protected.Scheduled, protected.Running, protected.Dead, protected.Paused, stateSuffix:
	default:
		return name, false
	}
	name = queueKey{handles.QueueName{DB: db, Prefix: string(parsed.Prefix)}, parsed.Suffix}
	name.queue.Name, ok = protected.ParseTag(string(parsed.Tag))
	return name, ok
}
