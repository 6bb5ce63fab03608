package remote_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

func TestScriptOfJobRunsOnceOnFullServer(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	s := open(t, remote.Options{}, server.Addr)
	ctx := overcommit.With(t.Context())
	server.Must("SETRANGE ballast 8000000 x")
	server.Must("CONFIG SET maxmemory 4mb")
	for _, source := range []string{
		`redis.call('PUBLISH', 'paid', 1); return redis.call('INCR', KEYS[1])`,
		`redis.call(ARGV[1], 'paid', 1); return redis.call('INCR', KEYS[1])`,
	} {
		server.Must("CONFIG RESETSTAT")
		must(script.New[int](source).Run(ctx, s, []string{"n"}, "PUBLISH"))
		require.Contains(t, server.Ask("INFO", "commandstats"), "cmdstat_publish:calls=1,")
	}
	require.Equal(t, 2, intAt(t, s, "n"))
}

func TestFullRedis6GivesErrNoMemory(t *testing.T) {
	eachRedis6(t, func(t *testing.T, _, addr string) {
		server := oracle.NodeAt(t, addr)
		s := open(t, remote.Options{}, addr)
		server.Must("SETRANGE ballast 8000000 x")
		server.Must("CONFIG SET maxmemory 4mb")

		ctx := overcommit.With(t.Context()) // as in a job's handler
		require.ErrorIs(t, errOf(queue.New[int](s, "jobs", queue.Options{}).Add(ctx, 1)), store.ErrNoMemory)
		require.ErrorIs(t, types.NewCounter(s, "n").Set(ctx, 1), store.ErrNoMemory)
		require.ErrorIs(t, errOf(script.New[int](`return redis.pcall('INCR', KEYS[1])`).Run(ctx, s, []string{"n"})), store.ErrNoMemory)
		require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return types.NewString[int](tx, "n").Set(ctx, 1)
		}), store.ErrNoMemory)
	})
}

func TestScriptFollowsNewPrimaryOnRedis6(t *testing.T) {
	eachRedis6(t, func(t *testing.T, _, addr string) {
		var primary atomic.Value
		primary.Store(addr)
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, primary.Load().(string))
		}
		jobs := queue.New[int](open(t, remote.Options{Dial: dial}, addr), "jobs", queue.Options{})
		must(jobs.Add(t.Context(), 1))

		promoted := served(t)
		host, port, _ := net.SplitHostPort(promoted)
		oracle.NodeAt(t, addr).Must("REPLICAOF " + host + " " + port)
		primary.Store(promoted)
		until(t, func() bool { return errOf(jobs.Add(t.Context(), 2)) == nil })
	})
}
