package changefeed

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// A Sink applies a primary's snapshots and records to a follower store. It is idle in a store that is not a
// follower.
type Sink struct {
	eng     *engine.Engine
	manager *durable.Manager // nil if the store is not persistent
	feed    *Feed
	apply   engine.Applier

	contended chan struct{} // asks the holder of sem to release it; see yield

	sem      chan struct{} // lock for the fields below
	stream   int64         // number of the only stream that may use the sink
	known    bool          // the feed's history ID came from a primary
	position int64
}

// NewSink returns a Sink, which applies a primary's snapshots and records to the follower engine e, whose data is at the
// given position. known is true if that data belongs to the history ID of f, so that a stream can resume without a
// snapshot.
func NewSink(e *engine.Engine, m *durable.Manager, f *Feed, position int64, known bool) *Sink {
	return &Sink{
		eng:       e,
		manager:   m,
		feed:      f,
		apply:     *engine.NewApplier(e),
		contended: make(chan struct{}),
		sem:       make(chan struct{}, 1),
		known:     known,
		position:  position,
	}
}

// acquire takes the lock of s. It blocks until the lock is free or ctx is done.
func (s *Sink) acquire(ctx context.Context) error {
	// If both cases are ready, select picks one at random, and a canceled stream could still change the store.
	if err := ctx.Err(); err != nil {
		return err
	}
	for {
		select {
		case s.sem <- struct{}{}:
			return nil
		case s.contended <- struct{}{}:
			// The holder is waiting for a transaction, and will now release the lock.
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Sink) release() { <-s.sem }

// errYielded means that a call of a stream has stopped waiting for a transaction, and must be repeated.
var errYielded = errors.New("replicate: internal signal: another caller needs the follower")

// yield is the engine.WaitHook of a stream that holds the lock of s. It ends the wait with errYielded if another caller
// needs the lock. Otherwise Promote and a newer stream would have to wait for a View too.
func (s *Sink) yield(ctx context.Context, wait func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-s.contended:
			cancel(errYielded)
		case <-ctx.Done():
		}
	}()

	err := wait(ctx)
	if errors.Is(err, context.Canceled) && context.Cause(ctx) == errYielded {
		return errYielded
	}
	return err
}

// state returns the follower's history and position, or the zero State if it has no data from a primary.
func (s *Sink) state() replicate.State {
	if !s.known {
		return replicate.State{}
	}
	return replicate.State{History: s.feed.Status().History, Position: s.position}
}

// Promote makes the follower a primary: streams can no longer change it, and it accepts writes. It retains its data
// and position under a new history ID. For a persistent store, Promote returns when the change is durable. It
// returns replicate.ErrNotFollower if the store is not a follower. After any other error, the current stream continues.
func (s *Sink) Promote(ctx context.Context) error { return s.detach(ctx, true) }

// Detach stops streams of package replicate from changing the store, and gives the store a new history ID. Unlike
// Promote, it leaves the store a replica. It is called when the store starts to follow a server over PSYNC. From
// then on the store numbers its records itself, so its positions no longer match those of the old history ID.
func (s *Sink) Detach(ctx context.Context) error { return s.detach(ctx, false) }

