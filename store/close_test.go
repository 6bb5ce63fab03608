package store_test

import (
	"context"
	"errors"
	"flag"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var closes = flag.Int("closes", 100, "how often TestClosesUnderLoad closes its store")

// TestClosesUnderLoad repeatedly closes a store during concurrent writes. After reopening, exactly the acknowledged
// writes must be present.
func TestClosesUnderLoad(t *testing.T) {
	const writers = 4
	dir := t.TempDir()
	r := testenv.Rand(t, 0)
	var acked [writers]int64
	for round := range testenv.Short(*closes, *closes/3) {
		s, err := store.Open(dir, store.Options{Durability: store.Durability{Sync: store.SyncAlways}})
		require.NoError(t, err)
		for i, want := range acked {
			n, _, err := types.NewCounter(s, strconv.Itoa(i)).Get(t.Context())
			require.NoError(t, err)
			require.Equal(t, want, n, "writer %d", i)
		}
		if round%50 == 0 { // keep log replay from dominating the run time
			require.NoError(t, s.Save(t.Context()))
		}
		var all sync.WaitGroup
		for i := range writers {
			all.Go(func() { acked[i] = countUp(t, s, i, acked[i]) })
		}
		<-time.After(time.Duration(r.IntN(500)) * time.Microsecond)
		require.NoError(t, s.Close())
		all.Wait()
	}
}

// countUp increments counter i, whose value is n, until the store is closed, and returns the last acknowledged
// value. It uses transactions if i is odd.
func countUp(t *testing.T, s *store.Store, i int, n int64) int64 {
	for {
		var err error
		if i%2 == 0 {
			_, err = types.NewCounter(s, strconv.Itoa(i)).Incr(context.Background())
		} else {
			err = s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
				_, err := types.NewCounter(tx, strconv.Itoa(i)).Incr(ctx)
				return err
			})
		}
		if err != nil {
			if !errors.Is(err, store.ErrClosed) {
				t.Error(err)
			}
			return n
		}
		n++
	}
}
