package node

import (
	"log/slog"
	"strings"
	"sync"
	"testing/synctest"

	"github.com/residedb/reside/internal/base/asynclog"
)

// warnings holds the warnings and errors that the nodes of a simulation have logged.
type warnings struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *warnings) String() string {
	synctest.Wait() // logs are written in the background
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

// recordWarnings gives a log to the nodes that start from now on.
func (s *sim) recordWarnings() { s.warnings = new(warnings) }

func (s *sim) newLog() *asynclog.Log {
	if s.warnings == nil {
		return nil
	}
	return asynclog.New(slog.New(slog.NewTextHandler(s.warnings, &slog.HandlerOptions{Level: slog.LevelWarn})), -1)
}
