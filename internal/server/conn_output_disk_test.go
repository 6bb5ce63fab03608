package server

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
)

// faultyDisk is an in-memory backend for a log and snapshots whose calls can be made to block or fail.
type faultyDisk struct {
	persist.MemoryLog
	snaps persist.MemorySnapshots

	mu      sync.Mutex
	held    chan struct{} // if not nil, Append and Sync block until it is closed
	entered chan string   // receives the name of each call that blocks
	err     error         // returned by every call
}

func newFaultyDisk() *faultyDisk { return &faultyDisk{entered: make(chan string, 16)} }

// hold blocks Append and Sync until release is called.
func (d *faultyDisk) hold() (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	held := make(chan struct{})
	d.held = held
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.held = nil
		close(held)
	})
}

// fail makes every call return err. A nil err repairs the disk.
func (d *faultyDisk) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

// touch blocks while the disk is held, and then returns the injected error.
func (d *faultyDisk) touch(call string) error {
	d.mu.Lock()
	held := d.held
	d.mu.Unlock()
	if held != nil {
		d.entered <- call
		<-held
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

func (d *faultyDisk) Append(records []persist.Record) error {
	if err := d.touch("append"); err != nil {
		return err
	}
	return d.MemoryLog.Append(records)
}

func (d *faultyDisk) Sync() error {
	if err := d.touch("sync"); err != nil {
		return err
	}
	return d.MemoryLog.Sync()
}

// faultySnapshots is the snapshot backend of a faultyDisk. Create returns the disk's injected error.
type faultySnapshots struct{ *faultyDisk }

func (s faultySnapshots) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	s.mu.Lock()
	err := s.err
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return s.snaps.Create(ctx, about)
}

func (s faultySnapshots) Open(ctx context.Context) (persist.SnapshotReader, error) {
	return s.snaps.Open(ctx)
}

// options returns options that persist a store on d with the sync policy p.
func (d *faultyDisk) options(p durable.Policy) durable.Options {
	return durable.Options{Snapshots: faultySnapshots{d}, Log: d, Policy: p}
}

// nopCloseLog is a log whose Close does nothing, so that its owner can continue to use it.
type nopCloseLog struct{ persist.Log }

func (nopCloseLog) Close() error { return nil }

// reopened returns a new engine that is loaded from d.
func (d *faultyDisk) reopened(t testing.TB) *engine.Engine {
	t.Helper()
	e := engine.New(engine.Options{})
	k, err := durable.Open(t.Context(), e, durable.Options{Snapshots: &d.snaps, Log: nopCloseLog{&d.MemoryLog}, LogOff: true})
	require.NoError(t, err)
	t.Cleanup(func() {
		e.Close()
		require.NoError(t, k.Close())
	})
	return e
}

// opaqueListener hides the concrete type of its connections, so that no event loop can adopt them.
type opaqueListener struct{ net.Listener }

func (l opaqueListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return struct{ net.Conn }{nc}, nil
}

// eachPath runs test twice on a faultyDisk: with connections served by an event loop, where the platform has one,
// and with a goroutine per connection. room is the value of MaxBuffered.
func eachPath(t *testing.T, p durable.Policy, room int, test func(t *testing.T, s *Server, addr string, d *faultyDisk)) {
	for _, name := range []string{"loop", "goroutine"} {
		t.Run(name, func(t *testing.T) {
			d := newFaultyDisk()
			o := d.options(p)
			o.MaxBuffered = room
			s, addr := startDurable(t, o)
			if name == "goroutine" { // use a second listener
				l, err := net.Listen("tcp", "127.0.0.1:0")
				require.NoError(t, err)
				addr = l.Addr().String()
				served := make(chan error, 1)
				go func() { served <- s.Serve(opaqueListener{l}) }()
				t.Cleanup(func() {
					_ = l.Close()
					require.Error(t, <-served)
				})
			}
			test(t, s, addr, d)
		})
	}
}
