package changefeed

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/replicate"
)

// A Feed buffers an engine's records and streams them to followers.
type Feed struct {
	eng    *engine.Engine
	limits replicate.Backlog

	usersMu  sync.Mutex // guards users, closed and timer; acquired after the store's locks
	users    int
	closed   bool
	timer    clocks.Timer   // frees the unused backlog; may be nil
	stopping sync.WaitGroup // running calls of stopIfUnused

	mu          sync.Mutex // leaf lock
	on          bool       // the engine sends its records to the feed
	log         backlog
	senders     []*sender // senders that have a position in the backlog
	history     string    // current history ID
	prevHistory string    // previous history ID, or ""
	prevEnd     int64     // last position of the previous history
}

// task names this package's work in the log.
const task = "replication"

// Defaults of replicate.Backlog.
const (
	backlogBytes = 1 << 20
	backlogLag   = 64 << 20
	backlogKeep  = time.Minute
)

// New returns a feed for e that announces the given history ID to followers. The feed is idle until Replicate is
// called.
func New(e *engine.Engine, history string, limits replicate.Backlog) *Feed {
	limits.Bytes = cmp.Or(limits.Bytes, backlogBytes)
	limits.Lag = max(cmp.Or(limits.Lag, backlogLag), limits.Bytes)
	limits.Keep = cmp.Or(limits.Keep, backlogKeep)
	return &Feed{eng: e, limits: limits, history: history}
}

