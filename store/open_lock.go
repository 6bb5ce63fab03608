package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// lockName is the name of the lock file that reserves a directory for one store.
const lockName = "LOCK"

// lockInterval is the time between attempts to lock a directory.
const lockInterval = 25 * time.Millisecond

// lockFor locks the directory fs for a store with the options o.
func lockFor(ctx context.Context, fs vfs.FS, o *Options) (io.Closer, error) {
	locked := bridge.OptionsOf(o).Locked
	if locked == nil {
		return lockDir(ctx, fs, o.LockTimeout)
	}
	lock, err := lockDir(ctx, fs, 0)
	if err != nil {
		return nil, err
	}
	unlocking, err := locked()
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return observedLock{lock, unlocking}, nil
}

// An observedLock calls a function before it is released.
type observedLock struct {
	lock      io.Closer
	unlocking func()
}

func (l observedLock) Close() error {
	l.unlocking()
	return l.lock.Close()
}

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
