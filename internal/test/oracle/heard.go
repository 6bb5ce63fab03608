package oracle

import (
	"log/slog"
	"strings"
	"sync"
)

// LogBuffer is what a logger was told, a line a record.
type LogBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Logger is one that tells it.
func (h *LogBuffer) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(h, nil)) }

// Write takes a line.
func (h *LogBuffer) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.Write(b)
}

// String is all lines.
func (h *LogBuffer) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.String()
}

// Count is how often a text stands in them.
func (h *LogBuffer) Count(text string) int { return strings.Count(h.String(), text) }
