// Command replica replicates one store to another over TCP. It implements replicate.Follower in about a hundred
// lines, for the case that both ends are programs that embed Reside.
//
//	go run ./examples/replica
//
// The follower listens, and the primary connects and streams its changes. Then the connection is closed, and the
// missed changes are sent over a new one. Finally the follower is promoted to primary.
//
// Link sends calls with encoding/gob, but any protocol would do. It does not authenticate its peer, so use it only
// on a trusted network.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer) error {
	primary := store.New(store.Options{})
	follower := store.New(store.Options{Follower: true})
	err := demo(ctx, out, primary, follower)
	return errors.Join(err, primary.Close(), follower.Close())
}

// demo replicates primary to follower twice, first by a full sync and then incrementally, and promotes follower.
func demo(ctx context.Context, out io.Writer, primary, follower *store.Store) error {
	visits := types.NewCounter(primary, "visits")
	for _, page := range []string{"a snapshot", "what was missed"} {
		if _, err := visits.Add(ctx, 1000); err != nil {
			return err
		}
		if err := syncOnce(ctx, primary, follower); err != nil {
			return err
		}
		n, _, err := types.NewCounter(follower, "visits").Get(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "the follower has %d visits, by %s\n", n, page)
	}
	if err := types.NewCounter(follower, "visits").Set(ctx, 0); !errors.Is(err, store.ErrReplica) {
		return fmt.Errorf("write to a follower did not fail with ErrReplica: %w", err)
	}
	if err := follower.Promote(ctx); err != nil {
		return err
	}
	n, err := types.NewCounter(follower, "visits").Incr(ctx)
	fmt.Fprintf(out, "promoted, it counts %d\n", n)
	return err
}

// syncOnce connects the stores, waits until follower has caught up with primary, and disconnects them.
func syncOnce(ctx context.Context, primary, follower *store.Store) error {
	ctx, cancel := context.WithCancel(ctx)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		cancel()
		return err
	}
	var ends sync.WaitGroup
	defer ends.Wait()
	defer cancel()
	ends.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			ends.Go(func() {
				_ = Serve(ctx, conn, follower.Follower())
				_ = conn.Close()
			})
		}
	})
	dial := func() (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) }
	ended := make(chan error, 1)
	ends.Go(func() { ended <- Stream(ctx, primary, dial) })
	for follower.Position() < primary.Position() {
		select {
		case err := <-ended:
			return errors.Join(err, listener.Close())
		case <-time.After(time.Millisecond):
		}
	}
	return listener.Close()
}
