package redistest

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"time"

	"github.com/residedb/reside/internal/bridge"
)

// labelKey is the runtime/pprof label that identifies a fake's goroutines. Goroutines that they start inherit it.
const labelKey = "redistest"

// labelOf returns a goroutine label value that is unique to s.
func labelOf(s *Server) string { return fmt.Sprintf("%s %p", s.t.Name(), s) }

// runLabeled calls f with the fake's pprof label set, and waits for it to return. Goroutines that f starts inherit
// the label, which lets the leak check find them. f runs in a new goroutine, so that the caller's own labels are
// not changed.
func (s *Server) runLabeled(f func()) {
	s.started.Store(true)
	done := make(chan struct{})
	go func() {
		defer close(done)
		pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(labelKey, s.label)))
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
	if s.started.Load() && !eventually(func() bool { return s.goroutines() == "" }) {
		s.t.Errorf("redistest: goroutines still running after Close:\n%s", s.goroutines())
	}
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
	mark := fmt.Appendf(nil, "%q:%q", labelKey, s.label)
	for group := range bytes.SplitSeq(all.Bytes(), []byte("\n\n")) {
		if bytes.Contains(group, mark) {
			own.Write(append(group, '\n'))
		}
	}
	return own.String()
}
