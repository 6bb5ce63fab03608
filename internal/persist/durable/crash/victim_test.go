package crash

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Environment variables that configure a victim, a child process that a test kills.
const (
	victimDir    = "CRASH_TEST_DIR"
	victimPolicy = "CRASH_TEST_POLICY"
	victimSeed   = "CRASH_TEST_SEED"
	victimWork   = "CRASH_TEST_WORK" // see runVictim
)

const (
	writersOfAVictim = 8
	listOfAVictim    = 10
	accounts         = 10
)

func account(i int) string { return fmt.Sprint("account", i) }

func writerText(s store.DB, w int) types.String[int] {
	return types.NewString[int](s, fmt.Sprint("text", w))
}

func writerHash(s store.DB, w int) types.Hash[string, int] {
	return types.NewHash[string, int](s, fmt.Sprint("hash", w))
}

func writerList(s store.DB, w int) types.List[int] {
	return types.NewList[int](s, fmt.Sprint("list", w))
}

func pair(field string, n int) types.Pair[string, int] {
	return types.Pair[string, int]{Key: field, Value: n}
}

// runVictim is the main function of a victim process. Depending on victimWork, it writes or serves clients until it
// is killed, or writes and returns without closing the store.
func runVictim() error {
	policy, err := strconv.Atoi(os.Getenv(victimPolicy))
	if err != nil {
		return err
	}
	s, err := store.Open(os.Getenv(victimDir), store.Options{Durability: store.Durability{
		Sync: store.Sync(policy), GrowthBytes: 50_000,
	}})
	if err != nil {
		return err
	}
	switch os.Getenv(victimWork) {
	case "serve":
		return serveForever(s)
	case "return":
		return useAndReturn(s)
	}
	return writeAll(s)
}

// writeAll runs several writers that print each acknowledged transaction, and a goroutine that saves snapshots and
// trims the log.
func writeAll(s *store.Store) error {
	seed, err := strconv.ParseUint(os.Getenv(victimSeed), 10, 64)
	if err != nil {
		return err
	}
	failed := make(chan error)
	for w := range writersOfAVictim {
		go func() { failed <- writeForever(s, w, rand.New(rand.NewPCG(seed, uint64(w)))) }()
	}
	go func() { failed <- saveForever(s, rand.New(rand.NewPCG(seed, 100))) }()
	return <-failed
}

func writeForever(s *store.Store, w int, rng *rand.Rand) error {
	ctx := context.Background()
	n, _, err := writerText(s, w).Get(ctx)
	for err == nil {
		n++
		if err = writeOnce(ctx, s, w, n, rng); err == nil {
			_, err = fmt.Printf("%d %d\n", w, n) // a single system call
		}
	}
	return err
}

// writeOnce runs one transaction on several keys, some of which are shared by all writers.
func writeOnce(ctx context.Context, s *store.Store, w, n int, rng *rand.Rand) error {
	from, to, amount := account(rng.IntN(accounts)), account(rng.IntN(accounts)), rng.Int64N(100)
	return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		_, err := types.NewCounter(tx, from).Add(ctx, -amount)
		if err == nil {
			err = writerText(tx, w).Set(ctx, n)
		}
		if err == nil {
			_, err = writerHash(tx, w).SetMany(ctx, pair("n", n), pair("m", -n))
		}
		if err == nil {
			_, err = writerList(tx, w).PushBack(ctx, n)
		}
		if err == nil {
			err = writerList(tx, w).Trim(ctx, -listOfAVictim, -1)
		}
		if err == nil {
			_, err = types.NewCounter(tx, to).Add(ctx, amount)
		}
		return err
	})
}

func saveForever(s *store.Store, rng *rand.Rand) error {
	for {
		err := s.Save(context.Background())
		if err != nil && !errors.Is(err, store.ErrSaving) {
			return err
		}
		<-time.After(time.Duration(rng.IntN(30)) * time.Millisecond)
	}
}
