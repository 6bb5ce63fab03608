package types_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/store"
)

// Each new type argument of a handle adds a quarter of a second to the compilation of these tests, and one of a cache
// more than twice that. Reuse the existing types, or use putValue and getValue. Test a matrix of types in package
// marshal, which uses reflection.

// TestMain fails the run if a test leaks a goroutine.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errNo = errors.New("no")

func newStore(t testing.TB) *store.Store { return openStore(t, store.Options{Seed: 1}) }

func openStore(t testing.TB, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// clock is a manually advanced clock. Its timers never fire, so keys expire only on access.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func newClock() *clock { return &clock{now: time.Unix(1_700_000_000, 0)} }

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) AfterFunc(time.Duration, func()) store.Timer { return noTimer{} }

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

type noTimer struct{}

func (noTimer) Stop() bool { return true }

// reentrantCodec is a string codec that calls the store, and so would deadlock if it ran under a lock.
type reentrantCodec struct {
	s     *store.Store
	key   string
	asked *int // number of calls
}

func (a reentrantCodec) ask() {
	if _, err := a.s.Exists(context.Background(), a.key); err != nil {
		panic(err)
	}
	*a.asked++
}

func (a reentrantCodec) Append(dst []byte, v string) ([]byte, error) {
	a.ask()
	return append(append(dst, '<'), v...), nil
}

func (a reentrantCodec) Decode(b []byte) (string, error) {
	a.ask()
	if len(b) == 0 || b[0] != '<' {
		return "", errNo
	}
	return string(b[1:]), nil
}

// requireMaxAllocs checks that call makes at most limit allocations. It does nothing in race and invariants
// builds, which allocate more.
func requireMaxAllocs(t *testing.T, limit float64, call func()) {
	t.Helper()
	if !raceEnabled && !invariants.Enabled {
		require.LessOrEqual(t, testing.AllocsPerRun(100, call), limit)
	}
}
