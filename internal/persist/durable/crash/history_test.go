package crash

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
)

// A history records all changes that a store has committed and acknowledged.
type history struct {
	mu      sync.Mutex
	changes map[int64]change // by position
	acks    []ack            // in chronological order
	floor   int64            // last position acknowledged as durable

	digests []string // digest at each position, computed on demand
	model   *engine.Engine
}

// ack is a write that returned without an error.
type ack struct {
	position int64
	at       time.Time
}

func newHistory() *history { return &history{changes: map[int64]change{}} }

func (h *history) record(position int64, c change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changes[position] = c
}

// acknowledge records that the write at position has returned. If it is durable, so are all earlier writes.
func (h *history) acknowledge(position int64, durable bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acks = append(h.acks, ack{position, time.Now()})
	if durable {
		h.floor = max(h.floor, position)
	}
}

// acknowledged returns the acknowledgments so far and the last position known to be durable.
func (h *history) acknowledged() (acks []ack, floor int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clip(h.acks), h.floor
}

func (h *history) last() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(len(h.changes))
}

// digest returns the expected digest at position. All changes up to position must have been recorded.
func (h *history) digest(t testing.TB, position int64) string {
	if h.model == nil {
		h.model = engine.New(engine.Options{Seed: 1})
		h.digests = []string{digestOf(t, h.model)}
	}
	for next := int64(len(h.digests)); next <= position; next++ {
		c, ok := h.changes[next]
		require.True(t, ok, "no change was recorded at position %d", next)
		apply(t, h.model, c)
		require.Equal(t, next, h.model.Position(), "each change must advance the position by one")
		h.digests = append(h.digests, digestOf(t, h.model))
	}
	return h.digests[position]
}

func apply(t testing.TB, e *engine.Engine, c change) {
	tx := e.Begin(engine.Plan{Keys: c.keys()})
	require.NoError(t, c.run(tx))
	tx.Commit()
}

func digestOf(t testing.TB, e *engine.Engine) string {
	d, err := e.Digest(t.Context())
	require.NoError(t, err)
	return d.String()
}

// truncate drops the changes after position, at which a store was recovered.
func (h *history) truncate(position int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for p := range h.changes {
		if p > position {
			delete(h.changes, p)
		}
	}
	h.acks, h.floor = nil, position
	if int64(len(h.digests)) > position+1 {
		h.close()
	}
}

// copy returns an independent copy of the history up to position.
func (h *history) copy(position int64) *history {
	c := newHistory()
	for p := range position {
		c.changes[p+1] = h.changes[p+1]
	}
	c.floor = position
	return c
}

// withFloor returns a read-only view of the history with a different floor.
func (h *history) withFloor(floor int64) *history {
	return &history{changes: h.changes, digests: h.digests, model: h.model, floor: floor}
}

func (h *history) close() {
	if h.model != nil {
		h.model.Close()
		h.model, h.digests = nil, nil
	}
}

// String summarizes the history for failure messages.
func (h *history) String() string {
	return fmt.Sprintf("%d changes, %d of them known to be durable", len(h.changes), h.floor)
}
