// Package standin is what the module github.com/residedb/reside/store/miniredis is made of. Tests
// import that module, not this package.
//
// Behind a replace directive the module's packages have miniredis's import paths, from where they can
// reach neither Reside's internal packages nor one another. So what they share is here.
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

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/server"
)

// Databases is how many databases a Backend has.
const Databases = 256

// Backend has what outlives the servers of a fake: keys, scripts, users and time. It has no goroutine
// and no timer, so it is never closed. Its methods may be called from many goroutines.
type Backend struct {
	eng   *engine.Engine
	clock *clock
	gate  sync.Locker
	local server.Local // guarded by gate

	mu          sync.Mutex
	redis       *server.Server
	users       map[string]string // replaced, never changed
	subscribers []*Subscriber     // the same
}

// NewBackend makes an empty one. No command and no direct call begins while somebody holds gate.
func NewBackend(gate sync.Locker) *Backend {
	c := &clock{now: engine.SystemClock{}.Now().Truncate(time.Millisecond)}
	// With one stripe no script begins again, which would call a test's commands twice.
	e := engine.New(engine.Options{Stripes: 1, Databases: Databases, Clock: c, ExactExpiry: true})
	return &Backend{eng: e, clock: c, gate: gate}
}

// core is Reside's server, a new one after SHUTDOWN.
func (b *Backend) core() *server.Server {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.redis == nil || b.redis.Closing() {
		b.redis = server.New(b.eng, nil, server.Options{})
	}
	return b.redis
}

// Do runs a command, and returns its reply as ParseReply does.
type Do func(words ...string) (any, error)

// Direct calls f, whose commands are one transaction that no hook sees and that needs no password.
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

// admit comes before a client's command.
func (b *Backend) admit() {
	b.gate.Lock()
	defer b.gate.Unlock()
	if b.clock.following() {
		b.eng.ExpireDue()
	}
}

// SetUser gives a user a password; an empty one removes the user.
func (b *Backend) SetUser(name, password string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	users := map[string]string{}
	maps.Copy(users, b.users)
	if users[name] = password; password == "" {
		delete(users, name)
	}
	b.users = users
}

// Seed begins the random picks anew.
func (b *Backend) Seed(seed uint64) {
	_, _ = runner.Run(context.Background(), b.eng, runner.AllKeys, nil, func(tx *engine.Tx) error { // the engine is never closed
		tx.Reseed(seed)
		return nil
	})
}

// FastForward shortens all times to live, and deletes what has none left.
func (b *Backend) FastForward(d time.Duration) {
	b.clock.change(func(c *clock) { c.now = c.now.Add(d) })
	b.eng.ExpireDue()
}

// SetTime stops the time of day at t; with the zero time it is the system's.
func (b *Backend) SetTime(t time.Time) {
	b.clock.change(func(c *clock) { c.fixed = t })
}

// FollowTime says whether times to live run out as the time of day goes on.
func (b *Backend) FollowTime(on bool) {
	b.clock.change(func(c *clock) { c.follows, c.seen = on, c.wall() })
}
