package changefeed

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// A Sink applies a primary's snapshots and records to a follower store. It is idle in a store that is not a
// follower.
type Sink struct {
	eng     *engine.Engine
	manager *durable.Manager // nil if the store is not persistent
	feed    *Feed
	apply   *engine.Applier

	sem      chan struct{} // lock for the fields below
	stream   int           // number of the only stream that may use the sink
	known    bool          // the feed's history ID came from a primary
	position int64
}

// NewSink returns a Sink, which applies a primary's snapshots and records to the follower engine e. known is true
// if the data in e belongs to the history ID of f, so that a stream can resume without a snapshot.
func NewSink(e *engine.Engine, m *durable.Manager, f *Feed, known bool) *Sink {
	return &Sink{
		eng:      e,
		manager:  m,
		feed:     f,
		apply:    engine.NewApplier(e),
		sem:      make(chan struct{}, 1),
		known:    known,
		position: e.Position(),
	}
}

// acquire takes the lock of s. It blocks until the lock is free or ctx is done.
func (s *Sink) acquire(ctx context.Context) error {
	// If both cases are ready, select picks one at random, and a canceled stream could still change the store.
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case s.sem <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Sink) release() { <-s.sem }

// state returns the follower's history and position, or the zero State if it has no data from a primary.
func (s *Sink) state() replicate.State {
	if !s.known {
		return replicate.State{}
	}
	return replicate.State{History: s.feed.Status().History, Position: s.position}
}

// Promote makes the follower a primary: streams can no longer change it, and it accepts writes. It retains its data
// and position under a new history ID. For a persistent store, Promote returns when the change is durable. It
// returns replicate.ErrNotFollower if the store is not a follower.
func (s *Sink) Promote(ctx context.Context) error { return s.detach(ctx, true) }

// Detach stops streams of package replicate from changing the store, and gives the store a new history ID. Unlike
// Promote, it leaves the store a replica. It is called when the store starts to follow a server over PSYNC. From
// then on the store numbers its records itself, so its positions no longer match those of the old history ID.
func (s *Sink) Detach(ctx context.Context) error { return s.detach(ctx, false) }

func (s *Sink) detach(ctx context.Context, promote bool) error {
	if err := s.acquire(ctx); err != nil {
		return err
	}
	defer s.release()
	if !s.eng.Replica() {
		return replicate.ErrNotFollower
	}

	// The current stream is superseded first, so that it stays stopped even if a later step fails.
	s.stream++
	if !promote && !s.known {
		return nil
	}

	// The new ID must be durable before the store makes records of its own. Otherwise a restart would find them under
	// the primary's ID, and the store could resume with different data. This step locks the store itself, so it
	// precedes the transaction.
	if s.manager != nil {
		if err := EnsureLocalHistory(ctx, s.eng, s.manager); err != nil {
			return err
		}
	}

	// The feed's ID and the role change in one transaction, so that no follower receives a local write under the old
	// ID.
	tx, err := s.eng.ReadCtx(ctx, nil, true)
	if err != nil {
		return err
	}
	defer tx.End()
	if promote && s.eng.Partial() {
		return engine.ErrPartialReplica
	}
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

// Follower returns a replicate.Follower that applies a stream to the engine of s. It serves one stream at a time.
func (s *Sink) Follower() replicate.Follower { return &sinkFollower{sink: s} }

// sinkFollower adapts a Sink to replicate.Follower.
type sinkFollower struct {
	sink   *Sink
	stream int // number of the current stream
}

// State begins a new stream, which supersedes the previous one, and returns the follower's history and position.
func (i *sinkFollower) State(ctx context.Context) (at replicate.State, err error) {
	s := i.sink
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
	i.stream = s.stream
	return s.state(), nil
}

// acquire takes the lock of the follower's Sink. It fails if the store is closed or promoted, or if a newer stream
// has superseded this one.
func (i *sinkFollower) acquire(ctx context.Context) error {
	if err := i.sink.acquire(ctx); err != nil {
		return err
	}

	// The check follows the lock, because a promotion or a new stream may have come first during the wait.
	err := i.allowed()
	if err != nil {
		i.sink.release()
	}
	return err
}

func (i *sinkFollower) allowed() error {
	switch {
	case i.sink.eng.Closed():
		return engine.ErrClosed
	case !i.sink.eng.Replica():
		return replicate.ErrNotFollower
	case i.stream != i.sink.stream:
		return replicate.ErrSuperseded
	}
	return nil
}

// Continue resumes the stream at the follower's position, and adopts the history ID at.History.
func (i *sinkFollower) Continue(ctx context.Context, at replicate.State) error {
	if err := i.acquire(ctx); err != nil {
		return err
	}
	defer i.sink.release()
	return i.sink.rename(ctx, at)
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
	if err := i.acquire(ctx); err != nil {
		return err
	}
	defer i.sink.release()
	return i.sink.append(ctx, records)
}

func (s *Sink) append(ctx context.Context, records []persist.Record) error {
	gap := len(records) > 0 && records[0].Position != s.position+1
	if !s.known || gap {
		return fmt.Errorf("%w: got record %d, but the follower needs a snapshot or the record directly after %d",
			replicate.ErrGap, firstOf(records), s.position)
	}
	if err := s.eng.AdmitRecord(ctx); err != nil {
		return err
	}

	for _, r := range records {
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
