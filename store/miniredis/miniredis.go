// Package miniredis has the API of github.com/alicebob/miniredis/v2 on top of Reside: tests keep their
// code, and their clients get Redis's replies.
//
//	m := miniredis.RunT(t)
//	client := redis.NewClient(&redis.Options{Addr: m.Addr()})
//	client.Set(ctx, "session", "ada", time.Minute)
//	m.CheckGet(t, "session", "ada")
//	m.FastForward(time.Minute) // it is gone
//
// Direct calls (Get, HSet, Push ...) go past passwords, hooks and SetError, and work while the fake is closed.
// Each is one transaction, which wakes blocked clients and which WATCH notices.
//
// No package of this module, and no test in it, imports another of them or an internal package of Reside:
// behind a replace directive they have other import paths.
package miniredis

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/store/redistest/standin"
)

// Miniredis is a fake. Its methods may be called from many goroutines.
type Miniredis struct {
	sync.Mutex // no command and no direct call begins while it is held

	Ctx       context.Context    // ends with the first Close
	CtxCancel context.CancelFunc // ends Ctx

	backend  *standin.Backend
	selected atomic.Int64

	mu      sync.Mutex
	open    []*standin.Server
	last    *standin.Server // closed or not; nil before the first
	addr    string          // of the last port
	pending standin.Hook    // for the next server
}

// Tester is what RunT needs of a test.
type Tester interface {
	Cleanup(func())                  // calls a function when the test ends
	Fatalf(string, ...any)           // fails the test and ends it
	Logf(format string, args ...any) // writes to the test's log
}

// NewMiniRedis makes an empty fake that is not started.
func NewMiniRedis() *Miniredis {
	m := new(Miniredis)
	m.backend = standin.NewBackend(&m.Mutex)
	m.Ctx, m.CtxCancel = context.WithCancel(context.Background())
	return m
}

// Run makes a fake and starts it. The caller closes it.
func Run() (*Miniredis, error) {
	m := NewMiniRedis()
	return m, m.Start()
}

// RunTLS is Run for clients that speak TLS.
func RunTLS(cfg *tls.Config) (*Miniredis, error) {
	m := NewMiniRedis()
	return m, m.StartTLS(cfg)
}

// RunT is Run for a test, which closes the fake at its end, and fails if there is no port.
func RunT(t Tester) *Miniredis {
	m, err := Run()
	if err != nil {
		t.Fatalf("miniredis: %v", err)
	}
	t.Cleanup(m.Close)
	return m
}

// Start listens where the fake did last, or else on a free port of 127.0.0.1.
func (m *Miniredis) Start() error { return m.StartAddr(m.Addr()) }

// Restart is Start after Close. Keys, scripts and users stay; registered commands and the hook do not.
func (m *Miniredis) Restart() error { return m.Start() }

// StartTLS is Start for clients that speak TLS.
func (m *Miniredis) StartTLS(cfg *tls.Config) error { return m.StartAddrTLS(m.Addr(), cfg) }

// StartAddr listens on "host:port". An address without a host is on loopback.
func (m *Miniredis) StartAddr(addr string) error { return m.listening(standin.Listen(addr)) }

// StartAddrTLS is StartAddr for clients that speak TLS.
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

// serve starts a server; mu is held.
func (m *Miniredis) serve(l net.Listener) {
	m.last, m.pending = standin.NewServer(m.backend, l, m.pending), nil
	m.open = append(m.open, m.last)
}

// Dial connects in memory, as a bubble of testing/synctest needs it. A fake that does not run is started without a port.
func (m *Miniredis) Dial() (net.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open == nil {
		m.serve(nil)
	}
	return standin.Dial(m.last), nil
}

// Close frees the port and cuts all clients off. The keys stay.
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

// Addr is the "host:port" where the fake listens or did last, "" if it never did.
func (m *Miniredis) Addr() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addr
}

// Host is the host of Addr.
func (m *Miniredis) Host() string {
	host, _, _ := net.SplitHostPort(m.Addr())
	return host
}

// Port is the port of Addr.
func (m *Miniredis) Port() string {
	_, port, _ := net.SplitHostPort(m.Addr())
	return port
}
