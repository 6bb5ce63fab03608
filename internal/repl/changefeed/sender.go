package changefeed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// A sender runs one replication stream to a follower.
type sender struct {
	feed    *Feed
	to      replicate.Follower
	timeout watchdog
	busy    *sync.WaitGroup // follower calls in progress
	cancel  context.CancelCauseFunc
	wake    chan struct{} // signaled when there is something new to send
	list    []persist.Record

	next    int64  // next position to read
	history string // history ID that the follower knows
	aborted bool   // the stream cannot continue
	delayed bool   // the follower has waited for a transaction of its own, and has not caught up since
	resync  bool   // the stream must end with errDelayed
}

// errDelayed means that a stream must restart because the backlog has dropped records that a transaction on the follower
// kept it from applying.
var errDelayed = asynclog.Errorf("replicate: stream must restart: a transaction on the follower delayed it by more than Backlog.Lag")

// delayWarning is how long a follower waits for a transaction before the primary logs it.
const delayWarning = 2 * time.Second

// defaultTimeout is the default of replicate.Options.Timeout.
const defaultTimeout = time.Minute

// Replicate sends the engine's data to a follower, and then every later record. It runs until the follower fails or
// is too slow, or until ctx is done, in which case it returns ctx.Err().
func (f *Feed) Replicate(ctx context.Context, to replicate.Follower, o replicate.Options) error {
	ctx = engine.WithTask(ctx, task)

	// The feed must be collecting before a snapshot begins, or the follower would miss the records after it.
	if err := f.enter(ctx); err != nil {
		return err
	}
	defer f.leave()

	timeout := cmp.Or(o.Timeout, defaultTimeout)
	var busy sync.WaitGroup
	for {
		err := f.stream(ctx, to, timeout, &busy)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != errReplaced && !f.eng.Closed() {
			stopped := errors.Is(err, engine.ErrClosed) || errors.Is(err, replicate.ErrNotFollower) ||
				errors.Is(err, replicate.ErrSuperseded)
			f.logEvent(to, asynclog.WarnIf(!stopped), "follower lost", "error", err)
		}
		restart := err == errReplaced || err == errDelayed || (o.Resync && err == replicate.ErrTooSlow)
		if !restart {
			return err
		}

		// The ended stream may have abandoned a call that is still running, and calls to a follower must not overlap.
		_ = ctxcall.Do(ctx, func() error {
			busy.Wait()
			return nil
		})
	}
}

// logEvent logs a message about a follower, which it identifies by its Go type.
func (f *Feed) logEvent(of replicate.Follower, level slog.Level, message string, args ...any) {
	name := fmt.Sprintf("%T", of)
	f.eng.Log().Emit(name, level, message, append(args, "follower", name)...)
}

// stream runs one replication stream to a follower until it fails or has to restart with a snapshot.
func (f *Feed) stream(ctx context.Context, to replicate.Follower, timeout time.Duration, busy *sync.WaitGroup) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &sender{feed: f, to: to, busy: busy, cancel: cancel, wake: make(chan struct{}, 1)}
	s.timeout = watchdog{clock: f.eng.Clock(), timeout: timeout, expire: func() { cancel(replicate.ErrTooSlow) }}
	defer f.remove(s)
	stop := f.untilClosed(cancel)
	defer stop()

	// The hook travels in the context, so it also reaches a store behind a Follower that wraps it.
	err := s.run(engine.WithWaitHook(ctx, s.awaitFollower))
	if cause := context.Cause(ctx); cause != nil {
		return cause // the follower's error is only a consequence
	}
	return err
}

// untilClosed arranges for cancel to be called when the engine is closed, unless stop is called first.
func (f *Feed) untilClosed(cancel context.CancelCauseFunc) (stop func()) {
	over := make(chan struct{})
	go func() {
		select {
		case <-f.eng.Done():
			cancel(f.eng.Err())
		case <-over:
		}
	}()
	return func() { close(over) }
}

// add registers the sender s, so that the backlog retains records for it. next is the position of the first record
// that s will read, and acked is the position up to which its follower has all records. f.mu must be held.
func (f *Feed) add(s *sender, next, acked int64) {
	s.next = next
	s.history = f.history
	f.senders = append(f.senders, s)
	f.eng.Acks().Join(s, acked)
}

