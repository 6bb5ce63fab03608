package repl

import (
	"context"
	"errors"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
)

// A Link is a replica's handle for applying its primary's snapshot and commands to the store. A store has at most
// one valid Link, which one goroutine drives.
type Link struct {
	Address string // "" if sentinels provide the address
	Part    Part

	node   *Node
	ctx    context.Context
	cancel context.CancelCauseFunc

	// Guarded by Node.mu.
	state    LinkState
	detached bool         // the store no longer follows another store; see changefeed.Sink.Detach
	pending  *pendingSync // the full sync that is about to replace the store's data
	applying []byte       // raw commands of the transaction in progress
	db       int          // database selected after those commands
	unsynced mark
	synced   int64
	claimState
}

// pendingSync describes the data of a full sync.
type pendingSync struct {
	Ancestry
	db int // database selected in the stream
}

// Phase is the current activity of a Link.
type Phase uint8

// Values of Phase.
const (
	Connecting Phase = iota
	Loading
	Following
	Ended
)

// LinkState describes the state of a replica's link to its primary.
type LinkState struct {
	Address       string
	Phase         Phase
	Err           error     // why the last connection ended; nil while following
	Outdated      bool      // the primary has started a full sync that has not completed
	Loaded, Total int64     // bytes of the RDB file; Total is 0 if unknown
	Skipped       int64     // unsupported keys in the last full sync, and unsupported commands since
	LastRead      time.Time // when data was last received
	Current       time.Time // when the replica had last caught up with its input
	Down          time.Time // when it stopped following; zero if it never followed
	Disconnect    func()    // closes the connection; nil if there is none
	Socket        Socket
}

// ErrDiverged is returned when the store's data no longer matches the primary's stream, so that a full sync is
// needed.
var ErrDiverged = asynclog.Errorf("psync: full sync required: this replica's data has diverged from its primary's")

// Context returns a context that is canceled when the link ends. Its cause is the reason.
func (l *Link) Context() context.Context { return l.ctx }

// Engine returns the replica's engine.
func (l *Link) Engine() *engine.Engine { return l.node.eng }

// Name returns the random name by which the replica identifies itself to its primary. See Peer.Name.
func (l *Link) Name() string { return l.node.name }

// Ready prepares the store for a new connection to the primary. It returns an error if the store cannot accept
// replicated data now.
func (l *Link) Ready() error {
	n := l.node

	// A full sync produces no log records, so only a snapshot can persist it.
	if n.manager != nil && errors.Is(n.manager.CanSave(), durable.ErrNoBackend) {
		return durable.ErrNoBackend
	}
	if err := l.postponed(); err != nil {
		return err
	}

	// A stream of package replicate must stop before the link applies anything, or two primaries would change the
	// store. detached is set only afterwards, because it lets Promote bypass the Sink.
	if n.Sink != nil {
		if err := n.Sink.Detach(l.ctx); err != nil {
			return err
		}
	}
	l.Update(func(*LinkState) { l.detached = true })

	// A store that cannot apply data should not cost the primary a full sync.
	return n.eng.AdmitRecord(l.ctx)
}

// Update passes the link's state to the callback change, with Node.mu held. It does nothing if the link has ended.
func (l *Link) Update(change func(*LinkState)) {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	l.update(change)
}

func (l *Link) update(change func(*LinkState)) {
	// The link's goroutine may still be running after a promotion or a new REPLICAOF. It must neither make the link
	// valid again nor change the node.
	was := l.state.Phase
	if was == Ended {
		return
	}

	change(&l.state)
	if l.state.Phase == was {
		return
	}
	if was == Following {
		l.state.Down = time.Now()
	}
	l.node.updateAccess()
}

// Received records that size bytes were read from the primary. drained is true if no more input was waiting.
func (l *Link) Received(size int, drained bool) {
	l.Update(func(s *LinkState) {
		l.node.counts.Received += int64(size)
		s.LastRead = time.Now()
		if drained && s.Phase == Following {
			s.Current = s.LastRead
		}
	})
}

// End ends the link to the primary, with the given error as the cause. The store remains a replica.
func (l *Link) End(why error) {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	l.end(why)
}

func (l *Link) end(why error) {
	// ReplaceData checks the context and valid checks the phase, so both must end.
	l.cancel(why)
	l.update(func(s *LinkState) {
		s.Phase = Ended
		s.Err = why
		s.Disconnect = nil
	})
}

// ReplInfo returns the store's replication ID, offset and selected database. The ID is "" if the store has no
// stream.
func (l *Link) ReplInfo() effect.ReplInfo {
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.on {
		return effect.ReplInfo{}
	}
	return effect.ReplInfo{ID: n.ids.ID, Offset: n.log.end, DB: n.db}
}

// MarkDiverged records that the store cannot resume from its offset and needs a full sync.
func (l *Link) MarkDiverged() { l.Update(func(*LinkState) { l.node.markDiverged() }) }

