package debug

import (
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/server"
)

const (
	pointInterval = time.Second
	maxPoints     = 600
)

// A point holds the events of one interval, and the memory at its end.
type point struct {
	end              time.Time
	length           time.Duration
	typed, resp      int64 // calls
	hits, misses     int64
	evicted, expired int64
	memory           int64
}

// history holds the last maxPoints points.
type history struct {
	mu     sync.Mutex
	points []point
}

func (h *history) add(p point) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.points) == maxPoints {
		h.points = slices.Delete(h.points, 0, 1)
	}
	h.points = append(h.points, p)
}

// all returns the points, oldest first.
func (h *history) all() []point {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.points)
}

// totals holds the store's counters at one time.
type totals struct {
	engine.Stats
	at    time.Time
	typed int64
	resp  map[string]int64 // by the server's run ID, because servers come and go
}

func (h *Handler) servers() []*server.Server { return server.Servers(bridge.Replication(h.store)) }

func (h *Handler) readTotals() totals {
	t := totals{Stats: h.eng.Stats(), at: time.Now(), typed: h.observer.Calls(), resp: map[string]int64{}}
	for _, s := range h.servers() {
		t.resp[s.RunID()] = s.Calls()
	}
	return t
}

// collect adds a point to the history every second, until the handler or the store is closed.
func (h *Handler) collect() {
	defer h.observer.Stop()
	ticker := time.NewTicker(pointInterval)
	defer ticker.Stop()
	last := h.readTotals()
	for {
		select {
		case <-h.closed:
			return
		case <-h.eng.Done():
			return
		case <-ticker.C:
		}
		now := h.readTotals()
		p := point{
			end: now.at, length: now.at.Sub(last.at), typed: now.typed - last.typed, memory: h.eng.Memory(),
			hits: increase(last.Hits, now.Hits), misses: increase(last.Misses, now.Misses),
			evicted: increase(last.Evicted, now.Evicted), expired: increase(last.Expired, now.Expired),
		}
		for id, calls := range now.resp {
			p.resp += increase(last.resp[id], calls)
		}
		if p.length > 0 {
			h.history.add(p)
			last = now
		}
	}
}

// increase returns the growth of a counter that CONFIG RESETSTAT may have reset.
func increase(before, after int64) int64 {
	if after < before {
		return after
	}
	return after - before
}