func (f *Feed) remove(s *sender) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.eng.Acks().Leave(s)
	if i := slices.Index(f.senders, s); i >= 0 {
		f.senders = slices.Delete(f.senders, i, i+1)
		f.trim()
	}
}

// abort ends the sender's stream with the given error. The feed's mu must be held. It is safe to call while holding
// engine locks.
func (s *sender) abort(why error) {
	if !s.aborted {
		// The cancellation takes effect later. Until then the flag keeps read away from the backlog, and Leave keeps
		// the follower from counting for WAIT.
		s.aborted = true
		s.feed.eng.Acks().Leave(s)
		go s.cancel(why) // in a goroutine, because cancellation may run arbitrary code
	}
}

// fellBehind ends the stream because the backlog has dropped records that the sender needs. The feed's mu must be held.
func (s *sender) fellBehind() {
	if !s.delayed {
		s.abort(replicate.ErrTooSlow)
		return
	}

	// The current call is not canceled. A new snapshot would only wait for the same transaction, and be out of date
	// again by the time that it ends.
	s.aborted = true
	s.resync = true
	s.feed.eng.Acks().Leave(s)
}

// awaitFollower is the engine.WaitHook of the stream. It runs while the follower waits for a transaction of its own,
// which does not count as being slow.
func (s *sender) awaitFollower(ctx context.Context, wait func(context.Context) error) error {
	f := s.feed
	f.mu.Lock()
	s.delayed = true
	f.mu.Unlock()

	s.timeout.suspend()
	defer s.timeout.resume()
	warning := f.eng.Clock().AfterFunc(delayWarning, func() {
		f.logEvent(s.to, slog.LevelWarn, "follower delayed by a transaction")
	})
	defer warning.Stop()
	return wait(ctx)
}

// wakeUp wakes the sender if it is waiting for records.
func (s *sender) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *sender) run(ctx context.Context) error {
	var state replicate.State
	_, err := s.call(ctx, func() (err error) {
		state, err = s.to.State(ctx)
		return err
	})
	if err != nil {
		return err
	}

	resumed := s.resume(state)
	s.feed.logEvent(s.to, slog.LevelInfo, "follower joined", "full_sync", !resumed)
	if resumed {
		err = s.sendContinue(ctx, state.Position)
	} else {
		// Copy may return before its calls to the follower have, so Copy itself marks them as done.
		s.busy.Add(1)
		_, err = durable.Copy(ctx, s.feed.eng, s.begin, followerBackend{s}, s.busy.Done)
	}

	for err == nil {
		err = s.step(ctx)
	}
	return err
}

// call runs f, a call to the follower, with a timeout. If ctx is done and f does not return, call stops waiting for
// it and sets abandoned. The memory passed to f must then not be reused.
func (s *sender) call(ctx context.Context, f func() error) (abandoned bool, err error) {
	// The call is counted before its goroutine starts, so that Replicate cannot miss it.
	s.busy.Add(1)
	call := ctxcall.Go(func() error {
		defer s.busy.Done()
		return s.timeout.run(f)
	})
	return call.Wait(ctx)
}

// resume reports whether a follower in the given state can continue without a snapshot, because the backlog has all
// the records that it lacks. If so, it registers the sender to read from the first of those records.
func (s *sender) resume(at replicate.State) bool {
	f := s.feed

	// The check and the registration share one lock, so that trim cannot drop the needed records in between.
	f.mu.Lock()
	defer f.mu.Unlock()

	// A follower that went past prevEnd in the previous history has records that this store never had.
	inPrevious := f.prevHistory != "" && at.History == f.prevHistory && at.Position <= f.prevEnd
	known := at.History == f.history || inPrevious
	if !known || at.Position+1 < f.log.first() || at.Position >= f.log.next {
		return false
	}
	f.add(s, at.Position+1, at.Position)
	return true
}

// begin is called when the snapshot for a follower starts. It registers s to send the records that follow the
// snapshot, and returns the feed's history ID.
func (s *sender) begin(tx *engine.Tx) (history string) {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()

	// The store is locked, so the records continue exactly where the snapshot ends. The follower counts for WAIT only
	// when it has committed the snapshot.
	s.feed.add(s, tx.Position()+1, engine.NoPosition)
	return s.history
}

