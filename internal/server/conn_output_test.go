package server

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
)

// requireNoReply fails the test if the client has received anything. why describes the client.
func (p *peer) requireNoReply(why string) {
	p.t.Helper()
	require.NoError(p.t, p.SetReadDeadline(time.Now().Add(2*time.Millisecond)))
	b, err := p.r.Peek(1)
	require.ErrorIs(p.t, err, os.ErrDeadlineExceeded, "expected no reply yet (%s), got %q", why, b)
	require.NoError(p.t, p.SetReadDeadline(time.Now().Add(testTimeout)))
}

// durableKey returns a key that can be read without waiting for the disk.
func durableKey(t testing.TB, e *engine.Engine) string {
	t.Helper()
	for i := range 1000 {
		name := "elsewhere" + strconv.Itoa(i)
		if tx := e.Begin(engine.Plan{Keys: []engine.Key{engine.KeyOf([]byte(name))}}); !e.MustWait(tx.Commit()) {
			return name
		}
	}
	require.Fail(t, "found no key that is readable without waiting for a sync")
	return ""
}

// TestRepliesWaitForDurability checks that, while the disk is blocked, no reply or invalidation reveals a write
// that is not durable. Clients that use unrelated keys must not wait.
func TestRepliesWaitForDurability(t *testing.T) {
	eachPath(t, durable.Always, 0, func(t *testing.T, s *Server, addr string, d *faultyDisk) {
		writer, reader, blocked, pusher := dial(t, addr), dial(t, addr), dial(t, addr), dial(t, addr)
		multi, watcher, stale := dial(t, addr), dial3(t, addr, "NOLOOP"), dial(t, addr)
		writer.do("SET k old", "+OK\r\n")
		require.Equal(t, `"old"`, watcher.ask("GET k"))
		multi.do("MULTI\r\nINCR n\r\nGET k", "+OK\r\n+QUEUED\r\n+QUEUED\r\n")
		stale.do("WATCH k\r\nMULTI\r\nPING", "+OK\r\n+OK\r\n+QUEUED\r\n")
		blocked.send("BLPOP l 0\r\n")
		until(t, func() bool { return s.clients()[2].blocking.parked.Load() != nil })

		release := d.hold()
		defer release()
		writer.send("SET k new\r\nPING\r\n")
		<-d.entered
		reader.send("GET k\r\n")
		pusher.send("RPUSH l v\r\n")
		multi.send("EXEC\r\n")
		stale.send("EXEC\r\n")
		s.awaitCalls(t, "get", 3)
		s.awaitCalls(t, "rpush", 1)
		s.awaitCalls(t, "exec", 2)

		other, free := dial(t, addr), durableKey(t, s.eng)
		for range 200 {
			other.do("GET "+free+"\r\nPING", "$-1\r\n+PONG\r\n")
		}
		writer.requireNoReply("the writer")
		reader.requireNoReply("the reader")
		pusher.requireNoReply("the client that served a waiter")
		blocked.requireNoReply("the served waiter")
		multi.requireNoReply("a transaction")
		watcher.requireNoReply("the notified client")
		stale.requireNoReply("a transaction that does not run")

		release()
		writer.want("+OK\r\n+PONG\r\n")
		reader.want("$3\r\nnew\r\n")
		pusher.want(":1\r\n")
		blocked.want("*2\r\n$1\r\nl\r\n$1\r\nv\r\n")
		multi.want("*2\r\n:1\r\n$3\r\nnew\r\n")
		require.Equal(t, pushOf("k"), watcher.read())
		stale.want("*-1\r\n")
	})
}

// awaitCalls waits until the named command has been called at least calls times.
func (s *Server) awaitCalls(t testing.TB, name string, calls int64) {
	t.Helper()
	at := s.table.Find(name).ID
	until(t, func() bool { return s.stats.commands[at].calls.Load() >= calls })
}

// TestFullLogBufferBlocksWriters checks that writers wait and readers do not when the log is blocked and its buffer
// is full.
func TestFullLogBufferBlocksWriters(t *testing.T) {
	eachPath(t, durable.Never, 64, func(t *testing.T, _ *Server, addr string, d *faultyDisk) {
		writer, reader, multi := dial(t, addr), dial(t, addr), dial(t, addr)
		writer.do("SET k v", "+OK\r\n")
		multi.do("MULTI\r\nSET m v", "+OK\r\n+QUEUED\r\n")
		release := d.hold()
		defer release()
		set := "SET long " + strings.Repeat("x", 100) + "\r\n"
		writer.send(strings.Repeat(set, 3))
		require.Equal(t, "append", <-d.entered)
		for range 200 {
			reader.do("GET k", "$1\r\nv\r\n")
		}
		writer.requireNoReply("the writer")
		multi.send("EXEC\r\n")
		for range 20 {
			reader.do("GET k", "$1\r\nv\r\n")
		}
		multi.requireNoReply("a transaction that writes")
		release()
		writer.want("+OK\r\n+OK\r\n+OK\r\n")
		multi.want("*1\r\n+OK\r\n")
	})
}

var errDisk = errors.New("input/output error")

