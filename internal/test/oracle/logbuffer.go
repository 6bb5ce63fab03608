package oracle

import (
	"log"
	"log/slog"
	"strings"
	"sync"
	"testing"
)

// LogBuffer collects log output, one line per record. It is safe for concurrent use.
type LogBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Logger returns a logger that writes to the buffer.
func (h *LogBuffer) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(h, nil)) }

// Write appends b to the buffer.
func (h *LogBuffer) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.Write(b)
}

// String returns the output logged so far.
func (h *LogBuffer) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.String()
}

// Count returns the number of occurrences of text in the logged output.
func (h *LogBuffer) Count(text string) int { return strings.Count(h.String(), text) }

// DefaultLog collects the output of slog.Default until t ends. t must not be parallel.
func DefaultLog(t testing.TB) *LogBuffer {
	logger := slog.Default()
	output := log.Writer()
	flags := log.Flags()
	t.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(output) // SetDefault redirects package log, but does not restore it
		log.SetFlags(flags)
	})
	h := new(LogBuffer)
	slog.SetDefault(h.Logger())
	return h
}
