package command

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/residedb/reside/internal/engine/runner"
)

const (
	conflictTimeout = 30 * time.Second // as for a transaction on a server
	firstPause      = 20 * time.Microsecond
	maxPause        = 20 * time.Millisecond
)

// A Backoff paces the attempts of an optimistic operation. The zero value is ready to use.
type Backoff struct {
	conflicts int
	since     time.Time
}

// Wait is called after each conflict. It fails if ctx is done, or if the conflicts have lasted too long.
func (b *Backoff) Wait(ctx context.Context) error {
	b.conflicts++
	if b.conflicts == 1 {
		b.since = time.Now()
	}
	if time.Since(b.since) > conflictTimeout {
		return fmt.Errorf("abandoned after %d conflicts with other writers: %w", b.conflicts, runner.ErrChanged)
	}

	// A failed attempt returns the current data, which a pause would outdate. So every other attempt follows at once.
	if b.conflicts%2 == 1 {
		return ctx.Err()
	}
	limit := min(firstPause<<min(b.conflicts/2, 10), maxPause)
	timer := time.NewTimer(limit/2 + rand.N(limit/2))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
