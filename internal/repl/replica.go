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
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl/propagate"
)

// Replica is one that has joined.
type Replica struct {
	Request
	node   *Node
	conn   Conn
	ctx    context.Context // ends when it is dropped
	cancel context.CancelCauseFunc
	wake   chan struct{}

	from    *transfer // of its content, nil if it goes on
	content *io.PipeReader

	// Guarded by the relay's mu.
	state    State
	history  string    // that it is told of
	ancestry Ancestry  // that it is told of, if it resumes
	sent     int64     // offset
	idle     bool      // it waits for more of the stream
	writing  time.Time // since when it takes nothing, zero if it has all
	overSoft time.Time // since when more waits than the soft limit allows
	lastSeen time.Time
	why      error // it gets nothing more, nil if it has left by itself
	acks
}

// State is how far a replica is, as INFO says it.
type State string

// The states.
const (
	Waiting         State = "wait_bgsave" // for a cut
	SendingSnapshot State = "send_bulk"
	Online          State = "online"
	Refused         State = "refused" // by the guard
)

// Why a replica is cut off.
var (
	errOutput       = asynclog.Errorf("it is further behind than client-output-buffer-limit allows")
	errTimeout      = asynclog.Errorf("it has been silent, or has taken nothing, for repl-timeout")
	errDisconnected = asynclog.Errorf("the connection has ended")
)

const (
	// sendBytes is how much is sent at a time.
	sendBytes = 128 << 10
	// batchDelay is how long the stream may wait for more after something was sent, so that not each write of a
	// busy store costs both ends a system call.
	batchDelay = time.Millisecond
)

// version is that of the commands which it takes. mu is held.
func (p *Replica) version() propagate.Version {
	if p.Version == 0 {
		return p.node.config.Version
	}
	return p.Version
}

// attached reports whether it has a place in the stream. mu is held.
func (p *Replica) attached() bool { return p.state != Waiting && !p.RDBOnly }

// attach gives it one. mu is held.
func (p *Replica) attach(offset int64, s State) {
	n := p.node
	p.sent, p.state, p.history, n.ids.announced = offset, s, n.ids.ID, true
	n.eng.Acks().Join(p, engine.NoPosition)
	n.Synced.Join(p, engine.NoPosition)
	p.expect(n.last)
	if n.renamed {
		n.markIDsChanged()
	}
}

// wakeUp makes it look at the stream at once. mu is held.
func (p *Replica) wakeUp() {
	p.idle = false
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Serve answers the request, and sends the stream until the replica is dropped. Its line is cut then.
func (p *Replica) Serve() {
	defer p.Leave()
	if p.answer() != nil || p.RDBOnly {
		return
	}
	buf, pause := make([]byte, sendBytes), time.NewTimer(batchDelay)
	defer pause.Stop()
	for p.ctx.Err() == nil {
		b, position := p.next(buf)
		var later <-chan time.Time
		if len(b) > 0 {
			if p.awaitCommit(position) != nil || p.send(b) != nil {
				return
			}
			if len(b) == len(buf) {
				continue
			}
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
	switch {
	case p.from != nil:
		return p.fullSync()
	case p.NewID:
		return p.sendLine("+CONTINUE %s%s", p.history, p.suffix(p.ancestry))
	}
	return p.sendLine("+CONTINUE")
}

// suffix returns the last word of the reply to PSYNC, for a replica that accepts one.
func (p *Replica) suffix(a Ancestry) string {
	if !p.Guarded {
		return ""
	}
	return " " + a.String()
}

// next is what it is to get now, and the last record that may be in that. Behind an end mark nothing may come
// before the replica has seen that, which it says by its first acknowledgement.
func (p *Replica) next(buf []byte) (b []byte, position int64) {
	n := p.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.ctx.Err() != nil || p.from != nil && p.from.direct && p.acked.IsZero() {
		return nil, 0
	}
	b = n.log.read(p.sent, buf)
	p.sent += int64(len(b))
	p.idle = len(b) == 0
	return b, n.last.position
}

// awaitCommit waits until a position is as durable as a client would have it.
func (p *Replica) awaitCommit(position int64) error {
	return p.node.eng.AwaitCommit(p.ctx, engine.CommitPoint{Position: position})
}

// sendLine sends a line.
func (p *Replica) sendLine(format string, args ...any) error {
	return p.send(fmt.Appendf(nil, format+"\r\n", args...))
}

func (p *Replica) send(b []byte) error {
	p.locked(func() { p.writing = time.Now() })
	n, err := p.conn.Write(b)
	p.locked(func() { p.writing, p.node.counts.Sent = time.Time{}, p.node.counts.Sent+int64(n) })
	return err
}

func (p *Replica) locked(f func()) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	f()
}

// Touch notes a sign of life.
func (p *Replica) Touch() { p.locked(func() { p.lastSeen = time.Now() }) }

// Leave counts the replica out.
func (p *Replica) Leave() {
	p.locked(func() { p.node.dropWhere(nil, func(x *Replica) bool { return x == p }) })
}

// dropAll cuts every replica off. mu is held.
func (n *Node) dropAll(why error) { n.dropWhere(why, func(*Replica) bool { return true }) }

// dropWhere cuts some replicas off, for a reason that is remembered unless it is nil. mu is held.
func (n *Node) dropWhere(why error, which func(*Replica) bool) {
	before := len(n.replicas)
	n.replicas = slices.DeleteFunc(n.replicas, func(p *Replica) bool {
		if !which(p) {
			return false
		}
		p.setDropCause(why)
		p.logLost()
		p.cancel(why)
		n.eng.Acks().Leave(p)
		n.Synced.Leave(p)
		return true
	})
	if len(n.replicas) < before {
		n.trim()
		n.updateAccess()
		n.broadcast()
	}
}

// setDropCause remembers why the replica gets nothing more. mu is held.
func (p *Replica) setDropCause(why error) {
	p.why = cmp.Or(p.why, why)
	if why != nil && why != errRenamed {
		p.node.dropped = errAt(p.Address, why)
	}
}

func errAt(address string, err error) error { return fmt.Errorf("%s: %w", address, err) }

// logLost tells the store's logger that the replica is gone, unless that was to be expected. mu is held.
func (p *Replica) logLost() {
	if !p.node.eng.Closed() && (p.why != nil || !p.RDBOnly) {
		p.log(slog.LevelWarn, "replica lost", "error", cmp.Or(p.why, errDisconnected))
	}
}

func (p *Replica) log(level slog.Level, message string, args ...any) {
	p.node.eng.Log().Emit("replica "+p.Address, level, message, append(args, "replica", p.Address)...)
}