// valid returns an error if the link has ended or the data has diverged, so that the link must not apply commands.
// Node.mu must be held.
func (l *Link) valid() error {
	switch {
	case l.state.Phase == Ended:
		return l.state.Err
	case l.node.ids.Strayed:
		return ErrDiverged
	}
	return nil
}

// Continue completes a partial resync at the store's current offset. If the primary has a new replication ID, the
// store adopts it and disconnects its own replicas.
func (l *Link) Continue(primary Ancestry) error {
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()

	// The link may have ended, or the data diverged, since PSYNC was sent.
	if err := l.valid(); err != nil {
		return err
	}
	if primary.ID != n.ids.ID {
		// A replica learns an ID only in the handshake. The old ID stays valid up to this offset, so the replicas can
		// resume without a full sync.
		n.dropAll(errRenamed)
		n.ids.rename(primary.ID, n.log.end)
	}
	l.joined(primary)
	n.eng.MarkSynced()
	return nil
}

// Circular reports whether id is a replication ID that this store generated and still uses, which means that it
// would replicate from itself.
func (l *Link) Circular(id string) bool {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()
	return id == l.node.ids.ID && l.node.ids.generated
}

// ReplaceData completes a full sync. It replaces the store's data with that of the temporary engine temp, closes
// temp, and returns when the new data is durable. Persisted data that the primary lacks is backed up first.
func (l *Link) ReplaceData(temp *engine.Engine, primary Ancestry, db int) error {
	// The backup is made after the new data has loaded, so that a failed transfer causes none, and before the swap
	// destroys the old data.
	if err := l.backUp(temp, primary); err != nil {
		temp.Close()
		return err
	}

	// The synced offsets refer to the old stream. They are reset after an error too, because ErrNotDurable means that
	// the data has been replaced.
	defer l.Update(func(*LinkState) {
		l.pending = nil
		l.unsynced = mark{}
		l.synced = 0
	})
	return durable.ReplaceIf(l.ctx, l.node.eng, l.node.manager, temp, func() error {
		// This runs with the store locked, just before the swap calls Node.Replaced. That takes the new ID and offset
		// from pending, so the snapshot that follows persists them with the data.
		l.Update(func(*LinkState) { l.pending = &pendingSync{primary, db} })

		// The role cannot change while the store is locked, so this check keeps a late full sync from overwriting a
		// store that has been promoted.
		return context.Cause(l.ctx)
	})
}

// BeginApply declares that the caller's transaction is about to apply commands received from the primary. The slice
// commands holds their raw bytes, and db is the database that is selected after them. The bytes are appended to the
// store's replication stream when the transaction commits, and must remain valid until EndApply. If BeginApply
// returns an error, the transaction must not change anything.
func (l *Link) BeginApply(commands []byte, db int) error {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()

	// The bytes are only remembered here. Node.Record adds them at the commit, so that no snapshot or log record has
	// an offset that does not match its data.
	err := l.valid()
	if err == nil {
		l.applying = commands
		l.db = db
	}
	return err
}

// EndApply must be called when the transaction declared by BeginApply has ended. If ok is true, it adds the
// commands to the stream even if the transaction changed nothing.
func (l *Link) EndApply(ok bool) {
	l.node.mu.Lock()
	defer l.node.mu.Unlock()

	// If applying is still set, the commands produced no record, as with PING. The primary counts their bytes, so the
	// offset must advance. The link is checked again, because a promotion may have followed the transaction.
	if l.applying != nil && ok && l.valid() == nil {
		l.forward()
		l.node.schedulePersist()
	}
	l.applying = nil
}

// forward adds the commands declared by BeginApply to the store's stream. Node.mu must be held.
func (l *Link) forward() {
	l.node.add(l.applying)

	// Clearing applying keeps EndApply from adding the same bytes again.
	l.applying = nil
	l.node.db = l.db
}

// Progress returns the offsets for REPLCONF ACK: how much of the stream the store has applied, and how much it has
// synced to its log. It first waits until the applied data is as durable as the sync policy requires.
func (l *Link) Progress(ctx context.Context) (offset, synced int64, err error) {
	n := l.node

	// The offset is read before the wait. Afterwards it could include commands that are not durable yet, and the
	// primary would count them for WAIT. Wrote makes AwaitCommit report a failed log.
	var now mark
	l.Update(func(*LinkState) { now = mark{n.log.end, n.last.position} })
	if err := n.eng.AwaitCommit(ctx, engine.CommitPoint{Position: now.position, Wrote: true}); err != nil {
		return 0, 0, err
	}

	if manager := n.manager; manager != nil && manager.LogOn() {
		l.Update(func(*LinkState) {
			// Under constant writes the newest mark is rarely synced yet. An older mark is therefore retained until it
			// is durable, so that the reported offset still advances.
			for _, m := range []mark{l.unsynced, now} {
				if manager.IsDurable(m.position) {
					l.synced = max(l.synced, m.offset)
					l.unsynced = now
				}
			}
			synced = l.synced
		})
	}
	return now.offset, synced, nil
}
