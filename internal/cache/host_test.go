package cache

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/handles"
)

// newHost returns a host without a store, whose caches close when the test ends.
func newHost(t *testing.T) Host {
	return Host{
		Closed:       new(atomic.Bool),
		Clock:        clocks.NewMillis(clocks.System{}),
		Context:      t.Context(),
		Handles:      new(handles.Registry),
		Recovered:    func(_ string, value any) error { panic(value) },
		InTx:         func(context.Context) bool { return false },
		WithoutTx:    func(ctx context.Context) context.Context { return ctx },
		ErrClosed:    errors.New("closed"),
		ErrOversized: errors.New("oversized"),
	}
}
