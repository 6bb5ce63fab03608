// Package standin implements the module github.com/residedb/reside/store/miniredis. Tests should import that
// module, not this package.
//
// With a replace directive, the module's packages have miniredis's import paths, so they can import neither
// Reside's internal packages nor each other. The code that they share is therefore here.
//
//	client ▸ Server ▸ Hook ▸ a registered Cmd, or else ▸ Reside's server ▸ keys ◂ Backend.Direct
package standin

import (
	"bufio"
	"bytes"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/server"
)

// Databases is the number of databases in a Backend.
const Databases = 256

// A Backend holds the state of a fake that survives server restarts: keys, scripts, users and the clock. It has no
// goroutines and does not need to be closed. It is safe for concurrent use.
type Backend struct {
	eng     *engine.Engine
	handles handles.Registry // shared by the successive servers of eng
	clock   *clock
	gate    sync.Locker
	local   server.Local // guarded by gate

	mu          sync.Mutex
	redis       *server.Server
	users       map[string]string // copy-on-write
	subscribers []*Subscriber     // copy-on-write
}

// NewBackend returns an empty Backend. The lock gate lets the caller pause the Backend: while it is held, no client
// command and no call of [Backend.Direct] can start.
func NewBackend(gate sync.Locker) *Backend {
	c := &clock{now: clocks.System{}.Now().Truncate(time.Millisecond)}
	// With a single stripe a script never restarts, which would call a test's handlers twice.
	e := engine.New(engine.Options{Stripes: 1, Databases: Databases, Clock: c, ExactExpiry: true})
	return &Backend{eng: e, clock: c, gate: gate}
}

// core returns the Reside server that runs built-in commands. It creates the server on first use and after
// SHUTDOWN.
func (b *Backend) core() *server.Server {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.redis == nil || b.redis.Closing() {
		b.redis = server.New(b.eng, nil, server.Options{Unprotected: true, Handles: &b.handles})
		b.redis.Fake(false)
		for name, password := range b.users {
			b.redis.SetHostUser(name, password)
		}
	}
	return b.redis
}

// A Do function runs a command and returns its reply, decoded as by ParseReply.
type Do func(words ...string) (any, error)

// Direct calls f with a function that runs commands. The commands form one transaction and bypass hooks and
// authentication.
func (b *Backend) Direct(f func(Do)) error {
	b.gate.Lock()
	defer b.gate.Unlock()
	b.eng.ExpireDue()
	return b.local.Atomically(b.core(), 2, func(do server.Do) {
		f(func(words ...string) (any, error) {
			return ParseReply(bufio.NewReaderSize(bytes.NewReader(do(words...)), 64))
		})
	})
}

// admit prepares for running a client's command, and must be called before each one. It waits while the Backend is
// paused, that is, while b.gate is locked. If FollowTime is on, it then deletes the keys that have expired.
func (b *Backend) admit() {
	b.gate.Lock()
	defer b.gate.Unlock()
	b.expireIfFollowing()
}

func (b *Backend) expireIfFollowing() {
	if b.clock.following() {
		b.eng.ExpireDue()
	}
}

// SetUser sets the password of the named user. An empty password removes the user.
func (b *Backend) SetUser(name, password string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	users := map[string]string{}
	maps.Copy(users, b.users)
	users[name] = password
	if password == "" {
		delete(users, name)
	}
	b.users = users
	if b.redis != nil {
		b.redis.SetHostUser(name, password)
	}
}

// Seed reseeds the generator used by commands that choose at random.
func (b *Backend) Seed(seed uint64) {
	_, _ = runner.Run(context.Background(), b.eng, runner.AllKeys|runner.ReadOnly, nil, func(tx *engine.Tx) error { // the engine is never closed
		tx.Reseed(seed)
		return nil
	})
}

// FastForward reduces all TTLs by d and deletes the keys and fields that expire.
func (b *Backend) FastForward(d time.Duration) {
	b.clock.change(func(c *clock) { c.now = c.now.Add(d) })
	b.eng.ExpireDue()
}

// SetTime freezes the wall clock at t. The zero time restores the system clock.
func (b *Backend) SetTime(t time.Time) {
	b.clock.change(func(c *clock) { c.fixed = t })
	b.expireIfFollowing()
}

// FollowTime sets whether TTLs decrease as the wall clock advances.
func (b *Backend) FollowTime(on bool) {
	b.clock.change(func(c *clock) {
		c.catchUp()
		c.follows = on
		c.seen = c.wall()
	})
	b.eng.ExpireDue()
}
