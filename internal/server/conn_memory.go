package server

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// This file implements maxmemory-clients: when the buffers and state of all clients together exceed that limit, the
// clients that use the most memory are disconnected.

// minClientMemory is the lowest effective value of maxmemory-clients, as in Redis.
const minClientMemory = 128 << 10

// clientMemory estimates the memory of all clients while maxmemory-clients is set.
type clientMemory struct {
	total    atomic.Int64 // sum of the clients' counted fields; too high after output has drained
	evicting sync.Mutex
}

// connMemory is the memory of one client. Any goroutine may use it.
type connMemory struct {
	retained atomic.Int64 // bytes of the MULTI queue, watched keys, tracking prefixes and subscriptions
	counted  atomic.Int64 // the client's share of clientMemory.total
	exempt   atomic.Bool  // CLIENT NO-EVICT, a replica, or a cluster peer
}

func clientMemoryParam() param {
	return param{name: "maxmemory-clients", set: setClientMemory, get: func(d *draft) string {
		if n := d.settings.clientMemory; n < 0 {
			return strconv.FormatInt(-n, 10) + "%"
		}
		return strconv.FormatInt(d.settings.clientMemory, 10)
	}}
}

func setClientMemory(d *draft, v string) error {
	if n, ok := ParseMemory(v); ok {
		d.settings.clientMemory = n
		return nil
	}
	digits, isPercent := strings.CutSuffix(v, "%")
	n, err := strconv.ParseUint(digits, 10, 63)
	switch {
	case !isPercent || err != nil:
		return errors.New("argument must be a memory or percent value")
	case n > 100:
		return errors.New("percentage argument must be less or equal to 100")
	}
	d.settings.clientMemory = -int64(n)
	return nil
}

// clientMemoryLimit returns the limit on the memory of all clients in bytes, or 0 if there is none.
func (s *Server) clientMemoryLimit() int64 {
	limit := s.settings.Load().clientMemory
	if limit < 0 {
		limit = int64(min(float64(s.eng.Config().MaxMemory)*float64(-limit)/100, 1<<62))
	}
	if limit == 0 {
		return 0
	}
	return max(limit, minClientMemory)
}

// memory returns the bytes that the client's buffers and state use.
func (c *conn) memory() int64 { return c.space.Load() + c.use.retained.Load() + c.sock.Buffered() }

// updateRetained publishes the size of the client's state. Only the client's goroutine may call it.
func (c *conn) updateRetained() {
	n := c.queuedBytes + c.state.watched + c.state.prefixes
	if c.multi != nil {
		n += c.multi.overhead
	}
	if c.subs != nil {
		c.subsMu.Lock()
		n += c.state.subscriptions
		c.subsMu.Unlock()
	}
	storeIfChanged(&c.use.retained, int(n))
	if exempt := c.noEvict || c.replica != nil || c.trusted; c.use.exempt.Load() != exempt {
		c.use.exempt.Store(exempt)
	}
}

// recount updates the client's share of the total, and returns that share. A client that cannot be evicted, or has
// been disconnected, has none.
func (c *conn) recount() (n int64) {
	if !c.use.exempt.Load() && !c.killed.Load() {
		n = c.memory()
	}
	if old := c.use.counted.Swap(n); old != n {
		c.srv.clientMemory.total.Add(n - old)
	}
	return n
}

// enforceClientMemory is called, from any goroutine, after the client's memory may have grown.
func (c *conn) enforceClientMemory() {
	s := c.srv
	if limit := s.clientMemoryLimit(); limit > 0 {
		c.recount()
		if s.clientMemory.total.Load() > limit {
			s.evictClients(limit)
		}
	}
}

// evictClients disconnects the largest clients until the others use at most limit bytes.
func (s *Server) evictClients(limit int64) {
	s.clientMemory.evicting.Lock()
	defer s.clientMemory.evicting.Unlock()
	type sized struct {
		conn *conn
		size int64
	}
	var all []sized
	var total int64
	for _, c := range s.clients() {
		n := c.recount()
		all = append(all, sized{c, n})
		total += n
	}
	if total <= limit {
		return
	}
	slices.SortFunc(all, func(a, b sized) int { return cmp.Compare(b.size, a.size) })
	for total > limit {
		c := all[0].conn
		s.stats.evictedClients.Add(1)
		s.eng.Log().Emit("client eviction", slog.LevelWarn, "client disconnected: clients exceed maxmemory-clients",
			"client", c.id, "addr", c.addr(), "bytes", all[0].size)
		c.disconnect()
		c.recount()
		total -= all[0].size
		all = all[1:]
	}
}
