package remote_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

func TestCopyNamesUnsupportedType(t *testing.T) {
	addr := oracle.StartOther(t, "redis-8.8")
	oracle.NodeAt(t, addr).Must("VADD v VALUES 2 1 2 x")
	err := remote.Copy(t.Context(), local(t), open(t, remote.Options{}, addr), remote.CopyOptions{})
	require.ErrorIs(t, err, store.ErrBadPayload)
	require.ErrorContains(t, err, `key "v": the destination cannot load its value of type vectorset`)
}

func TestCopyFromCurrentServers(t *testing.T) {
	const hash = "HIMPORT PREPARE t f g;HIMPORT SET k t v w"
	for _, c := range []struct{ server, writes, read, want string }{
		{"redis-8.10", hash, "HGET k g", "w"},
		{"redis-8.12", hash + ";BLESS SET k NO-EVICT", "HGET k g", "w"},
		{"redis-8.12", "CONFIG SET bitmap-default-roaring yes;SETBIT k 1 1", "GET k", "@"},
		{"redis-8.12", "SADDEX k EX 1000 MEMBERS 1 a;SPERSIST k MEMBERS 1 a", "SRANDMEMBER k", "a"},
		{"valkey-9.2", "HSETEX k PXAT " + farFuture + " FIELDS 1 f v", "HGET k f", "v"},
	} {
		t.Run(c.server, func(t *testing.T) {
			from := oracle.NodeAt(t, oracle.StartOther(t, c.server))
			for line := range strings.SplitSeq(c.writes, ";") {
				from.Must(line)
			}
			to := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.0")) // lacks these encodings too
			dst := local(t)
			require.NoError(t, remote.Copy(t.Context(), dst, open(t, remote.Options{}, from.Addr), remote.CopyOptions{}))
			older := open(t, remote.Options{}, to.Addr)
			for _, src := range []*store.Store{dst, open(t, remote.Options{}, from.Addr)} {
				require.NoError(t, remote.Copy(t.Context(), older, src, remote.CopyOptions{Replace: true}))
				require.Equal(t, c.want, to.Must(c.read))
			}
		})
	}
}

func TestCopyNeverDropsMemberTTL(t *testing.T) {
	from := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.12"))
	to := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.12"))
	src := open(t, remote.Options{}, from.Addr)
	dst := open(t, remote.Options{}, to.Addr)
	for _, length := range []int{1, largeLength} {
		from.Must("DEL k")
		from.Must("EVAL", "for i = 1, ARGV[1] do redis.call('SADD', KEYS[1], i) end", "1", "k", strconv.Itoa(length))
		require.NoError(t, remote.Copy(t.Context(), local(t), src, remote.CopyOptions{}))

		from.Must("SPEXPIREAT k " + farFuture + " MEMBERS 1 1")
		err := remote.Copy(t.Context(), local(t), src, remote.CopyOptions{})
		require.ErrorIs(t, err, rdb.ErrUnsupported)
		require.ErrorContains(t, err, `key "k"`)
		require.ErrorContains(t, err, "a set with a member that has a TTL")

		require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true}))
		require.Contains(t, to.Ask("SPEXPIRETIME k MEMBERS 1 1"), farFuture)
	}
}
