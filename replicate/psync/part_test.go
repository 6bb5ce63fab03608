package psync_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// partOf makes s a partial replica of the keys "in:*" in databases 0 and 1. The channel receives the result of
// Follow.
func partOf(ctx context.Context, t *testing.T, s *store.Store, p *oracle.Node) (*node, <-chan error) {
	n, ended := serve(t, s, resp.Options{}), make(chan error, 1)
	go func() {
		ended <- psync.Follow(ctx, s, psync.Options{Address: p.Addr, Databases: []int{0, 1}, Patterns: []string{"in:*"}})
	}()
	n.CatchUp(p)
	return n, ended
}

func requirePart(t *testing.T, p *oracle.Node, n *node, after string) {
	t.Helper()
	n.CatchUp(p)
	want := slices.DeleteFunc(strings.Split(oracle.Contents(t, p.Client), "\n"), func(l string) bool {
		return !strings.HasPrefix(l, `0 "in:`) && !strings.HasPrefix(l, `1 "in:`)
	})
	require.Equal(t, strings.Join(want, "\n"), oracle.Contents(t, n.Client), after)
}

func mustAll(p *oracle.Node, lines string) {
	for line := range strings.SplitSeq(lines, ";") {
		p.Must(line)
	}
}

const bothSides = "MSET in:a 1 in:b 2 in:c 3 out:a 4; SADD in:s 1 2; SADD out:s 3; RPUSH in:l 1 2 3; RPUSH out:l 4 5; SELECT 2; SET in:far 1; SELECT 0"

// TestPartialReplicaNeedsNoResync checks commands that move data out of the replicated subset or do not affect it.
func TestPartialReplicaNeedsNoResync(t *testing.T) {
	t.Parallel()
	for _, p := range []*oracle.Node{redis(t), inMemory(t).Node} {
		mustAll(p, bothSides)
		n, _ := partOf(t.Context(), t, newFollower(t), p)
		for _, lines := range []string{
			"MSET out:b 1 in:d 2 out:c 3", "DEL out:b in:d", "RENAME in:a out:x", "COPY in:b out:y", "COPY in:b in:b DB 2", "COPY in:b in:b DB 1", "MOVE in:c 2",
			"SMOVE in:s out:s 1", "LINSERT in:l BEFORE 2 9", "LINSERT out:l BEFORE 5 9", "LMOVE in:l out:l LEFT RIGHT", "RPOPLPUSH in:l out:l", "SUNIONSTORE out:u in:s out:s",
			"SORT in:l BY out:* STORE out:sorted", "MULTI; SET out:m 1; SET in:m 1; SELECT 2; SET in:m 2; EXEC", "SWAPDB 2 3", "SWAPDB 0 1", "SELECT 3; FLUSHDB", "FLUSHALL",
		} {
			mustAll(p, lines)
			requirePart(t, p, n, lines)
		}
		require.Equal(t, "1 full, 0 partial", syncs(p))
	}
}

// TestPartialReplicaResyncsOnOutsideSource checks that a command that writes into the subset from a key outside it
// causes a full sync, and that the status names the command and the key.
func TestPartialReplicaResyncsOnOutsideSource(t *testing.T) {
	t.Parallel()
	p := redis(t, "--repl-diskless-sync", "no")
	for lines, want := range map[string]string{
		"RENAME out:a in:x": "RENAME in:x", "COPY out:a in:x": "COPY in:x", "SMOVE out:s in:s 3": "SMOVE in:s", "ZUNIONSTORE in:z 2 in:s out:s": "ZUNIONSTORE in:z",
		"SWAPDB 0 2": "SWAPDB *", "SELECT 2; MOVE in:far 0": "MOVE in:far", "SORT in:l GET out:* STORE in:x": "SORT in:x", "MULTI; SET in:y 1; RPOPLPUSH out:l in:l; EXEC": "RPOPLPUSH in:l",
	} {
		n, failed := serve(t, newFollower(t), resp.Options{}), make(chan *psync.CommandError, 1)
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			_ = psync.Follow(ctx, n.store, psync.Options{Address: p.Addr, Databases: []int{0, 1}, Patterns: []string{"in:*"}, Changed: func(st psync.Status) {
				if e := new(psync.CommandError); errors.As(st.Err, &e) && len(failed) == 0 {
					failed <- e
				}
			}})
		}()
		n.CatchUp(p)
		mustAll(p, "SELECT 0; FLUSHALL;"+bothSides+";"+lines)
		requirePart(t, p, n, lines)
		e := <-failed
		require.ErrorIs(t, e, store.ErrKeyNotReplicated)
		require.Equal(t, want, e.Name+" "+e.Key)
		cancel()
	}
}

// TestPartialReplicaCannotReplacePrimary checks that a partial replica cannot be promoted, does not count for WAIT,
// and returns an error for keys outside its subset, also after a restart.
func TestPartialReplicaCannotReplacePrimary(t *testing.T) {
	t.Parallel()
	p, dir := inMemory(t), t.TempDir()
	p.Must("DEBUG POPULATE 2000 in") // enables lock-free reads
	open := func() *store.Store {
		s, err := store.Open(dir, store.Options{Follower: true})
		require.NoError(t, err)
		return s
	}
	check := func(n *node) {
		_, ok, err := types.NewString[string](n.store, "in:none").Get(t.Context())
		require.NoError(t, err)
		require.False(t, ok)
		_, _, err = types.NewString[string](n.store, "out:a").Get(t.Context())
		require.ErrorIs(t, err, store.ErrKeyNotReplicated)
		_, err = types.NewList[string](n.store.Select(2), "in:l").Len(t.Context())
		require.ErrorIs(t, err, store.ErrKeyNotReplicated)
		for _, line := range []string{"GET out:a", "MGET in:1 out:a", "HGET out:h f", "EXISTS out:a", "TTL out:a", "GETBIT out:a 1"} {
			require.Contains(t, n.Ask(line), "outside the subset", line)
		}
		require.ErrorIs(t, n.store.Promote(t.Context()), store.ErrPartialReplica)
		require.Contains(t, n.Ask("REPLICAOF NO ONE"), "only a subset")
		require.Contains(t, n.Ask("PSYNC ? -1"), "only a part")
		require.Equal(t, "0", n.Info("slave_priority"))
	}
	n, ended := partOf(t.Context(), t, open(), p.Node)
	p.Must("CONFIG SET min-replicas-to-write 1")
	p.Await("min_slaves_good_slaves", "1")
	mustAll(p.Node, bothSides)
	require.Equal(t, "0", p.Must("WAIT 1 200"))
	check(n)
	n.stop(t)
	require.ErrorIs(t, <-ended, store.ErrClosed)

	n = serve(t, open(), resp.Options{})
	check(n)
	go func() { _ = psync.Follow(t.Context(), n.store, psync.Options{Address: p.Addr}) }()
	requireSame(t, p.Node, n.Node)
	require.NoError(t, n.store.Promote(t.Context()))
}
