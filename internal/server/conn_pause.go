package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// pause holds clients back (Redis: CLIENT PAUSE). Commands that arrive meanwhile
// wait until it is over, and no key is deleted by time or for room.
type pause struct {
	eng          *engine.Engine
	on           atomic.Bool
	mu           sync.Mutex
	all          bool          // every command waits, not only those that write
	until        time.Time     // when it ends
	over         chan struct{} // closed when it has ended
	timer        engine.Timer
	resumeExpiry func()
	held         []chan struct{} // see hold
}

// begin pauses for a duration. A running pause is never made shorter or weaker.
func (p *pause) begin(d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	end := p.eng.Clock().Now().Add(d)
	if p.over == nil {
		p.over, p.all, p.until = make(chan struct{}), all, end
		p.resumeExpiry = p.eng.PauseExpiry()
		p.timer = afterWait(p.eng.Clock(), d, func() { p.expire(end) })
	} else {
		p.all = p.all || all
		if end.After(p.until) {
			p.until = end
			p.timer.Stop()
			p.timer = afterWait(p.eng.Clock(), d, func() { p.expire(end) })
		}
	}
	p.on.Store(true)
}

// expire ends the pause, unless it was made longer meanwhile.
func (p *pause) expire(end time.Time) {
	p.mu.Lock()
	early := end.Before(p.until)
	p.mu.Unlock()
	if !early {
		p.end()
	}
}

// end lets everybody go on.
func (p *pause) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over != nil {
		p.timer.Stop()
		p.resumeExpiry()
		close(p.over)
		p.over = nil
		p.on.Store(len(p.held) > 0)
	}
}

// hold pauses those who write until goOn is called, whatever clients say.
func (p *pause) hold() (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	over, thaw := make(chan struct{}), p.eng.PauseExpiry()
	p.held = append(p.held, over)
	p.on.Store(true)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.held = slices.DeleteFunc(p.held, func(x chan struct{}) bool { return x == over })
		p.on.Store(p.over != nil || len(p.held) > 0)
		thaw()
		close(over)
	}
}

// waitChan returns what a command has to wait for, nil for nothing.
func (p *pause) waitChan(writes bool) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if writes && len(p.held) > 0 {
		return p.held[0]
	}
	if p.over == nil || !p.all && !writes {
		return nil
	}
	return p.over
}

// wait holds the client back as long as a pause asks for it. It reports false if
// the client left or was cut off meanwhile. The words of the command are the
// connection's own, as the network buffer is filled on.
func (p *pause) wait(c *conn, flags command.Flags) bool {
	const writing = command.Write | command.MayReplicate
	writes := flags.Has(writing) || flags.Has(command.RunsQueue) && c.multi != nil && c.multi.flags.Has(writing)
	for over := p.waitChan(writes); over != nil; over = p.waitChan(writes) {
		if !c.flush() || !c.postpone(over) {
			c.quit = true
			return false
		}
	}
	return true
}

// postpone waits for the end of a pause. The client counts as blocked meanwhile.
func (c *conn) postpone(over <-chan struct{}) bool {
	c.blocking.postponed.Store(true)
	defer c.blocking.postponed.Store(false)
	return c.waitReading(over, 0, true)
}
