package repl

import (
	"context"
	"errors"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
)

// Link is the right to fill a replica with what its primary sends. One goroutine works it.
type Link struct {
	Address string // "" if sentinels know it
	Part    Part

	node   *Node
	ctx    context.Context
	cancel context.CancelCauseFunc

	// Guarded by the relay's mu.
	state    LinkState
	detached bool         // the store has left the history of another one, see changefeed.Sink.Detach
	pending  *pendingSync // of the content that is about to replace the store's
	applying []byte       // commands of the transaction under way
	db       int          // that is selected behind them
	unsynced mark
	synced   int64
	claimState
}

// pendingSync describes the data of a full sync.
type pendingSync struct {
	Ancestry
	db int // that the stream has selected
}

// Phase is what a link does.
type Phase uint8

// The phases.
const (
	Connecting Phase = iota
	Loading
	Following
	Ended
)

// LinkState is how a link is doing.
type LinkState struct {
	Address       string
	Phase         Phase
	Err           error     // why the last connection has ended, nil while there is one
	Outdated      bool      // the primary has said that the store needs another content
	Loaded, Total int64     // bytes of the content; Total is 0 if that is not known
	LastRead      time.Time // when something has come last
	Current       time.Time // when nothing more had come than was done
	Down          time.Time // since when it does not follow, zero if it never did
	Disconnect    func()    // ends the connection, nil without one
	Socket        Socket
}

// ErrDiverged says that a link cannot go on from where the store is.
var ErrDiverged = asynclog.Errorf("psync: the data differs from the server's stream, so a full sync is needed")

// Context ends with the link, for a cause that says why.
func (l *Link) Context() context.Context { return l.ctx }

// Engine is the replica's.
func (l *Link) Engine() *engine.Engine { return l.node.eng }

// Name is Peer.Name of the replica.
func (l *Link) Name() string { return l.node.name }

// Ready makes sure that the store can take what a server sends.
func (l *Link) Ready() error {
	n := l.node
	if n.manager != nil && errors.Is(n.manager.CanSave(), durable.ErrNoBackend) {
		return durable.ErrNoBackend
	}
	if err := l.postponed(); err != nil {
		return err
	}
	if n.Sink != nil {
		if err := n.Sink.Detach(l.ctx); err != nil {
			return err
		}
	}
	l.Update(func(*LinkState) { l.detached = true })
	return n.eng.AdmitRecord(l.ctx)
}

// Update changes the state.
func (l *Link) Update(change func(*LinkState)) {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	l.update(change)
}

func (l *Link) update(change func(*LinkState)) {
	was := l.state.Phase
	if was == Ended {
		return
	}
	if change(&l.state); l.state.Phase == was {
		return
	}
	if was == Following {
		l.state.Down = time.Now()
	}
	l.node.updateAccess()
}

// Received counts bytes from the primary; all says that no more had come.
func (l *Link) Received(size int, all bool) {
	l.Update(func(s *LinkState) {
		l.node.counts.Received += int64(size)
		if s.LastRead = time.Now(); all && s.Phase == Following {
			s.Current = s.LastRead
		}
	})
}

// End ends the link. The store stays a replica.
func (l *Link) End(why error) {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	l.end(why)
}

func (l *Link) end(why error) {
	l.cancel(why)
	l.update(func(s *LinkState) { s.Phase, s.Err, s.Disconnect = Ended, why, nil })
}

// ReplInfo is how much of which stream the store has; without an id if it has none.
func (l *Link) ReplInfo() effect.ReplInfo {
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.on {
		return effect.ReplInfo{}
	}
	return effect.ReplInfo{ID: n.ids.ID, Offset: n.log.end, DB: n.db}
}

// MarkDiverged says that the store cannot go on from its place.
func (l *Link) MarkDiverged() { l.Update(func(*LinkState) { l.node.markDiverged() }) }

// valid says why the link may not add to the stream. mu is held.
func (l *Link) valid() error {
	switch {
	case l.state.Phase == Ended:
		return l.state.Err
	case l.node.ids.Strayed:
		return ErrDiverged
	}
	return nil
}

// Continue goes on from the store's place, in the stream of a primary whose id may be new.
func (l *Link) Continue(primary Ancestry) error {
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := l.valid(); err != nil {
		return err
	}
	if primary.ID != n.ids.ID {
		n.dropAll(errRenamed)
		n.ids.rename(primary.ID, n.log.end)
	}
	l.joined(primary)
	return nil
}

// Circular reports whether a stream is the store's own.
func (l *Link) Circular(id string) bool {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	return id == l.node.ids.ID && l.node.ids.generated
}

// ReplaceData puts the content of another engine, a sibling that nobody else uses, in the place of all there is, and
// closes the other one. It returns when that is durable. Persisted data that the primary lacks is backed up first.
func (l *Link) ReplaceData(other *engine.Engine, primary Ancestry, db int) error {
	if err := l.backUp(other, primary); err != nil {
		other.Close()
		return err
	}
	defer l.Update(func(*LinkState) { l.pending, l.unsynced, l.synced = nil, mark{}, 0 })
	return durable.ReplaceIf(l.ctx, l.node.eng, l.node.manager, other, func() error {
		l.Update(func(*LinkState) { l.pending = &pendingSync{primary, db} })
		return context.Cause(l.ctx)
	})
}

// BeginApply says that the caller's transaction does what some commands say, which are borrowed until Done. With an
// error it must change nothing. They are a part of the stream from the moment on at which it is committed.
func (l *Link) BeginApply(commands []byte, db int) error {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	err := l.valid()
	if err == nil {
		l.applying, l.db = commands, db
	}
	return err
}

// EndApply follows BeginApply when the transaction is over, and says whether it has succeeded: it may have changed nothing.
func (l *Link) EndApply(ok bool) {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	if l.applying != nil && ok && l.valid() == nil {
		l.forward()
		l.node.schedulePersist()
	}
	l.applying = nil
}

// forward adds the commands under way to the stream. mu is held.
func (l *Link) forward() {
	l.node.add(l.applying)
	l.applying, l.node.db = nil, l.db
}

// Progress is what the store can acknowledge, once that is as durable as its policy wants: up to which offsets it
// has the stream, and has it in its log on disk.
func (l *Link) Progress(ctx context.Context) (offset, synced int64, err error) {
	n := l.node
	var now mark
	l.Update(func(*LinkState) { now = mark{n.log.end, n.last.position} })
	if err := n.eng.AwaitCommit(ctx, engine.CommitPoint{Position: now.position, Wrote: true}); err != nil {
		return 0, 0, err
	}
	if manager := n.manager; manager != nil && manager.LogOn() {
		l.Update(func(*LinkState) {
			for _, m := range []mark{l.unsynced, now} {
				if manager.IsDurable(m.position) {
					l.synced, l.unsynced = max(l.synced, m.offset), now
				}
			}
			synced = l.synced
		})
	}
	return now.offset, synced, nil
}
