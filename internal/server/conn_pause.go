package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
)

// pause implements CLIENT PAUSE. During a pause, affected commands wait until it ends, and no key expires or is
// evicted.
type pause struct {
	eng          *engine.Engine
	on           atomic.Bool
	mu           sync.Mutex
	all          bool          // pause all commands, not only writes
	until        time.Time     // end of the pause
	over         chan struct{} // closed when the pause ends
	timer        clocks.Timer
	resumeExpiry func()
	held         []chan struct{} // see hold
}

// begin pauses writes, or all commands, for d. It never shortens or weakens a pause that is in progress.
func (p *pause) begin(d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	end := p.eng.Clock().Now().Add(d)
	if p.over == nil {
		p.over = make(chan struct{})
		p.all = all
		p.until = end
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

// expire is the timer callback of a CLIENT PAUSE. It ends the pause, unless the pause has been extended past
// deadline.
func (p *pause) expire(deadline time.Time) {
	p.mu.Lock()
	early := deadline.Before(p.until)
	p.mu.Unlock()
	if !early {
		p.end()
	}
}

// end ends the CLIENT PAUSE that p.begin started, if any. Internal write pauses started by p.hold stay in effect.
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

// hold pauses writes until resume is called. CLIENT UNPAUSE does not affect it.
func (p *pause) hold() (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	over := make(chan struct{})
	thaw := p.eng.PauseExpiry()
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

// waitChan returns a channel that a command must wait on, or nil if the command is not paused. writes reports
// whether the command may write.
func (p *pause) waitChan(writes bool) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if writes && len(p.held) > 0 {
		return p.held[0]
	}
	affected := p.all || writes
	if p.over == nil || !affected {
		return nil
	}
	return p.over
}

// wait blocks c for as long as a pause applies to cmd, which argv calls. It reports false if the client
// disconnected in the meantime. The caller must have copied the command's arguments, because wait keeps reading
// into the network buffer.
func (p *pause) wait(c *conn, cmd *command.Named, argv [][]byte) bool {
	writes := c.mayChangeData(cmd, argv[cmd.Meta().NameLen():])
	for over := p.waitChan(writes); over != nil; over = p.waitChan(writes) {
		if !c.flush() || !c.postpone(over) {
			c.quit = true
			return false
		}
	}
	return true
}

// mayChangeData reports whether a pause of writes applies to cmd. args are the arguments after the command's name.
func (c *conn) mayChangeData(cmd *command.Named, args [][]byte) bool {
	switch flags := cmd.Meta().Flags; {
	case flags.Has(command.RunsQueue) && c.multi != nil:
		return slices.ContainsFunc(c.multi.queue, func(q queued) bool { return c.mayChangeData(q.cmd, q.args()) })
	case flags.Has(command.RunsScript):
		return !flags.Has(command.ReadOnly) && c.declaredFlags(cmd, args[0])&lua.NoWrites == 0
	default:
		return flags.Has(command.Write | command.MayReplicate)
	}
}

// postpone makes a paused client wait until done is closed, and reports false if the client disconnects first. The
// client counts as blocked in the meantime.
func (c *conn) postpone(done <-chan struct{}) bool {
	c.blocking.postponed.Store(true)
	defer c.blocking.postponed.Store(false)
	return c.waitReading(done, 0, true)
}
