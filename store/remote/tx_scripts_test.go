package remote_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

// buyWithWatch increments a record and a key, so that the commit is a script between MULTI and EXEC.
func (b *buyer) buyWithWatch(ctx context.Context, beforeCommit func()) error {
	return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error {
		defer beforeCommit()
		return errors.Join(increment(ctx, tx, "n"), b.stock.In(tx).Update(ctx, 0, addOne))
	})
}

func TestTransactionsSendScriptsOnce(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	b := buyerOn(t, open(t, remote.Options{}, server.Addr))
	require.NoError(t, b.buyWithWatch(t.Context(), func() {}))
	require.EqualValues(t, 1, b.runs.Load())

	server.Must("CONFIG RESETSTAT")
	require.NoError(t, b.buyWithWatch(t.Context(), func() {}))
	require.NoError(t, b.buyAtOnce(t.Context(), 0))
	require.NotRegexp(t, `cmdstat_eval(_ro)?:`, server.Ask("INFO", "commandstats"))
}

func TestTransactionsSurviveScriptFlush(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	b := buyerOn(t, open(t, remote.Options{}, server.Addr))
	flush := func() { server.Must("SCRIPT FLUSH") }
	for range 2 {
		require.NoError(t, b.buyWithWatch(t.Context(), flush))
		require.NoError(t, b.buy(t.Context(), flush))
	}
	require.Equal(t, 4, b.bought(t.Context()))
	require.Equal(t, 2, intAt(t, b.store, "n"))
}

func TestTransactionsWithoutEvalSHA(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	b := buyerOn(t, open(t, remote.Options{Logger: slog.New(slog.DiscardHandler)}, server.Addr))
	server.Must("ACL SETUSER default -evalsha")
	for range 3 {
		require.NoError(t, b.buyWithWatch(t.Context(), func() {}))
	}
	require.Equal(t, 3, b.bought(t.Context()))
	require.EqualValues(t, 4, b.runs.Load(), "expected only the first refusal to cost a run")
}

func TestWatchSurvivesScriptFlush(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, served(t))
	b := buyerOn(t, open(t, remote.Options{}, server.Addr))
	for _, beforeCommit := range []string{"PING", "SCRIPT FLUSH"} { // the first commit loads its script
		w := must(b.store.Watch(t.Context(), "untouched"))
		require.NoError(t, w.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			defer server.Must(beforeCommit)
			return b.stock.In(tx).Update(ctx, 0, addOne)
		}))
		w.Close()
	}
	require.Equal(t, 2, b.bought(t.Context()))
}
