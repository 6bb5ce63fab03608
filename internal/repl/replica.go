package repl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/engine"
)

// A Replica is a replica connected to this node, as seen from the primary's side.
type Replica struct {
	Request
	node   *Node
	conn   Conn
	ctx    context.Context // canceled when the replica is dropped
	cancel context.CancelCauseFunc
	wake   chan struct{}

	from    *transfer // its full sync, or nil after a partial resync
	content *io.PipeReader

	// Guarded by Node.mu.
	state    State
	history  string    // replication ID sent to the replica
	ancestry Ancestry  // sent to the replica in a partial resync
	sent     int64     // offset sent so far
	idle     bool      // it is waiting for more stream data
	writing  time.Time // start of the write in progress, or zero
	overSoft time.Time // when its pending output first exceeded the soft limit
	lastSeen time.Time
	why      error // why it was dropped; nil if it disconnected by itself
	acks
}

// State is a replica's sync state, as INFO replication shows it.
type State string

// Values of State.
const (
	Waiting         State = "wait_bgsave" // waiting for the snapshot to begin
	SendingSnapshot State = "send_bulk"
	Online          State = "online"
	Refused         State = "refused" // by the guard
)

// Reasons for dropping a replica.
var (
	errOutput       = asynclog.Errorf("replica's pending output exceeds client-output-buffer-limit")
	errTimeout      = asynclog.Errorf("replica was unresponsive for longer than repl-timeout")
	errDisconnected = asynclog.Errorf("connection to the replica was closed")
)

const (
	// sendBytes is the maximum size of one write to a replica.
	sendBytes = 128 << 10
	// batchDelay is how long the sender waits for more data after a write, so that a busy store does not cost both
	// ends a system call per command.
	batchDelay = time.Millisecond
)

// version returns the Redis version whose commands the replica understands. Node.mu must be held.
func (p *Replica) version() redisver.Version {
	if p.Version == 0 {
		return p.node.config.Version
	}
	return p.Version
}

// hasModules reports whether the replica can hold JSON documents and Bloom filters. Node.mu must be held.
func (p *Replica) hasModules() bool {
	if p.Modules {
		return true
	}

	// A Reside replica announces the types if it has them. The setting describes only other servers.
	return p.Name == "" && p.node.config.Modules
}

// attached reports whether the replica has an offset in the replication stream. Node.mu must be held.
func (p *Replica) attached() bool { return p.state != Waiting && !p.RDBOnly }

// attach makes the replica receive the stream from offset, and sets its state to s. Node.mu must be held.
func (p *Replica) attach(offset int64, s State) {
	n := p.node
	p.sent = offset
	p.state = s
	p.history = n.ids.ID

	// Once a replica may know the ID, retract must not take it back.
	n.ids.announced = true

	// The replica counts for WAIT only after it has acknowledged an offset.
	n.eng.Acks().Join(p, engine.NoPosition)
	n.Synced.Join(p, engine.NoPosition)
	p.expect(n.last)

	// startStream leaves a new ID for the next write to persist. Now a replica depends on it to resume after a
	// restart, so it gets a record even if no write follows.
	if n.renamed {
		n.markIDsChanged()
	}
}