func (s *Sink) detach(ctx context.Context, promote bool) error {
	if s.eng.Frozen() {
		return engine.ErrFrozen
	}
	if err := s.acquire(ctx); err != nil {
		return err
	}
	defer s.release()
	if !s.eng.Replica() {
		return replicate.ErrNotFollower
	}

	// The store already has a new primary, so the current stream must stay stopped even if a later step fails.
	if !promote {
		s.stream++
		if !s.known {
			return nil
		}
	}

	// The new ID must be durable before the store makes records of its own. Otherwise a restart would find them under
	// the primary's ID, and the store could resume with different data. This step locks the store itself, so it
	// precedes the transaction. If the store stays a follower after all, restoreHistory reverts it.
	if s.manager != nil {
		if err := EnsureLocalHistory(ctx, s.eng, s.manager); err != nil {
			return err
		}
	}

	// The feed's ID and the role change in one transaction, so that no follower receives a local write under the old
	// ID.
	tx, err := s.eng.BeginCtx(ctx, engine.Plan{AllKeys: true, ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.End()
	if promote && s.eng.Partial() {
		return engine.ErrPartialReplica
	}
	s.stream++
	s.known = false
	s.feed.Rename(replicate.NewHistory(), tx.Position())
	if promote {
		tx.Promote()
	}
	return nil
}

// EnsureLocalHistory gives the persisted data a new history ID if its current ID came from a primary.
func EnsureLocalHistory(ctx context.Context, e *engine.Engine, m *durable.Manager) error {
	if !replicate.IsHistory(m.History()) {
		return nil
	}
	to := durable.Target{History: durable.NewPromoted(), Position: e.Position()}
	return durable.Adopt(ctx, e, m, nil, to, func(*engine.Tx) {})
}

// restoreHistory gives the persisted data the primary's history ID again, if a failed Promote has replaced it. Records
// under the local ID would be durable, but the store could not resume from them after a restart.
func (s *Sink) restoreHistory(ctx context.Context) error {
	if s.manager == nil || replicate.IsHistory(s.manager.History()) {
		return nil
	}
	return durable.Adopt(ctx, s.eng, s.manager, nil, durable.Target(s.state()), func(*engine.Tx) {})
}

// Follower returns a replicate.Follower that applies a stream to the engine of s. It serves one stream at a time.
func (s *Sink) Follower() replicate.Follower { return &sinkFollower{sink: s} }

// sinkFollower adapts a Sink to replicate.Follower.
type sinkFollower struct {
	sink   *Sink
	stream atomic.Int64 // number of the current stream
}

// State begins a new stream, which supersedes the previous one, and returns the follower's history and position.
func (i *sinkFollower) State(ctx context.Context) (at replicate.State, err error) {
	s := i.sink
	if s.eng.Frozen() {
		return at, engine.ErrFrozen
	}
	if err := s.acquire(ctx); err != nil {
		return at, err
	}
	defer s.release()
	if !s.eng.Replica() {
		return at, replicate.ErrNotFollower
	}

	// The previous stream is superseded under the same lock as the position is read, so that it cannot move the
	// position that the new stream will resume from.
	s.stream++
	i.stream.Store(s.stream)
	return s.state(), nil
}

// do calls step with the lock of the follower's Sink held. It fails if the store is closed or promoted, or if a newer
// stream has superseded this one. While step waits for a transaction, do may lend the lock to another caller. It then
// calls step again.
func (i *sinkFollower) do(ctx context.Context, step func(context.Context) error) error {
	s := i.sink
	ctx = engine.WithTask(ctx, task)
	ctx = engine.WithWaitHook(ctx, s.yield)

	// The number is read only once, because a newer stream may use the same sinkFollower.
	stream := i.stream.Load()
	for {
		err := s.doOnce(ctx, stream, step)
		if !errors.Is(err, errYielded) {
			return err
		}
	}
}

func (s *Sink) doOnce(ctx context.Context, stream int64, step func(context.Context) error) error {
	if err := s.acquire(ctx); err != nil {
		return err
	}
	defer s.release()

	// The checks follow the lock, because a promotion or a new stream may have come first during the wait.
	switch {
	case s.eng.Closed():
		return engine.ErrClosed
	case s.eng.Frozen():
		return engine.ErrFrozen
	case !s.eng.Replica():
		return replicate.ErrNotFollower
	case stream != s.stream:
		return replicate.ErrSuperseded
	}
	return step(ctx)
}

// Continue resumes the stream at the follower's position, and adopts the history ID at.History.
func (i *sinkFollower) Continue(ctx context.Context, at replicate.State) error {
	return i.do(ctx, func(ctx context.Context) error {
		if err := i.sink.rename(ctx, at); err != nil {
			return err
		}
		i.sink.eng.MarkSynced()
		return nil
	})
}

func (s *Sink) rename(ctx context.Context, at replicate.State) error {
	now := s.state()
	switch {
	case !s.known || at.Position != now.Position:
		return fmt.Errorf("%w: the stream resumes at position %d, but the follower is at position %d or has no snapshot yet",
			replicate.ErrGap, at.Position, now.Position)
	case !replicate.IsHistory(at.History):
		return fmt.Errorf("%w: %q is not a history ID from replicate.NewHistory", persist.ErrHistory, at.History)
	case at == now:
		return nil
	}

	// The feed is renamed during the switch, so that its ID agrees with the Manager's even if saving fails.
	onSwitch := func(*engine.Tx) { s.feed.Rename(at.History, at.Position) }
	return durable.Adopt(ctx, s.eng, s.manager, nil, durable.Target(at), onSwitch)
}

// Append applies records to the store. They must follow its position without a gap.
func (i *sinkFollower) Append(ctx context.Context, records []persist.Record) error {
	s := i.sink
	return i.do(ctx, func(ctx context.Context) error {
		// If the call is repeated, it must skip the records that it has applied.
		before := s.position
		err := s.append(ctx, records)
		records = records[s.position-before:]
		return err
	})
}

func (s *Sink) append(ctx context.Context, records []persist.Record) error {
	gap := len(records) > 0 && records[0].Position != s.position+1
	if !s.known || gap {
		return fmt.Errorf("%w: got record %d, but the follower needs a snapshot or the record directly after %d",
			replicate.ErrGap, firstOf(records), s.position)
	}
	if err := s.restoreHistory(ctx); err != nil {
		return err
	}
	if err := s.eng.AdmitRecord(ctx); err != nil {
		return err
	}

	for i, r := range records {
		if i%engine.MaxPrefetch == 0 {
			s.apply.Prefetch(len(records)-i, func(j int) []byte { return records[i+j].Effects })
		}
		if r.Position != s.position+1 {
			return fmt.Errorf("%w: got record %d after record %d, but positions must be consecutive",
				replicate.ErrGap, r.Position, s.position)
		}
		if err := s.apply.ApplyCtx(ctx, engine.Record{Seq: r.Position, Clock: r.Clock, Effects: r.Effects}); err != nil {
			return err
		}

		// The position advances with each record, so that after an error the next stream neither repeats nor skips
		// one.
		s.position++
	}

	// The primary takes a nil result as an acknowledgement. Wrote makes AwaitCommit report a failed log.
	return s.eng.AwaitCommit(ctx, engine.CommitPoint{Position: s.position, Wrote: true})
}

func firstOf(records []persist.Record) int64 {
	if len(records) == 0 {
		return 0
	}
	return records[0].Position
}