// enter increments the feed's reference count, and makes the feed start collecting the engine's records if it is
// not doing so yet. After a success the caller must call leave.
func (f *Feed) enter(ctx context.Context) error {
	// connect needs the whole store, whose locks precede usersMu. They are therefore taken before it is known whether
	// the feed is on.
	tx, err := f.eng.BeginCtx(ctx, engine.Plan{AllKeys: true, ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.End()

	f.usersMu.Lock()
	defer f.usersMu.Unlock()
	if f.closed {
		return engine.ErrClosed
	}

	f.stopTimer()
	f.users++
	if !f.isOn() {
		f.connect(tx, f)
	}
	return nil
}

// leave decrements the feed's reference count. If the count reaches zero, the backlog is freed once Backlog.Keep
// has elapsed.
func (f *Feed) leave() {
	f.usersMu.Lock()
	defer f.usersMu.Unlock()
	f.users--
	if f.users > 0 || f.closed {
		return
	}

	// stopIfUnused locks the store and then usersMu, so it cannot run on this goroutine.
	if f.limits.Keep < 0 {
		f.stopping.Go(f.eng.Contained(task, f.stopIfUnused))
		return
	}
	f.timer = f.eng.Clock().AfterFunc(f.limits.Keep, func() {
		// Under usersMu, the task either joins those that Close waits for, or does not start.
		f.usersMu.Lock()
		defer f.usersMu.Unlock()
		if !f.closed {
			f.stopping.Go(f.eng.Contained(task, f.stopIfUnused))
		}
	})
}

// stopIfUnused stops collecting records and frees the backlog if the feed's reference count is zero.
func (f *Feed) stopIfUnused() {
	if !f.isOn() {
		return
	}

	// The wait needs no cancellation: it is in the background, and closing the engine ends all transactions.
	tx, _ := f.eng.BeginKeyless(engine.WithTask(context.Background(), task), true)
	defer tx.End()
	f.usersMu.Lock()
	defer f.usersMu.Unlock()

	// A follower may have arrived since this call was scheduled, so the count is checked with both locks held.
	if f.users == 0 && f.isOn() {
		f.connect(tx, nil)
	}
}

func (f *Feed) stopTimer() {
	if f.timer != nil {
		f.timer.Stop()
		f.timer = nil
	}
}

func (f *Feed) isOn() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.on
}

// connect subscribes f to the engine's records, or unsubscribes it. The caller passes f as the second argument to
// subscribe, and nil to unsubscribe. In both cases connect empties the backlog. tx must lock the whole store.
func (f *Feed) connect(tx *engine.Tx, to *Feed) {
	// Follow takes the journal's lock, under which Record takes f.mu, so it is called without f.mu. No record can
	// arrive before the backlog is reset, because the store is locked.
	position := int64(0)
	if to == nil {
		tx.Follow(nil)
	} else {
		position = tx.Follow(f)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.on = to != nil
	f.log.begin(position)
}

// Close stops the feed and prevents new streams. The engine must already be closed.
func (f *Feed) Close() {
	f.usersMu.Lock()
	if f.closed {
		f.usersMu.Unlock()
		return
	}
	f.closed = true
	f.users = 0
	f.stopTimer()
	f.usersMu.Unlock()

	// The pending calls need usersMu, so waiting under it would deadlock.
	f.stopping.Wait()
	f.stopIfUnused()
}

// Record implements engine.Observer. It adds r to the backlog, wakes the senders, and aborts those that have fallen
// too far behind.
func (f *Feed) Record(r engine.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.log.add(r)
	f.trim()

	// A commit never waits for a follower, so trim may have dropped records that a sender needs. That sender is
	// aborted under the same lock, before it can read from a block that is gone.
	first := f.log.first()
	for _, s := range f.senders {
		if s.next < first {
			s.fellBehind()
		}
		s.wakeUp()
	}
}

// trim drops old records if the backlog exceeds its size limit. f.mu must be held.
func (f *Feed) trim() {
	if f.log.cost > f.limits.Bytes {
		f.log.trim(f.slowest(), f.limits.Bytes, f.limits.Lag)
	}
}

// slowest returns the lowest position that a sender has yet to read. f.mu must be held.
func (f *Feed) slowest() int64 {
	p := f.log.next
	for _, s := range f.senders {
		if !s.aborted {
			p = min(p, s.next)
		}
	}
	return p
}

// Replaced implements engine.Observer. It empties the backlog and makes all streams restart with a snapshot.
func (f *Feed) Replaced(position int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// The replacement has no record, so a follower that continued from the backlog would keep the old data.
	f.log.begin(position)
	for _, s := range f.senders {
		s.abort(errReplaced)
		s.wakeUp()
	}
}

// Followers implements engine.Observer. It returns the extent of the backlog and the position of each follower.
func (f *Feed) Followers() engine.Followers {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := engine.Followers{First: f.log.first(), Bytes: f.log.cost, Capacity: f.limits.Bytes}
	for _, s := range f.senders {
		if at, ok := f.eng.Acks().Position(s); ok {
			all.Positions = append(all.Positions, at)
		}
	}
	return all
}

// errReplaced means that a stream must restart because the store's data has been replaced.
var errReplaced = asynclog.Errorf("replicate: stream must restart: the primary's data was replaced")

// Rename changes the history ID to name for the records after position. Streams continue without a snapshot. The
// whole store must be locked.
func (f *Feed) Rename(name string, position int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// Followers of the old history may resume up to position. Past it, they have records that this store lacks.
	f.prevHistory = f.history
	f.prevEnd = position
	f.history = name

	// An idle sender must pass on the new ID without waiting for the next record.
	for _, s := range f.senders {
		s.wakeUp()
	}
}

// SwitchHistory sets the feed's history ID to name, for data that does not continue the earlier records. All
// streams restart with a snapshot. The whole store must be locked.
func (f *Feed) SwitchHistory(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// Unlike in Rename, no follower may resume from the old ID, because its data is unrelated to the new records.
	f.prevHistory = ""
	f.prevEnd = 0
	f.history = name
	for _, s := range f.senders {
		s.abort(errReplaced)
	}
}

// Status describes the state of a Feed.
type Status struct {
	History   string
	Followers int   // followers that are receiving records or a snapshot
	Backlog   int64 // memory used, in bytes
	First     int64 // first position in the backlog, or 0 if the feed is idle
}

// Status returns the feed's current state.
func (f *Feed) Status() Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := Status{History: f.history, Followers: len(f.senders), Backlog: f.log.cost}
	if f.on {
		s.First = f.log.first()
	}
	return s
}
