package server

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/acl"
)

// stats holds the server's counters for INFO.
type stats struct {
	commands []commandStats // indexed by command ID

	connections atomic.Int64 // accepted
	rejected    atomic.Int64 // connections rejected by maxclients or protected mode
	received    atomic.Int64 // bytes of commands
	sent        atomic.Int64 // bytes of replies
	reads       atomic.Int64 // from clients
	writes      atomic.Int64 // to clients

	evictedClients atomic.Int64
	denied         [acl.DeniedAuth + 1]atomic.Int64 // by acl.Reason

	histograms atomic.Bool // latency-tracking
	rates      rateMeter

	mu     sync.Mutex
	errors map[string]int64 // error replies by error code
}

// commandStats holds the counters of one command.
type commandStats struct {
	calls, nanos, rejected, failed atomic.Int64

	histogram atomic.Pointer[histogram] // nil until the first call
}

// maxErrorCodes limits the number of distinct error codes that are counted, because user code can produce arbitrary
// codes.
const maxErrorCodes = 128

// maxErrorCodeLen is the length of the longest first word of an error that is taken for a code.
const maxErrorCodeLen = 31

// fail counts an error reply under its code, the first word of text.
func (s *stats) fail(text string) {
	code, _, ok := strings.Cut(text, " ")
	if !ok || len(code) > maxErrorCodeLen {
		code = "ERR"
	}
	code = strings.Map(func(r rune) rune { return orElse(r == '#' || r == ':' || r < ' ', '_', r) }, code) // for INFO
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.errors == nil {
		s.errors = map[string]int64{}
	}
	if _, known := s.errors[code]; known || len(s.errors) < maxErrorCodes {
		s.errors[code]++
	}
}

// total returns the sum of one statistic over all commands. The callback counter selects that statistic.
func (s *stats) total(counter func(*commandStats) *atomic.Int64) int64 {
	var n int64
	for i := range s.commands {
		n += counter(&s.commands[i]).Load()
	}
	return n
}

// errorReplies returns the total number of error replies.
func (s *stats) errorReplies() (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, count := range s.errors {
		n += count
	}
	return n
}

// reset sets the counters to 0 (Redis: CONFIG RESETSTAT).
func (s *stats) reset() {
	for i := range s.commands {
		c := &s.commands[i]
		for _, n := range []*atomic.Int64{&c.calls, &c.nanos, &c.rejected, &c.failed} {
			n.Store(0)
		}
		c.histogram.Store(nil)
	}
	for _, n := range []*atomic.Int64{&s.connections, &s.rejected, &s.received, &s.sent, &s.reads, &s.writes, &s.evictedClients} {
		n.Store(0)
	}
	for i := range s.denied {
		s.denied[i].Store(0)
	}
	s.mu.Lock()
	s.errors = nil
	s.mu.Unlock()
}

// A callCounter accumulates a connection's consecutive calls of one command, so that a pipeline of equal commands
// updates the shared counters and reads the clock only once.
type callCounter struct {
	stats   *stats
	cmd     int
	calls   int64
	inBatch bool
	at      time.Duration // start of the first accumulated call, relative to epoch
	batchAt time.Duration // start of the batch
}

// epoch is the origin of a callCounter's times. time.Since reads only the monotonic clock, so it costs half as much
// as time.Now.
var epoch = time.Now()

// idle reports whether the connection is between batches of commands, so that no call is being timed.
func (t *callCounter) idle() bool { return !t.inBatch }

func (t *callCounter) start() {
	t.inBatch = true
	t.at = time.Since(epoch)
	t.batchAt = t.at
}

// begin records that the command with ID cmd is starting. If the previous command was a different one, begin first
// adds its accumulated calls to the server's shared counters.
func (t *callCounter) begin(cmd int) {
	if cmd != t.cmd && t.calls > 0 {
		t.flush()
	}
	t.cmd = cmd
}

// count records one completed call of the command with ID cmd.
func (t *callCounter) count(cmd int) {
	t.begin(cmd)
	t.calls++
}

// countFrom is like count, but also flushes the counter and returns the time since start. A call that has blocked
// starts a new batch, so the time for which it was blocked is excluded.
func (t *callCounter) countFrom(cmd int, start time.Duration) time.Duration {
	t.count(cmd)
	t.at = max(start, t.batchAt)
	return t.flush()
}

// flush adds the accumulated calls and their duration to the shared counters, and returns that duration.
func (t *callCounter) flush() (took time.Duration) {
	now := time.Since(epoch)
	if t.inBatch {
		took = now - t.at
	}
	if t.calls > 0 {
		c := &t.stats.commands[t.cmd]
		c.calls.Add(t.calls)
		c.nanos.Add(int64(took))
		if t.stats.histograms.Load() {
			c.record(took/time.Duration(t.calls), t.calls)
		}
	}
	t.calls = 0
	t.at = now
	return took
}

// endBatch flushes the accumulated calls and ends the batch, if one is running.
func (t *callCounter) endBatch() {
	if t.inBatch && t.calls > 0 {
		t.flush()
	}
	t.inBatch = false
}
