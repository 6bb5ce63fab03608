package changefeed

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/replicate"
)

// Feed is what the followers of an engine read from.
type Feed struct {
	eng    *engine.Engine
	limits replicate.Backlog

	usersMu  sync.Mutex // of those who come and go; whoever needs the whole store has it before
	users    int
	closed   bool
	timer    engine.Timer   // ends the backlog; nil for none
	stopping sync.WaitGroup // of the ends of backlogs under way

	mu          sync.Mutex // a leaf
	on          bool       // the engine hands records over
	log         backlog
	senders     []*sender // that are at a position
	history     string    // what the line is called
	prevHistory string    // and before, "" if nobody knows
	prevEnd     int64     // the position up to which it was called so
}

// What a Backlog is without other wishes.
const (
	backlogBytes = 1 << 20
	backlogLag   = 64 << 20
	backlogKeep  = time.Minute
)

// New makes the feed of an engine whose line has a name that followers know. It is
// idle until Replicate.
func New(e *engine.Engine, history string, limits replicate.Backlog) *Feed {
	limits.Bytes = cmp.Or(limits.Bytes, backlogBytes)
	limits.Lag = max(cmp.Or(limits.Lag, backlogLag), limits.Bytes)
	limits.Keep = cmp.Or(limits.Keep, backlogKeep)
	return &Feed{eng: e, limits: limits, history: history}
}

// enter makes sure that the feed takes records, until leave.
func (f *Feed) enter(ctx context.Context) error {
	tx, err := f.eng.BeginCtx(ctx, nil, true, false)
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
	if f.users++; !f.isOn() {
		f.connect(tx, f)
	}
	return nil
}

// leave lets the backlog end some time after the last user has left.
func (f *Feed) leave() {
	f.usersMu.Lock()
	defer f.usersMu.Unlock()
	if f.users--; f.users > 0 || f.closed {
		return
	}
	if f.limits.Keep < 0 {
		f.stopping.Go(f.eng.Contained("replication", f.stopIfUnused))
		return
	}
	f.timer = f.eng.Clock().AfterFunc(f.limits.Keep, func() {
		f.usersMu.Lock()
		defer f.usersMu.Unlock()
		if !f.closed {
			f.stopping.Go(f.eng.Contained("replication", f.stopIfUnused))
		}
	})
}

// stopIfUnused ends the backlog, unless somebody has come.
func (f *Feed) stopIfUnused() {
	tx := f.eng.Begin(nil, true, false)
	defer tx.End()
	f.usersMu.Lock()
	defer f.usersMu.Unlock()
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

// connect makes the engine hand its records to the feed, or to nobody. The transaction holds
// the whole store.
func (f *Feed) connect(tx *engine.Tx, to *Feed) {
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

// Close ends all streams and lets none begin. The engine is closed.
func (f *Feed) Close() {
	f.usersMu.Lock()
	if f.closed {
		f.usersMu.Unlock()
		return
	}
	f.closed, f.users = true, 0
	f.stopTimer()
	f.usersMu.Unlock()
	f.stopping.Wait()
	f.stopIfUnused()
}

// Record is engine.Observer's.
func (f *Feed) Record(r engine.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.log.add(r)
	f.trim()
	first := f.log.first()
	for _, s := range f.senders {
		if s.next < first {
			s.abort(replicate.ErrTooSlow)
		}
		s.wakeUp()
	}
}

// trim drops what the backlog need not have any more. mu is held.
func (f *Feed) trim() {
	if f.log.cost > f.limits.Bytes {
		f.log.trim(f.slowest(), f.limits.Bytes, f.limits.Lag)
	}
}

// slowest is the first position that somebody has still to read. mu is held.
func (f *Feed) slowest() int64 {
	p := f.log.next
	for _, s := range f.senders {
		p = min(p, s.next)
	}
	return p
}

// Replaced is engine.Observer's.
func (f *Feed) Replaced(position int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.log.begin(position)
	for _, s := range f.senders {
		s.abort(errReplaced)
		s.wakeUp()
	}
}

// Followers is engine.Observer's.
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

// errReplaced: a stream has to begin again, as the content is another one.
var errReplaced = errors.New("feed: the content was replaced")

// Rename gives the line, which goes on, another name from a position on. The whole store
// is held.
func (f *Feed) Rename(name string, position int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.prevHistory, f.prevEnd, f.history = f.history, position, name
	for _, s := range f.senders {
		s.wakeUp()
	}
}

// SwitchHistory says that the engine is on another line, of that name, from now on. The whole
// store is held.
func (f *Feed) SwitchHistory(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.prevHistory, f.prevEnd, f.history = "", 0, name
	for _, s := range f.senders {
		s.abort(errReplaced)
	}
}

// Status is how a feed is doing.
type Status struct {
	History   string
	Followers int   // that are told of records, or get a snapshot
	Backlog   int64 // bytes of memory
	First     int64 // the position of its first record, 0 while nothing is kept
}

// Status tells how the feed is doing.
func (f *Feed) Status() Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := Status{History: f.history, Followers: len(f.senders), Backlog: f.log.cost}
	if f.on {
		s.First = f.log.first()
	}
	return s
}
