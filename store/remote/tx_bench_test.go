package remote_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

// BenchmarkUpdate measures a read-modify-write of a counter, compared with WATCH and MULTI in two round trips on
// rueidis.
func BenchmarkUpdate(b *testing.B) {
	addr, ctx := oracle.StartRedis(b), b.Context()
	s := open(b, remote.Options{}, addr)
	fn := func(ctx context.Context, tx *store.Tx) error { return increment(ctx, tx, "n") }
	b.Run("peer=reside", func(b *testing.B) {
		for b.Loop() {
			must(0, s.Update(ctx, fn))
		}
	})
	b.Run("peer=reside-watch", func(b *testing.B) {
		for b.Loop() {
			must(0, must(s.Watch(ctx, "n")).Update(ctx, fn))
		}
	})
	b.Run("peer=rueidis", func(b *testing.B) {
		client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
		require.NoError(b, err)
		defer client.Close()
		for b.Loop() {
			must(0, client.Dedicated(func(c rueidis.DedicatedClient) error {
				n, _ := c.DoMulti(ctx, c.B().Watch().Key("n").Build(), c.B().Get().Key("n").Build())[1].AsInt64()
				set := c.B().Set().Key("n").Value(strconv.FormatInt(n+1, 10)).Build()
				return c.DoMulti(ctx, c.B().Multi().Build(), set, c.B().Exec().Build())[2].Error()
			}))
		}
	})
}
