package changefeed

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// Sink is the end at which a store takes what its primary has. It is idle in a store that
// is no follower.
type Sink struct {
	eng     *engine.Engine
	manager *durable.Manager // nil for a store in memory only
	feed    *Feed
	apply   *engine.Applier

	sem      chan struct{} // holds a token while the fields below are used
	stream   int           // the number of the stream that may use the sink
	known    bool          // the feed's history is one that a primary has told of
	position int64
}

// NewSink makes the sink of an engine. If known is set, what the engine has is of the
// feed's history.
func NewSink(e *engine.Engine, m *durable.Manager, f *Feed, known bool) *Sink {
	return &Sink{eng: e, manager: m, feed: f, apply: engine.NewApplier(e), sem: make(chan struct{}, 1), known: known, position: e.Position()}
}

// acquire waits for the turn.
func (s *Sink) acquire(ctx context.Context) error {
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

// state is what the engine has.
func (s *Sink) state() replicate.State {
	if !s.known {
		return replicate.State{}
	}
	return replicate.State{History: s.feed.Status().History, Position: s.position}
}

// Promote makes the follower a primary: no stream changes it any more, and calls may
// write to it. It keeps its content and position, and has a new history. With a place on
// disk it returns when that is durable. Of a store that is no follower it is
// replicate.ErrNotFollower.
func (s *Sink) Promote(ctx context.Context) error { return s.detach(ctx, true) }

// Detach is Promote that leaves the store a replica: for one that follows a server from now on, and has
// records of its own for what that does.
func (s *Sink) Detach(ctx context.Context) error { return s.detach(ctx, false) }

func (s *Sink) detach(ctx context.Context, promote bool) error {
	if err := s.acquire(ctx); err != nil {
		return err
	}
	defer s.release()
	if !s.eng.Replica() {
		return replicate.ErrNotFollower
	}
	if s.stream++; !promote && !s.known {
		return nil
	}
	if s.manager != nil {
		if err := EnsureLocalHistory(ctx, s.eng, s.manager); err != nil {
			return err
		}
	}
	tx := s.eng.Begin(nil, true, false)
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

// EnsureLocalHistory gives the line that a keeper is on a name of its own, if it has one that a primary
// has told of.
func EnsureLocalHistory(ctx context.Context, e *engine.Engine, m *durable.Manager) error {
	if !replicate.IsHistory(m.History()) {
		return nil
	}
	to := durable.Target{History: durable.NewPromoted(), Position: e.Position()}
	return durable.Adopt(ctx, e, m, nil, to, func(*engine.Tx) {})
}

// Follower is for one stream after another.
func (s *Sink) Follower() replicate.Follower { return &sinkFollower{sink: s} }

// sinkFollower is a Sink as the follower of a stream.
type sinkFollower struct {
	sink   *Sink
	stream int // its number
}

// State begins a stream; the one that used the sink before can do so no more.
func (i *sinkFollower) State(ctx context.Context) (at replicate.State, err error) {
	s := i.sink
	if err := s.acquire(ctx); err != nil {
		return at, err
	}
	defer s.release()
	if !s.eng.Replica() {
		return at, replicate.ErrNotFollower
	}
	s.stream++
	i.stream = s.stream
	return s.state(), nil
}

// acquire waits for the turn, unless the stream may not use the sink any more.
func (i *sinkFollower) acquire(ctx context.Context) error {
	if err := i.sink.acquire(ctx); err != nil {
		return err
	}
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

// Continue takes over the name of the line.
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
		return fmt.Errorf("%w: to go on from %d, and it is at %d", replicate.ErrGap, at.Position, now.Position)
	case !replicate.IsHistory(at.History):
		return fmt.Errorf("%w: %q is none that followers have", persist.ErrHistory, at.History)
	case at == now:
		return nil
	}
	return durable.Adopt(ctx, s.eng, s.manager, nil, durable.Target(at), func(tx *engine.Tx) { s.feed.Rename(at.History, at.Position) })
}

// Append applies records.
func (i *sinkFollower) Append(ctx context.Context, records []persist.Record) error {
	if err := i.acquire(ctx); err != nil {
		return err
	}
	defer i.sink.release()
	return i.sink.append(ctx, records)
}

func (s *Sink) append(ctx context.Context, records []persist.Record) error {
	if !s.known || len(records) > 0 && records[0].Position != s.position+1 {
		return fmt.Errorf("%w: record %d, and it is at %d", replicate.ErrGap, firstOf(records), s.position)
	}
	if err := s.eng.AdmitRecord(ctx); err != nil {
		return err
	}
	for _, r := range records {
		if r.Position != s.position+1 {
			return fmt.Errorf("%w: record %d behind %d", replicate.ErrGap, r.Position, s.position)
		}
		if err := s.apply.Apply(engine.Record{Seq: r.Position, Clock: r.Clock, Effects: r.Effects}); err != nil {
			return err
		}
		s.position++
	}
	return s.eng.AwaitCommit(ctx, engine.CommitPoint{Position: s.position, Wrote: true})
}

func firstOf(records []persist.Record) int64 {
	if len(records) == 0 {
		return 0
	}
	return records[0].Position
}
