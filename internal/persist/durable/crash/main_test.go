// Package crash tests the guarantees of durable.Manager end to end. It runs an engine with its journal, snapshots
// and log on a disk that loses power, fails, fills up and has bits flipped.
//
// # The model
//
// A change is a transaction that is determined by a number and by the current contents of the store. Every
// committed change is recorded with its position. Replaying the changes in order on an in-memory engine yields the
// expected digest at each position:
//
//	writers      change ─▸ engine ─▸ journal ─▸ log ─▸ disk
//	                │                                   │ power cut
//	history      position 1, 2, 3 ...                   ▾
//	                │                               recovered: position p, digest d
//	one engine   digests 1, 2, 3 ... ◂────────────── d must be digest p
//
// A matching digest shows that no transaction was recovered partially, twice or out of order. The writes
// acknowledged before the crash determine the allowed values of p.
//
// # Reproducing a failure
//
// Randomized tests run one subtest per seed:
//
//	go test ./internal/persist/durable/crash -run 'TestName/seed=7'
//
// With concurrent writers, the seed determines their operations but not their interleaving. The long version takes
// about ten minutes:
//
//	go test ./internal/persist/durable/crash -long -timeout 1h
package crash

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
)

var long = flag.Bool("long", false, "run the tests with random numbers with 50 times as many seeds")

func TestMain(m *testing.M) {
	if os.Getenv(victimDir) != "" {
		if err := runVictim(); err != nil {
			fmt.Fprintln(os.Stderr, "the child process exited before it was killed:", err)
			os.Exit(2) // see testenv.Killed
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// seeds runs test once per random seed, each time in its own synctest bubble.
func seeds(t *testing.T, n int, test func(t *testing.T, rng *rand.Rand)) {
	if *long {
		n *= 50
	}
	for seed := range uint64(testenv.Long(n, testenv.Short((n+1)/2, (n+3)/4))) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// sleep advances virtual time, which passes only while all goroutines are blocked.
func sleep(d time.Duration) { time.Sleep(d) }