// The replies, after a disk error, to a command that was rejected and to a command that was executed.
const (
	misconf        = "-MISCONF Errors writing to the AOF file: input/output error\r\n"
	unknownOutcome = "-ERR the command was run, but it is not known whether its changes will last: input/output error\r\n"
)

// TestFailingDisk checks the replies when the disk fails during a write, while it stays broken, and after it
// recovers.
func TestFailingDisk(t *testing.T) {
	eachPath(t, durable.Always, 0, func(t *testing.T, s *Server, addr string, d *faultyDisk) {
		writer, reader, pipeline, tracker := dial(t, addr), dial(t, addr), dial(t, addr), dial3(t, addr, "BCAST")
		writer.do("SET k old", "+OK\r\n")
		require.Equal(t, pushOf("k"), tracker.read())
		reader.do("MULTI\r\nSET m v", "+OK\r\n+QUEUED\r\n")
		d.fail(errDisk)

		pipeline.send("GET k\r\nSET k new\r\nSET other v\r\nGET k\r\n")
		pipeline.want(strings.Repeat(unknownOutcome, 4)) // any of the replies may depend on the failed write
		writer.do("SET k newer", misconf)
		writer.do("PING", misconf)
		writer.do("DEL k\r\nGET k", misconf+"$3\r\nnew\r\n")
		reader.do("EXEC", "-EXECABORT Transaction discarded because of: "+misconf[1:])
		reader.do("MULTI\r\nSET m v", "+OK\r\n"+misconf)
		reader.do("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n")
		reader.do("BLPOP l 0", misconf)
		info := reader.ask("INFO persistence")
		require.Contains(t, info, `\r\naof_last_write_status:err\r\n`)

		d.fail(nil)
		until(t, func() bool { return s.eng.DiskError() == nil })
		writer.do("SET last v\r\nGET k\r\nPING", "+OK\r\n$3\r\nnew\r\n+PONG\r\n")
		require.Contains(t, reader.ask("INFO persistence"), `\r\naof_last_write_status:ok\r\n`)
		again := d.reopened(t)
		want, err := s.eng.Digest(t.Context())
		require.NoError(t, err)
		got, err := again.Digest(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

// TestBlockingCommandAfterFailedWrite checks that a blocking command that is pipelined after a failed write is
// served when the disk recovers.
func TestBlockingCommandAfterFailedWrite(t *testing.T) {
	for next, reply := range map[string]string{"BLPOP l 0": "*2\r\n$1\r\nl\r\n$1\r\nv\r\n", "WAITAOF 1 0 0": "*2\r\n:1\r\n:0\r\n"} {
		eachPath(t, durable.Always, 0, func(t *testing.T, s *Server, addr string, d *faultyDisk) {
			d.fail(errDisk)
			c := dial(t, addr)
			// Not PING: that is refused until the disk error is cleared, which may happen just after WAITAOF returns.
			c.send("SET k v\r\n" + next + "\r\nECHO next\r\n")
			c.want(unknownOutcome)
			d.fail(nil)
			until(t, func() bool { return s.eng.DiskError() == nil })
			dial(t, addr).do("RPUSH l v", ":1\r\n")
			c.want(reply + "$4\r\nnext\r\n")
		})
	}
}

// TestWaitaofTimesOut checks that WAITAOF ends at its timeout, or when the client disconnects, while the disk is
// blocked.
func TestWaitaofTimesOut(t *testing.T) {
	eachPath(t, durable.Never, 0, func(t *testing.T, _ *Server, addr string, d *faultyDisk) {
		c, gone := dial(t, addr), dial(t, addr)
		release := d.hold()
		defer release()
		c.do("SET k v", "+OK\r\n")
		c.do("WAITAOF 1 0 5\r\nPING", "*2\r\n:0\r\n:0\r\n+PONG\r\n")
		gone.do("SET j v", "+OK\r\n")
		gone.send("WAITAOF 1 0 0\r\n")
		gone.requireNoReply("a client that awaits the sync")
		require.NoError(t, gone.CloseWrite())
		require.Empty(t, gone.readUntilClosed())
		c.send("WAITAOF 1 0 0\r\nPING\r\n")
		release()
		c.want("*2\r\n:1\r\n:0\r\n+PONG\r\n")
	})
}

// TestWaitaofOutlastsAFailingDisk checks that, as in Redis, WAITAOF waits until the disk recovers or the timeout
// expires.
func TestWaitaofOutlastsAFailingDisk(t *testing.T) {
	eachPath(t, durable.Never, 0, func(t *testing.T, s *Server, addr string, d *faultyDisk) {
		waits, hurries := dial(t, addr), dial(t, addr)
		release := d.hold()
		waits.do("SET k v", "+OK\r\n")
		hurries.do("SET j v", "+OK\r\n")
		d.fail(errDisk)
		release()
		waits.send("WAITAOF 1 0 0\r\n")
		until(t, func() bool { return s.eng.DiskError() != nil })
		hurries.do("WAITAOF 1 0 5", "*2\r\n:0\r\n:0\r\n")
		waits.requireNoReply("a client that awaits the sync")
		d.fail(nil)
		waits.want("*2\r\n:1\r\n:0\r\n")
	})
}