// wakeUp makes the replica's sender check for stream data immediately. Node.mu must be held.
func (p *Replica) wakeUp() {
	p.idle = false

	// The caller may be committing, and must not block. The channel buffers one signal, so a sender that is about to
	// wait still receives it.
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Serve replies to the replica's sync request, and then sends the stream until the replica is dropped, which closes
// its connection.
func (p *Replica) Serve() {
	defer p.Leave()
	if err := p.answer(); err != nil || p.RDBOnly {
		return
	}

	buf := make([]byte, sendBytes)
	pause := time.NewTimer(batchDelay)
	defer pause.Stop()
	for p.ctx.Err() == nil {
		b, position := p.next(buf)
		var later <-chan time.Time
		if len(b) > 0 {
			// Commands enter the backlog before they reach the log. If they were sent without this wait, a crash could
			// leave the replica with writes that its primary has lost.
			if err := p.awaitCommit(position); err != nil {
				return
			}
			if err := p.send(b); err != nil {
				return
			}
			if len(b) == len(buf) {
				continue
			}

			// New data wakes only an idle sender, so this one needs the timer to look again.
			pause.Reset(batchDelay)
			later = pause.C
		}
		select {
		case <-later:
		case <-p.wake:
		case <-p.ctx.Done():
		}
	}
}

func (p *Replica) answer() error {
	if p.from != nil {
		return p.fullSync()
	}
	if !p.NewID {
		return p.sendLine("+CONTINUE")
	}
	if err := p.awaitLog(); err != nil {
		return err
	}
	return p.sendLine("+CONTINUE %s%s", p.history, p.suffix(p.ancestry))
}

// awaitLog waits until the replication ID and all writes so far are as durable as the sync policy requires. It must
// precede a reply that announces the ID. Otherwise the node could forget that ID in a power failure, and its data-loss
// guard would then conclude that the replica has writes that were lost.
func (p *Replica) awaitLog() error {
	n := p.node
	if n.manager != nil && n.manager.LogOn() {
		if err := n.PersistReplInfo(p.ctx); err != nil {
			return err
		}
	}
	return p.awaitCommit(n.eng.Latest().Position)
}

// suffix returns the text to append to the PSYNC reply: a space and the encoded ancestry, which lists the primary's
// current and former replication IDs. It returns "" if the replica does not support that extension.
func (p *Replica) suffix(a Ancestry) string {
	if !p.Guarded {
		return ""
	}
	return " " + a.String()
}

// next copies the next bytes of the replication stream into buf. It returns them, and the store position of the
// last record that they may include. After a diskless sync, the replica finds the end of the RDB file by its EOF
// mark. next then returns no bytes until the replica's first acknowledgement shows that it has seen that mark.
func (p *Replica) next(buf []byte) (b []byte, position int64) {
	n := p.node
	n.mu.Lock()
	defer n.mu.Unlock()

	// trim ignores a dropped replica, so its offset may no longer be in the backlog.
	if p.ctx.Err() != nil {
		return nil, 0
	}
	if p.from != nil && p.from.direct && p.acked.IsZero() {
		return nil, 0
	}

	// The bytes are copied, because the backlog may reuse their blocks as soon as sent has passed them. idle is set
	// under the same lock, so that add cannot miss a sender that found nothing.
	b = n.log.read(p.sent, buf)
	p.sent += int64(len(b))
	p.idle = len(b) == 0
	return b, n.last.position
}

// awaitCommit waits until position is as durable as the sync policy requires for a reply to a client.
func (p *Replica) awaitCommit(position int64) error {
	return p.node.eng.AwaitCommit(p.ctx, engine.CommitPoint{Position: position})
}

// sendLine sends a formatted line, terminated by CRLF, to the replica.
func (p *Replica) sendLine(format string, args ...any) error {
	return p.send(fmt.Appendf(nil, format+"\r\n", args...))
}

func (p *Replica) send(b []byte) error {
	// The write runs without Node.mu, which every commit needs. It has no deadline, so its start is recorded first,
	// for timedOut.
	p.locked(func() { p.writing = time.Now() })
	n, err := p.conn.Write(b)
	p.locked(func() {
		p.writing = time.Time{}
		p.node.counts.Sent += int64(n)
	})
	return err
}

func (p *Replica) locked(f func()) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	f()
}

// Touch records that data was received from the replica, which resets its timeout.
func (p *Replica) Touch() { p.locked(func() { p.lastSeen = time.Now() }) }

// Leave removes the replica from the node and closes its connection.
func (p *Replica) Leave() {
	p.locked(func() { p.node.dropWhere(nil, func(x *Replica) bool { return x == p }) })
}

// dropAll disconnects all replicas, with the given error as the cause. n.mu must be held.
func (n *Node) dropAll(why error) { n.dropWhere(why, func(*Replica) bool { return true }) }

// dropWhere disconnects the replicas for which the predicate returns true. If why is not nil, it is recorded as the
// reason. n.mu must be held.
func (n *Node) dropWhere(why error, which func(*Replica) bool) {
	before := len(n.replicas)
	n.replicas = slices.DeleteFunc(n.replicas, func(p *Replica) bool {
		if !which(p) {
			return false
		}

		// logLost reads the cause. The cancellation happens under n.mu, so that next does not read blocks that trim
		// frees below.
		p.setDropCause(why)
		p.logLost()
		p.cancel(why)
		n.eng.Acks().Leave(p)
		n.Synced.Leave(p)
		return true
	})

	// The dropped replicas no longer hold back the backlog, count toward MinReplicas, or delay Drain.
	if len(n.replicas) < before {
		n.trim()
		n.updateAccess()
		n.broadcast()
	}
}

// setDropCause records why the replica is being dropped, for the log and for Status. Node.mu must be held.
func (p *Replica) setDropCause(why error) {
	// The first cause is retained, because Leave follows a failed full sync with a nil one.
	p.why = cmp.Or(p.why, why)
	if why != nil && why != errRenamed {
		p.node.dropped = errAt(p.Address, why)
	}
}

func errAt(address string, err error) error { return fmt.Errorf("%s: %w", address, err) }

// logLost logs that the replica was disconnected, unless that was expected. Node.mu must be held.
func (p *Replica) logLost() {
	if !p.node.eng.Closed() && (p.why != nil || !p.RDBOnly) {
		why := cmp.Or(p.why, errDisconnected)
		routine := slices.Contains([]error{errDisconnected, errRenamed, errReplaced, errVersionChanged}, why)
		p.log(asynclog.WarnIf(!routine), "replica lost", "error", why)
	}
}

func (p *Replica) log(level slog.Level, message string, args ...any) {
	p.node.eng.Log().Emit("replica "+p.Address, level, message, append(args, "replica", p.Address)...)
}
