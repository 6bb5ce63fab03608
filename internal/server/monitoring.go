package server

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
)

// This file decides which calls are timed, and passes them to the slow log, the latency monitor and MONITOR.
//
// Reading the clock costs about a fifth of a pipelined GET. Consecutive calls of one quick command are
// therefore timed together, unless the slow log's threshold is so low that one of them might reach it.

// monitoring holds the server's slow log, latency monitor and MONITOR clients.
type monitoring struct {
	mode     atomic.Uint32 // a set of the flags below; changed under Server.mu
	slow     slowLog
	latency  latencyMonitor
	monitors atomic.Pointer[[]*conn] // replaced under Server.mu
}

// The flags of monitoring.mode.
const (
	timeCalls    = 1 << iota // calls are timed, some of them in groups
	timeEachCall             // no calls are timed in groups
	feedMonitors             // a client has sent MONITOR
)

const (
	// maxGroupedCalls is the largest number of calls that are timed together.
	maxGroupedCalls = 64
	// minGroupedThreshold is the lowest slowlog-log-slower-than, in microseconds, at which calls are timed together.
	minGroupedThreshold = 1000
)

// updateMonitoring derives the monitoring mode from the settings and the MONITOR clients. s.mu must be held.
func (s *Server) updateMonitoring() {
	var mode uint32
	set := s.settings.Load()
	if set.slowMicros >= 0 || set.latencyMillis > 0 || set.histograms {
		mode |= timeCalls
	}
	if 0 <= set.slowMicros && set.slowMicros < minGroupedThreshold {
		mode |= timeEachCall
	}
	if s.monitoring.monitors.Load() != nil {
		mode |= timeEachCall | feedMonitors
	}
	s.monitoring.mode.Store(mode)
	s.stats.histograms.Store(set.histograms)
	s.monitoring.slow.trim(set.slowLen)
}

// canGroup reports whether the call of cmd that is about to start may be timed together with the preceding calls,
// or needs no timing.
func (c *conn) canGroup(cmd *command.Named) bool {
	mode := c.srv.monitoring.mode.Load()
	if mode == 0 {
		return true
	}
	return mode == timeCalls && c.counter.cmd == cmd.ID && c.counter.calls < maxGroupedCalls-1 && c.srv.quick[cmd.ID]
}

// quickCommands tells, by command ID, whether a call with a small request and a small reply is always quick.
var quickCommands = sync.OnceValue(func() []bool {
	bySize := strings.Fields("set setex psetex mset getrange lrange zrange zrevrange hgetall hkeys hvals smembers")
	quick := make([]bool, commandTable().Len())
	for id, cmd := range commandTable().All() {
		m := cmd.Meta()
		quick[id] = m.Flags&(command.Fast|command.Blocking) == command.Fast || slices.Contains(bySize, m.Name)
	}
	return quick
})

// A callSource tells where a call comes from.
type callSource uint8

const (
	fromClient callSource = iota
	fromQueue             // EXEC
	fromScript
)

// beginTimed starts timing a call of cmd, and returns the start time to pass to endTimed.
func (c *conn) beginTimed(cmd *command.Named, argv [][]byte, from callSource) time.Duration {
	c.counter.begin(cmd.ID)
	if from == fromScript {
		c.counter.flush() // the time since the last call belongs to the script
	}
	if cmd.Meta().Flags.Has(command.RunsScript) { // a script is shown before its commands
		c.showCall(cmd, argv, from)
	}
	return c.counter.at
}

// endTimed counts a call of cmd that began at start, and reports it to the slow log, the latency monitor and
// MONITOR.
func (c *conn) endTimed(cmd *command.Named, argv [][]byte, from callSource, start time.Duration) {
	took := c.counter.countFrom(cmd.ID, start)
	set := c.srv.settings.Load()
	flags := cmd.Meta().Flags
	if set.slowMicros >= 0 && took.Microseconds() >= set.slowMicros && !flags.Has(command.SkipSlowlog) {
		c.logSlow(cmd, argv, took, &set.monitoringSettings)
	}
	if set.latencyMillis > 0 {
		c.srv.recordLatency(orElse(flags.Has(command.Fast), "fast-command", "command"), took)
	}
	if !flags.Has(command.RunsScript) {
		c.showCall(cmd, argv, from)
	}
}

// runTimed is like runAndReply, but also times the call and reports it.
func (c *conn) runTimed(cmd *command.Named, argv, rest [][]byte) {
	if c.isMonitor {
		c.pushes.held.Store(heldFirst) // the client's own command is shown after its reply
	}
	if c.counter.idle() { // the client was paused
		c.beginBatch()
	}
	start := c.beginTimed(cmd, argv, fromClient)
	c.timedArgs = argv
	c.shown.mark = len(c.shown.lines)
	c.runAndReply(cmd, argv, rest)
	argv = c.timedArgs
	c.timedArgs = nil
	if c.postponed != nil {
		return
	}
	c.endTimed(cmd, argv, fromClient, start)
	if len(c.shown.lines) > 0 {
		c.sendShown()
	}
}

// keepTimedArgs copies the arguments of the call that is being timed, so that the input buffer can be reused while
// the call waits.
func (c *conn) keepTimedArgs() {
	if c.timedArgs != nil {
		c.timedArgs = cloneArgs(c.timedArgs)
	}
}
