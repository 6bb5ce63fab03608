package psync_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// replaying returns a Dial whose connections answer the handshake and PSYNC with the next text. The last one repeats.
func replaying(dials *int, texts ...string) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		text := texts[min(*dials, len(texts)-1)]
		*dials++
		return recording{here, strings.NewReader("+OK\r\n+OK\r\n" + text), nil}, nil
	}
}

func TestFullSyncsBackOff(t *testing.T) {
	good := fullSyncReply("REDIS0009", "\x00\x01k\x011")
	for name, text := range map[string]string{
		"truncated snapshot": good[:len(good)-45],
		"corrupt snapshot":   fullSyncReply("REDIS0009", "\x63\x01m"),
		"cut after the sync": good,
		"unknown command":    good + commands("NEWCOMMAND k"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, dials := store.New(store.Options{Follower: true}), 0
				defer func() { require.NoError(t, s.Close()) }()
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				require.ErrorIs(t, psync.Follow(ctx, s, psync.Options{Address: "primary", Dial: replaying(&dials, text)}), context.DeadlineExceeded)
				require.InDelta(t, 16, dials, 1, "expected seven dials in the first minute, then one per minute")
			})
		})
	}
}

func TestModuleCommandEndsTheLinkAfterAResync(t *testing.T) {
	t.Parallel()
	s, dials := newFollower(t), 0
	dial := replaying(&dials, fullSyncReply("REDIS0009", "")+commands("CF.ADD k $ 1"), fullSyncReply("REDIS0009", "\x07\x01m\x01\x00"))
	err := psync.Follow(t.Context(), s, psync.Options{Address: "primary", Dial: dial})
	var command *psync.CommandError
	require.ErrorAs(t, err, &command)
	require.Equal(t, "CF.ADD", command.Name)
	require.ErrorIs(t, err, rdb.ErrUnsupported)
	require.EqualValues(t, 100, psync.StatusOf(s).Offset)
}

// TestUnknownCommandResyncs uses a renamed command, which Redis propagates under its new name.
func TestUnknownCommandResyncs(t *testing.T) {
	t.Parallel()
	p, log := redis(t, "--rename-command", "APPEND", "GLUE"), new(oracle.LogBuffer)
	s, err := store.Open(t.TempDir(), store.Options{Logger: log.Logger()})
	require.NoError(t, err)
	r := serve(t, s, resp.Options{})
	r.Follow(p.Addr)
	p.Must("SET k a")
	r.CatchUp(p)
	p.Must("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 1000") // delays the resync
	before := p.Number("master_repl_offset")
	mustAll(p, "MULTI; SET other 1; GLUE k secret; EXEC")
	r.Await("master_link_error", "GLUE")
	require.Equal(t, "0", p.Must("WAIT 1 100"))
	require.Equal(t, "0", r.Must("EXISTS other"))
	require.Less(t, int(psync.StatusOf(s).Offset), before+len(commands("PING", "PING", "MULTI")))

	p.Must("CONFIG SET repl-diskless-sync-delay 0")
	requireSame(t, p, r.Node)
	require.Equal(t, 2, p.Number("sync_full"))
	r.Until("the cause is logged", func() bool { return log.Count("GLUE") > 0 })
	require.NotContains(t, log.String(), "secret")
}