// sendContinue calls the follower's Continue method with the current history ID and position.
func (s *sender) sendContinue(ctx context.Context, position int64) error {
	at := replicate.State{History: s.history, Position: position}
	_, err := s.call(ctx, func() error { return s.to.Continue(ctx, at) })
	return err
}

// step sends the next records or a new history ID to the follower. If there is nothing to send, it waits.
func (s *sender) step(ctx context.Context) error {
	v, renamed, ok := s.read()
	switch {
	case renamed:
		return s.sendContinue(ctx, v.first-1)
	case ok:
		return s.append(ctx, v)
	case s.mustResync():
		return errDelayed
	}

	// wake buffers one signal, so a record that was added since read is not missed.
	select {
	case <-s.wake:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// mustResync reports whether the stream must restart with a snapshot; see fellBehind.
func (s *sender) mustResync() bool {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	return s.resync
}

// read returns the next records to send. If renamed is true, the follower must first be told of a new history ID.
// ok is false if there is nothing to send.
func (s *sender) read() (records view, renamed, ok bool) {
	f := s.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	upTo := f.log.next - 1
	switch {
	case s.aborted || !f.on:
		// The backlog may no longer contain s.next.
		return records, false, false
	case s.history != f.history && (s.next > f.prevEnd || s.history != f.prevHistory):
		// After two renames, the end of the follower's history is no longer known. Its data is a prefix of the current
		// history, so it can take that ID at once.
		s.history = f.history
		return view{first: s.next}, true, true
	case s.history != f.history:
		// The follower must learn the new ID before it gets a record of the new history. Otherwise it could later
		// resume from a primary that has different records under the old ID.
		upTo = f.prevEnd
	}
	if s.next > upTo {
		s.delayed = false
		return records, false, false
	}

	// next advances before the records are sent. The view stays valid even if trim then drops its block.
	records = f.log.at(s.next, upTo)
	s.next = records.last() + 1
	return records, false, true
}

// append sends the records in v to the follower, once they are as durable as the primary's sync policy requires.
func (s *sender) append(ctx context.Context, v view) error {
	// Without this wait, a crash could leave the follower with records that its primary has lost.
	if err := s.feed.eng.AwaitCommit(ctx, engine.CommitPoint{Position: v.last()}); err != nil {
		return err
	}

	list := v.appendTo(s.list[:0])
	abandoned, err := s.call(ctx, func() error { return s.to.Append(ctx, list) })
	if abandoned {
		// The follower may still be reading list, so it must not be cleared.
		return err
	}
	clear(list)
	s.list = list

	// WAIT counts the follower only after it has accepted the records.
	if err == nil {
		s.feed.eng.Acks().Update(s, v.last())
	}
	return err
}

// followerBackend adapts a follower to durable.Backend, for a full sync.
type followerBackend struct{ *sender }

// Create begins a snapshot on the follower, once its data is as durable as the primary's sync policy requires.
func (p followerBackend) Create(ctx context.Context, about persist.Snapshot) (w persist.SnapshotWriter, err error) {
	if err := p.feed.eng.AwaitCommit(ctx, engine.CommitPoint{Position: about.Position}); err != nil {
		return nil, err
	}
	err = p.timeout.run(func() (err error) {
		w, err = p.to.Create(ctx, about)
		return err
	})
	return &writer{ctx, p.sender, w, about.Position}, err
}

// writer wraps a follower's snapshot writer to apply the timeout to each call.
type writer struct {
	ctx context.Context
	*sender
	to       persist.SnapshotWriter
	position int64
}

func (w *writer) Write(c persist.Chunk) error {
	return w.timeout.run(func() error { return w.to.Write(c) })
}

// Commit commits the snapshot on the follower. If the stream has been canceled, it aborts the snapshot instead.
func (w *writer) Commit() error {
	if err := w.ctx.Err(); err != nil {
		return errors.Join(err, w.Abort())
	}
	err := w.timeout.run(w.to.Commit)

	// Until the commit, the follower still has its old data and must not count for WAIT.
	if err == nil {
		w.feed.eng.Acks().Update(w.sender, w.position)
	}
	return err
}

func (w *writer) Abort() error { return w.timeout.run(w.to.Abort) }
