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
	r      *Relay
	to     Line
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
	heard    time.Time
	why      error // it gets nothing more, nil if it has left by itself
	acks
}

// State is how far a replica is, as INFO says it.
type State string

// The states.
const (
	Waiting State = "wait_bgsave" // for a cut
	Filling State = "send_bulk"
	Online  State = "online"
	Refused State = "refused" // by the guard
)

// Why a replica is cut off.
var (
	errOutput = asynclog.Errorf("it is further behind than client-output-buffer-limit allows")
	errSilent = asynclog.Errorf("it has been silent, or has taken nothing, for repl-timeout")
	errLeft   = asynclog.Errorf("the connection has ended")
)

const (
	// sendBytes is how much is sent at a time.
	sendBytes = 128 << 10
	// gather is how long the stream may wait for more after something was sent, so that not each write of a
	// busy store costs both ends a system call.
	gather = time.Millisecond
)

// version is that of the commands which it takes. mu is held.
func (p *Replica) version() propagate.Version {
	if p.Version == 0 {
		return p.r.config.Version
	}
	return p.Version
}

// placed reports whether it has a place in the stream. mu is held.
func (p *Replica) placed() bool { return p.state != Waiting && !p.ContentOnly }

// place gives it one. mu is held.
func (p *Replica) place(offset int64, s State) {
	r := p.r
	p.sent, p.state, p.history, r.line.told = offset, s, r.line.ID, true
	r.eng.Acks().Join(p, engine.NoPosition)
	r.Synced.Join(p, engine.NoPosition)
	p.expect(r.last)
	if r.renamed {
		r.noteLine()
	}
}

// rouse makes it look at the stream at once. mu is held.
func (p *Replica) rouse() {
	p.idle = false
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Serve answers the request, and sends the stream until the replica is dropped. Its line is cut then.
func (p *Replica) Serve() {
	defer p.Leave()
	if p.answer() != nil || p.ContentOnly {
		return
	}
	room, pause := make([]byte, sendBytes), time.NewTimer(gather)
	defer pause.Stop()
	for p.ctx.Err() == nil {
		b, position := p.next(room)
		var later <-chan time.Time
		if len(b) > 0 {
			if p.show(position) != nil || p.send(b) != nil {
				return
			}
			if len(b) == len(room) {
				continue
			}
			pause.Reset(gather)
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
		return p.fill()
	case p.NewID:
		return p.say("+CONTINUE %s%s", p.history, p.suffix(p.ancestry))
	}
	return p.say("+CONTINUE")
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
func (p *Replica) next(room []byte) (b []byte, position int64) {
	r := p.r
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.ctx.Err() != nil || p.from != nil && p.from.direct && p.acked.IsZero() {
		return nil, 0
	}
	b = r.log.read(p.sent, room)
	p.sent += int64(len(b))
	p.idle = len(b) == 0
	return b, r.last.position
}

// show waits until a position is as durable as a client would have it.
func (p *Replica) show(position int64) error {
	return p.r.eng.AwaitCommit(p.ctx, engine.CommitPoint{Position: position})
}

// say sends a line.
func (p *Replica) say(format string, args ...any) error {
	return p.send(fmt.Appendf(nil, format+"\r\n", args...))
}

func (p *Replica) send(b []byte) error {
	p.locked(func() { p.writing = time.Now() })
	n, err := p.to.Write(b)
	p.locked(func() { p.writing, p.r.counts.Sent = time.Time{}, p.r.counts.Sent+int64(n) })
	return err
}

func (p *Replica) locked(f func()) {
	p.r.mu.Lock()
	defer p.r.mu.Unlock()
	f()
}

// Heard notes a sign of life.
func (p *Replica) Heard() { p.locked(func() { p.heard = time.Now() }) }

// Leave counts the replica out.
func (p *Replica) Leave() {
	p.locked(func() { p.r.dropWhere(nil, func(x *Replica) bool { return x == p }) })
}

// dropAll cuts every replica off. mu is held.
func (r *Relay) dropAll(why error) { r.dropWhere(why, func(*Replica) bool { return true }) }

// dropWhere cuts some replicas off, for a reason that is remembered unless it is nil. mu is held.
func (r *Relay) dropWhere(why error, which func(*Replica) bool) {
	before := len(r.replicas)
	r.replicas = slices.DeleteFunc(r.replicas, func(p *Replica) bool {
		if !which(p) {
			return false
		}
		p.blame(why)
		p.tellLost()
		p.cancel(why)
		r.eng.Acks().Leave(p)
		r.Synced.Leave(p)
		return true
	})
	if len(r.replicas) < before {
		r.trim()
		r.judge()
		r.announce()
	}
}

// blame remembers why the replica gets nothing more. mu is held.
func (p *Replica) blame(why error) {
	p.why = cmp.Or(p.why, why)
	if why != nil && why != errRenamed {
		p.r.dropped = errAt(p.Address, why)
	}
}

func errAt(address string, err error) error { return fmt.Errorf("%s: %w", address, err) }

// tellLost tells the store's logger that the replica is gone, unless that was to be expected. mu is held.
func (p *Replica) tellLost() {
	if !p.r.eng.Closed() && (p.why != nil || !p.ContentOnly) {
		p.tell(slog.LevelWarn, "replica lost", "error", cmp.Or(p.why, errLeft))
	}
}

func (p *Replica) tell(level slog.Level, message string, args ...any) {
	p.r.eng.Log().Tell("replica "+p.Address, level, message, append(args, "replica", p.Address)...)
}
