package server

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/repl"
)

// This file describes running servers to package store/debug.

// Servers returns the running servers of the store whose replication state is n, oldest first.
func Servers(n *repl.Node) (all []*Server) {
	for _, h := range n.Hosts() {
		if h, ok := h.(host); ok {
			all = append(all, h.srv)
		}
	}
	return all
}

// RunID returns the random string that identifies the server.
func (s *Server) RunID() string { return s.runID }

// Calls returns the number of commands that the server has run since it started or since CONFIG RESETSTAT.
func (s *Server) Calls() int64 {
	return s.stats.total(func(c *commandStats) *atomic.Int64 { return &c.calls })
}

// Summary holds a server's addresses and the counters of INFO.
type Summary struct {
	Addrs               []string // of the listeners, sorted
	Clients, MaxClients int
	Accepted, Rejected  int64     // connections
	Calls, Errors       int64     // commands and error replies
	Received, Sent      int64     // bytes
	LastFull            time.Time // when MaxClients last made the server reject a client
}

// Summary returns the server's current addresses and counters.
func (s *Server) Summary() Summary {
	s.mu.Lock()
	clients := len(s.conns)
	lastFull := s.lastFull
	listeners := slices.Collect(maps.Keys(s.listeners))
	s.mu.Unlock()
	sum := Summary{
		Clients: clients, MaxClients: s.MaxClients(), LastFull: lastFull,
		Accepted: s.stats.connections.Load(), Rejected: s.stats.rejected.Load(),
		Calls: s.Calls(), Errors: s.stats.errorReplies(),
		Received: s.stats.received.Load(), Sent: s.stats.sent.Load(),
	}
	for _, l := range listeners {
		sum.Addrs = append(sum.Addrs, addrString(l.Addr()))
	}
	slices.Sort(sum.Addrs)
	return sum
}

// ClientSummary holds the main fields of a client's line in CLIENT LIST.
type ClientSummary struct {
	ID            int64
	Addr          string
	Name, Library string // chosen by the client
	Class         string // "normal", "replica" or "pubsub"
	Blocked       bool
	DB            int
	Age, Idle     time.Duration
	Command       string // the name of the last command, or ""
	Memory        int64  // bytes of buffers and queued commands
}

// ClientSummaries describes up to limit clients, oldest first.
func (s *Server) ClientSummaries(limit int) []ClientSummary {
	s.mu.Lock()
	conns := slices.Collect(maps.Values(s.conns))
	s.mu.Unlock()
	slices.SortFunc(conns, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	all := make([]ClientSummary, min(limit, len(conns)))
	for i := range all {
		all[i] = conns[i].summary()
	}
	return all
}

func (c *conn) summary() ClientSummary {
	now := c.srv.eng.WallMillis()
	since := func(ms int64) time.Duration { return time.Duration(max(now-ms, 0)) * time.Millisecond }
	sum := ClientSummary{ID: c.id, Class: c.class(), Memory: c.space.Load() + c.sock.Buffered()}
	if n := c.cmd.Load(); n > 0 {
		sum.Command = c.srv.table.All()[n-1].Meta().Name
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sum.Addr = c.addr()
	sum.Name = c.name
	sum.Library = c.libName
	sum.Blocked = c.blocking.waits()
	sum.DB = c.db
	sum.Age = since(c.created)
	sum.Idle = since(c.seen.Load())
	sum.Memory += c.queuedBytes
	return sum
}
