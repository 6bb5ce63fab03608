// Command livecopy replicates a leaderboard from a Redis server, reads it through a typed handle, and compares the
// latency of a local read with that of a round trip. It does not write to the server.
//
//	redis-cli ZADD leaderboard 310 ada 290 bob 450 cy
//	go run ./examples/livecopy -addr localhost:6379
//
// Like redis-cli, it reads the password from REDISCLI_AUTH.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// key is the name of the sorted set. It has no wildcards, so as a pattern it selects only that key.
const key = "leaderboard"

func main() {
	addr := flag.String("addr", "localhost:6379", "`host:port` of the server")
	flag.Parse()
	if err := run(context.Background(), *addr, os.Getenv("REDISCLI_AUTH"), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "livecopy:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, addr, password string, out io.Writer) error {
	s := store.New(store.Options{Follower: true})
	defer func() { _ = s.Close() }() // also stops replication
	o := psync.Options{Address: addr, Password: password, Patterns: []string{key}}
	if err := follow(ctx, s, o, out); err != nil {
		return err
	}
	board := types.NewZSet[string](s, key)
	best, err := board.Range(ctx, types.ByRank(0, 9).Reverse())
	if err != nil {
		return err
	}
	if len(best) == 0 {
		return fmt.Errorf("the server has no sorted set %q", key)
	}
	for i, m := range best {
		fmt.Fprintf(out, "%2d. %-20s %g\n", i+1, m.Member, m.Score)
	}
	client := redis.NewClient(&redis.Options{Addr: addr, Password: password})
	defer func() { _ = client.Close() }()
	if err := measure(out, "the copy", func() error {
		_, _, err := board.Score(ctx, best[0].Member)
		return err
	}); err != nil {
		return err
	}
	return measure(out, "the server", func() error { return client.ZScore(ctx, key, best[0].Member).Err() })
}

// follow starts replication and returns after the initial sync or the first error. A real service would keep
// waiting, because psync.Follow retries.
func follow(ctx context.Context, s *store.Store, o psync.Options, out io.Writer) error {
	first := make(chan error, 1)
	var once sync.Once
	report := func(err error) { once.Do(func() { first <- err }) }
	o.Changed = func(st psync.Status) {
		if st.Phase != psync.Loading {
			report(st.Err)
		}
	}
	fmt.Fprintln(out, "Waiting for the content of", o.Address)
	go func() { report(psync.Follow(ctx, s, o)) }()
	return <-first
}

func measure(out io.Writer, from string, read func() error) error {
	const reads = 1000
	began := time.Now()
	for range reads {
		if err := read(); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "A score from %s: %v\n", from, time.Since(began)/reads)
	return nil
}
