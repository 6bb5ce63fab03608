package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// lockName is the name of the lock file that reserves a directory for one store.
const lockName = "LOCK"

// lockInterval is the time between attempts to lock a directory.
const lockInterval = 25 * time.Millisecond

// lockDir locks the directory fs, and waits up to timeout for another store to unlock it. It polls, because a blocking
// system call could not be canceled.
func lockDir(ctx context.Context, fs vfs.FS, timeout time.Duration) (io.Closer, error) {
	began := time.Now()
	for {
		lock, err := fs.Lock(lockName)
		if !errors.Is(err, vfs.ErrLocked) {
			return lock, err
		}
		left := timeout - time.Since(began)
		if left <= 0 {
			return nil, persist.ErrLocked
		}
		select {
		case <-time.After(min(left, lockInterval)):
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", ctx.Err(), persist.ErrLocked)
		}
	}
}
