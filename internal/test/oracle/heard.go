package oracle

import (
	"log/slog"
	"strings"
	"sync"
)

// Heard is what a logger was told, a line a record.
type Heard struct {
	mu   sync.Mutex
	text strings.Builder
}

// Logger is one that tells it.
func (h *Heard) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(h, nil)) }

// Write takes a line.
func (h *Heard) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.Write(b)
}

// String is all lines.
func (h *Heard) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.String()
}

// Count is how often a text stands in them.
func (h *Heard) Count(text string) int { return strings.Count(h.String(), text) }
