package handles

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

var errRollBack = errors.New("roll back")

func errorOf2[T, U any](_ T, _ U, err error) error { return err }

func newStore(t *testing.T) *store.Store { return openStore(t, store.Options{Seed: 1}) }

func openStore(t *testing.T, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// clock is a manually advanced clock. Its timers never fire, so keys expire only on access.
type clock struct{ elapsed atomic.Int64 }

func (c *clock) Now() time.Time { return time.Unix(1_700_000_000, c.elapsed.Load()) }

func (c *clock) AfterFunc(time.Duration, func()) store.Timer { return noTimer{} }

func (c *clock) advance(d time.Duration) { c.elapsed.Add(int64(d)) }

type noTimer struct{}

func (noTimer) Stop() bool { return true }
