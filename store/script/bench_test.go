package script_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// shop sells items from a stock counter, either with a script or with an equivalent Update.
type shop struct {
	store *store.Store
	stock types.Counter
}

var sell = script.New[int64](`
	local left = tonumber(redis.call("GET", KEYS[1]) or 0)
	if left < tonumber(ARGV[1]) then
		return -1
	end
	return redis.call("DECRBY", KEYS[1], ARGV[1])`)

func (s *shop) byScript(ctx context.Context, n int64) (int64, error) {
	return sell.Run(ctx, s.store, script.Keys(s.stock), n)
}

func (s *shop) byUpdate(ctx context.Context, n int64) (left int64, err error) {
	err = s.store.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		stock := s.stock.In(tx)
		if left, _, err = stock.Get(ctx); err != nil {
			return err
		}
		if left < n {
			left = -1
			return nil
		}
		left, err = stock.Add(ctx, -n)
		return err
	}, s.stock.Key())
	return left, err
}

// implementation is one of the shop's two ways to sell.
type implementation struct {
	name string
	sell func(ctx context.Context, n int64) (int64, error)
}

func newShop(t testing.TB, stock int64) (*shop, []implementation) {
	s := &shop{store: newStore(t, store.Options{})}
	s.stock = types.NewCounter(s.store, "stock")
	_, err := s.stock.Add(t.Context(), stock)
	require.NoError(t, err)
	return s, []implementation{{"script", s.byScript}, {"update", s.byUpdate}}
}

func TestScriptMatchesUpdate(t *testing.T) {
	_, ways := newShop(t, 100)
	for i, w := range ways {
		left, err := w.sell(t.Context(), 30)
		require.NoError(t, err)
		require.EqualValues(t, 100-30*(i+1), left)
	}
	for _, w := range ways {
		left, err := w.sell(t.Context(), 41)
		require.NoError(t, err)
		require.EqualValues(t, -1, left)
	}
}

func BenchmarkSell(b *testing.B) {
	_, ways := newShop(b, 1<<60)
	for _, w := range ways {
		b.Run("way="+w.name, func(b *testing.B) {
			ctx := context.Background()
			b.ReportAllocs()
			for b.Loop() {
				if n, err := w.sell(ctx, 5); n < 0 || err != nil {
					b.Fatal(n, err)
				}
			}
		})
	}
}
