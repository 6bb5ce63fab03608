package lock_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types/lock"
)

// The work stops when the program shuts down, and also if the lock is lost.
func Example() {
	ctx, shutDown := signal.NotifyContext(context.Background(), os.Interrupt)
	defer shutDown()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	err := lock.New(s, "lock:report", lock.Options{}).Do(ctx, func(ctx context.Context, _ int64) error {
		for page := 1; ctx.Err() == nil; page++ {
			if fmt.Println("page", page); page == 2 {
				shutDown() // as if the user had pressed Ctrl-C
			}
		}
		return ctx.Err()
	})
	fmt.Println(err)
	// Output:
	// page 1
	// page 2
	// context canceled
}

func ExampleLock_Try() {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	report := lock.New(s, "lock:report", lock.Options{})
	lease, err := report.Wait(ctx)
	if err != nil {
		panic(err)
	}
	_, ok, err := report.Try(ctx)
	fmt.Println("acquired twice:", ok, err)
	fmt.Println("release:", lease.Release(ctx))
	// Output:
	// acquired twice: false <nil>
	// release: <nil>
}

// A test can make a lease fail by deleting its key and advancing the clock to the next renewal.
func ExampleLease_Context() {
	ctx, clock := context.Background(), redistest.NewClock(time.Time{})
	s := store.New(store.Options{Clock: clock})
	defer func() { _ = s.Close() }()

	lease, err := lock.New(s, "leader", lock.Options{TTL: 30 * time.Second}).Wait(ctx)
	if err != nil {
		panic(err)
	}
	clock.Advance(time.Hour)
	fmt.Println("after an hour:", lease.Context().Err())

	if _, err := s.Delete(ctx, "leader"); err != nil {
		panic(err)
	}
	clock.Advance(10 * time.Second)
	fmt.Println("lost:", errors.Is(context.Cause(lease.Context()), lock.ErrLost))
	// Output:
	// after an hour: <nil>
	// lost: true
}
