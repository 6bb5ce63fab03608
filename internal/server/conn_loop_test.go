//go:build linux && !portable

package server

import (
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/test/testenv"
)

// echoBlockingHook is a hook that blocks ECHO until it receives from release.
type echoBlockingHook struct{ entered, release chan struct{} }

func (echoBlockingHook) Connect(net.Addr) bool { return true }

func (h echoBlockingHook) Command(c Call) (v Verdict) {
	if c.Name == "echo" {
		h.entered <- struct{}{}
		<-h.release
	}
	return v
}

func TestLoopIsHandedOverBeforeAWait(t *testing.T) {
	delays := &verdictHook{verdicts: map[string]Verdict{"ECHO late": {Delay: time.Hour}}}
	for _, waits := range []string{"BLPOP nothing 0", "CLIENT PAUSE 3600000 WRITE\r\nSET k v", "*2\r\n$4\r\nECHO", "ECHO late"} {
		t.Run(waits, func(t *testing.T) {
			s, addr := startInOneLoop(t, Options{Hook: delays})
			p, other := dial(t, addr), dial(t, addr)
			other.do("PING", "+PONG\r\n")
			received := s.stats.received.Load()
			p.send(waits + "\r\n")
			until(t, func() bool { return s.stats.received.Load() > received })
			other.do("PING", "+PONG\r\n")
		})
	}
}

// TestLoopIsHandedOverBeforeDebugSleep checks that another client can subscribe during the sleep.
func TestLoopIsHandedOverBeforeDebugSleep(t *testing.T) {
	t.Parallel()
	s, addr := startInOneLoop(t, Options{Debug: true})
	p, other := dial(t, addr), dial(t, addr)
	p.send(fmt.Sprintf("DEBUG SLEEP %g\r\nPUBLISH awake now\r\n", testenv.RealTimeout.Seconds()))
	until(t, func() bool { return s.stats.received.Load() > 0 })
	other.ask("SUBSCRIBE awake")
	p.want("+OK\r\n:1\r\n")
}

// TestReaderDoesNotWaitForWriterSync checks that a reader gets its reply while the reply to a writer in the same
// loop iteration waits for the disk.
func TestReaderDoesNotWaitForWriterSync(t *testing.T) {
	d, h := newFaultyDisk(), echoBlockingHook{make(chan struct{}), make(chan struct{})}
	kept, _ := startDurable(t, d.options(durable.Always))
	s := New(kept.eng, kept.persist, Options{Handles: kept.opt.Handles, Hook: h})
	s.loops.MaxLoops, s.loops.MaxStep = 1, time.Hour
	addr := serve(t, s)
	blocker, writer, reader := dial(t, addr), dial(t, addr), dial(t, addr)
	for _, p := range []*peer{writer, reader} {
		p.do("PING", "+PONG\r\n")
	}
	release := d.hold()
	defer release()
	blocker.send("ECHO x\r\n")
	<-h.entered
	writer.send("SET k v\r\n")
	reader.send("PING\r\n")
	h.release <- struct{}{}
	reader.want("+PONG\r\n")
	writer.requireNoReply("the writer")
	release()
	writer.want("+OK\r\n")
	blocker.want("$1\r\nx\r\n")
}

func TestIdleConnectionsHaveNoGoroutines(t *testing.T) {
	_, addr := start(t, Options{})
	before := runtime.NumGoroutine()
	for i := range 100 {
		p := dial(t, addr)
		p.do("PING", "+PONG\r\n")
		p.do(fmt.Sprint("BLPOP nothing 0.00", i%9+1), "*-1\r\n")
		p.do("GET x", "$-1\r\n")
	}
	until(t, func() bool { return runtime.NumGoroutine() < before+10 })
}

// TestCommandsInPieces checks commands that are split at every offset, with the rest sent either immediately or
// after the server has read the first part.
func TestCommandsInPieces(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	command := wireCommand("ECHO", strings.Repeat("x", 100))
	reply := "$100\r\n" + strings.Repeat("x", 100) + "\r\n"
	for at := range command {
		p.send(command[:at])
		if at%2 == 0 {
			dial(t, addr).do("PING", "+PONG\r\n")
		}
		p.send(command[at:] + command[:at])
		p.want(reply)
		p.send(command[at:])
		p.want(reply)
	}
}
