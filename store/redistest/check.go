package redistest

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"time"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/bridge"
)

// labelKey is the runtime/pprof label that identifies a fake's goroutines. Goroutines that they start inherit it.
const labelKey = "redistest"

// label returns a goroutine label value that is unique to s.
func (s *Server) label() string { return fmt.Sprintf("%s %p", s.t.Name(), s) }

// runLabeled calls f with the fake's pprof label set, and waits for it to return. Goroutines that f starts inherit
// the label, which lets the leak check find them. f runs in a new goroutine, so that the caller's own labels are
// not changed.
func (s *Server) runLabeled(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(labelKey, s.label())))
		f()
	}()
	<-done
}

// waitTimeout is how long the fake waits for goroutines and blocked callers to finish, and for a Load script to
// run.
const waitTimeout = 5 * time.Second

// check fails the test if the closed fake has leaked goroutines or blocked callers, or if its memory accounting is
// wrong.
func (s *Server) check() {
	s.t.Helper()
	if counted, accounted := bridge.Engine(s.store).Recount(); counted != accounted {
		s.t.Errorf("redistest: memory accounting mismatch: the keys use %d bytes, but the store counts %d", counted, accounted)
	}
	if !eventually(func() bool { return s.store.Stats().Waiting == 0 }) {
		s.t.Errorf("redistest: %d callers are still blocked on a key after Close", s.store.Stats().Waiting)
	}
	if !eventually(s.isIdle) {
		s.t.Errorf("redistest: goroutines still running after Close:\n%s", s.goroutines())
	}
}

// isIdle reports whether all goroutines of the closed fake have ended.
//
// A profile takes time for each goroutine of the process, so it is taken only if there may be a leak. Closing has
// waited for the connections and the event loops, and other goroutines run as tasks of the engine. A task may also
// belong to a caller of the store, which the profile tells apart. The invariants tag checks these assumptions.
func (s *Server) isIdle() bool {
	if bridge.Engine(s.store).Stats().Tasks == 0 && !invariants.Enabled {
		return true
	}
	return s.goroutines() == ""
}

// eventually polls cond and reports whether it became true within waitTimeout.
func eventually(cond func() bool) bool {
	end := time.Now().Add(waitTimeout)
	for !cond() {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(time.Millisecond)
	}
	return true
}

// goroutines returns the stack traces of the fake's running goroutines, or "" if there are none.
func (s *Server) goroutines() string {
	var all, own bytes.Buffer
	_ = pprof.Lookup("goroutine").WriteTo(&all, 1)
	mark := fmt.Appendf(nil, "%q:%q", labelKey, s.label())
	for group := range bytes.SplitSeq(all.Bytes(), []byte("\n\n")) {
		if bytes.Contains(group, mark) {
			own.Write(append(group, '\n'))
		}
	}
	return own.String()
}
