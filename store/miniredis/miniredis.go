// Package miniredis implements the API of github.com/alicebob/miniredis/v2 on top of Reside. Clients get the same
// replies as from Redis, so an existing test needs no changes unless it relies on a reply in which miniredis differs
// from Redis.
//
//	m := miniredis.RunT(t)
//	client := redis.NewClient(&redis.Options{Addr: m.Addr()})
//	client.Set(ctx, "session", "ada", time.Minute)
//	m.CheckGet(t, "session", "ada")
//	m.FastForward(time.Minute) // the key expires
//
// Direct calls, such as Get, HSet and Push, bypass authentication, hooks and SetError, and also work while the fake
// is closed. Each is one transaction, which wakes blocked clients and is detected by WATCH.
package miniredis

// The packages and tests of this module must not import each other or Reside's internal packages, because a replace
// directive changes their import paths.

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/store/redistest/standin"
)

// Miniredis is a fake Redis server. It is safe for concurrent use.
type Miniredis struct {
	sync.Mutex // while held, no command or direct call starts

	Ctx       context.Context    // canceled by the first Close
	CtxCancel context.CancelFunc // cancels Ctx

	backend  *standin.Backend
	selected atomic.Int64

	mu      sync.Mutex
	open    []*standin.Server
	last    *standin.Server // the most recent server, possibly closed; nil before the first start
	addr    string          // the most recent listening address
	pending standin.Hook    // the hook for the next server
}

// Tester is the subset of testing.TB that RunT uses.
type Tester interface {
	Cleanup(func())                  // registers a function to call when the test ends
	Fatalf(string, ...any)           // fails the test and stops it
	Logf(format string, args ...any) // writes to the test's log
}

// NewMiniRedis returns an empty fake that is not started.
func NewMiniRedis() *Miniredis {
	m := new(Miniredis)
	m.backend = standin.NewBackend(&m.Mutex)
	m.Ctx, m.CtxCancel = context.WithCancel(context.Background())
	return m
}

// Run creates and starts a fake. The caller must close it.
func Run() (*Miniredis, error) {
	m := NewMiniRedis()
	return m, m.Start()
}

// RunTLS is like Run but serves TLS.
func RunTLS(cfg *tls.Config) (*Miniredis, error) {
	m := NewMiniRedis()
	return m, m.StartTLS(cfg)
}

// RunT creates and starts a fake that is closed when the test ends. It calls t.Fatalf if it cannot listen.
func RunT(t Tester) *Miniredis {
	m, err := Run()
	if err != nil {
		t.Fatalf("miniredis: %v", err)
	}
	t.Cleanup(m.Close)
	return m
}

// Start listens on the fake's previous address, or on a free port of 127.0.0.1 the first time.
func (m *Miniredis) Start() error { return m.StartAddr(m.Addr()) }

// Restart starts the fake again after Close. Keys, scripts and users are preserved; registered commands and the
// hook are not.
func (m *Miniredis) Restart() error { return m.Start() }

// StartTLS is like Start but serves TLS.
func (m *Miniredis) StartTLS(cfg *tls.Config) error { return m.StartAddrTLS(m.Addr(), cfg) }

// StartAddr listens on addr, given as "host:port". An address without a host listens on loopback.
func (m *Miniredis) StartAddr(addr string) error { return m.listening(standin.Listen(addr)) }

// StartAddrTLS is like StartAddr but serves TLS.
func (m *Miniredis) StartAddrTLS(addr string, cfg *tls.Config) error {
	return m.listening(standin.ListenTLS(addr, cfg))
}

func (m *Miniredis) listening(l net.Listener, err error) error {
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addr = l.Addr().String()
	m.serve(l)
	return nil
}

// serve starts a server that accepts connections from l, which may be nil. The caller must hold m.mu.
func (m *Miniredis) serve(l net.Listener) {
	m.last = standin.NewServer(m.backend, l, m.pending)
	m.pending = nil
	m.open = append(m.open, m.last)
}

// Dial returns an in-memory connection, as needed inside a testing/synctest bubble. If the fake is not running,
// Dial starts it without a port.
func (m *Miniredis) Dial() (net.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open == nil {
		m.serve(nil)
	}
	return standin.Dial(m.last), nil
}

// Close stops listening and disconnects all clients. The keys are preserved.
func (m *Miniredis) Close() {
	m.mu.Lock()
	open := m.open
	m.open = nil
	m.mu.Unlock()
	for _, s := range open {
		m.CtxCancel()
		s.Close()
	}
}

// Addr returns the "host:port" that the fake listens on or last listened on, or "" if it has never listened.
func (m *Miniredis) Addr() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addr
}

// Host returns the host part of Addr.
func (m *Miniredis) Host() string {
	host, _, _ := net.SplitHostPort(m.Addr())
	return host
}

// Port returns the port part of Addr.
func (m *Miniredis) Port() string {
	_, port, _ := net.SplitHostPort(m.Addr())
	return port
}
