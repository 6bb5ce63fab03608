package resp

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file checks that no client can stop the program that embeds the server.

func incr(t *testing.T, s *store.Store) (int64, error) {
	return types.NewCounter(s, "n").Incr(within(t, testTimeout))
}

func TestWritesResumeAfterClientShutdown(t *testing.T) {
	for _, tt := range []struct {
		command string
		write   bool
		want    int64
	}{
		{"SHUTDOWN", true, 2},
		{"SHUTDOWN NOSAVE", true, 2},
		{"SHUTDOWN NOSAVE", false, 0},
	} {
		dir := t.TempDir()
		o := store.Options{Durability: store.Durability{NoLog: true, Save: store.DefaultSave()}}
		s, err := store.Open(dir, o)
		require.NoError(t, err)
		srv := open(t, s, Options{})
		p := local(t, srv)
		p.do("INCR n", ":1\r\n")
		p.send(tt.command + "\r\n")
		require.Empty(t, p.readUntilClosed())
		if tt.write {
			_, err = incr(t, s)
			require.NoError(t, err)
		}
		require.NoError(t, srv.Close())
		require.NoError(t, s.Close())

		s, err = store.Open(dir, o)
		require.NoError(t, err)
		n, _, err := types.NewCounter(s, "n").Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, tt.want, n, tt)
		require.NoError(t, s.Close())
	}
}

func TestCloseEndsRestrictions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		srv := open(t, s, Options{Debug: true})
		p := local(t, srv)
		for _, line := range []string{"DEBUG SET-ACTIVE-EXPIRE 0", "SET k v EX 1", "CONFIG SET min-replicas-to-write 1"} {
			p.do(line, "+OK\r\n")
		}
		p.send("DEBUG SLEEP 1000\r\n")
		synctest.Wait()
		begin := time.Now()
		require.NoError(t, srv.Close())
		require.Zero(t, time.Since(begin), "Close must end DEBUG SLEEP")

		time.Sleep(time.Minute)
		require.Zero(t, bridge.Engine(s).Len(0), "expiration must resume")
		_, err := incr(t, s)
		require.NoError(t, err)
	})
}

func TestCloseRetainsConfiguredMinReplicas(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redis.conf")
	writeFile(t, path, "min-replicas-to-write 1\n")
	s := store.New(store.Options{})
	require.NoError(t, open(t, s, Options{ConfigFile: path}).Close())
	_, err := incr(t, s)
	require.ErrorIs(t, err, store.ErrNoReplicas)
}

func TestEndlessScriptYieldsToProgram(t *testing.T) {
	t.Parallel()
	s := store.New(store.Options{})
	p := local(t, open(t, s, Options{}))
	p.do("CONFIG SET busy-reply-threshold 1", "+OK\r\n")
	p.send(`EVAL "redis.call('set', KEYS[1], 100) while true do end" 1 n` + "\r\n")
	until(t, bridge.Engine(s).ScriptBusy)
	n, err := incr(t, s)
	require.NoError(t, err)
	require.EqualValues(t, 1, n, "the script must be rolled back")
	p.want("-ERR Script was stopped and rolled back")
}

func TestClientCannotKeepScriptFromYielding(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "redis.conf")
	writeFile(t, path, "busy-reply-threshold 1\n")
	s := store.New(store.Options{})
	p := local(t, open(t, s, Options{ConfigFile: path}))
	p.send("CONFIG SET busy-reply-threshold 999999999\r\n")
	p.want("+OK\r\n")
	p.send(`EVAL "redis.call('set', KEYS[1], 100) while true do end" 1 n` + "\r\n")

	// The first call that comes after the start of the script has to wait for it.
	var writer sync.WaitGroup
	var done atomic.Bool
	writer.Go(func() {
		for !done.Load() {
			_, _ = incr(t, s)
		}
	})
	defer writer.Wait()
	defer done.Store(true)
	p.want("-ERR Script was stopped and rolled back")
}

func TestSilentServerDoesNotBlockProgram(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	p := local(t, openEmpty(t, Options{}))
	p.do("CONFIG SET repl-timeout 1\r\nSET k v", "+OK\r\n+OK\r\n")
	p.do("MIGRATE "+strings.Replace(silent.Addr().String(), ":", " ", 1)+" k 0 999999999", "-IOERR")
}

func TestFailoverWithoutTimeoutEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		srv := open(t, s, Options{})
		p := local(t, srv)
		p.do("CONFIG SET repl-timeout 5", "+OK\r\n")
		replica := local(t, srv) // it never acknowledges a write
		replica.do("PSYNC ? -1", "+FULLRESYNC")
		time.Sleep(time.Second)
		p.do("INCR n\r\nFAILOVER", ":1\r\n+OK\r\n")
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := types.NewCounter(s, "n").Incr(ctx)
		require.NoError(t, err)
	})
}

// TestBusyScriptOnManyKeys would take hours if the script looked for waiters on all of its keys in each call.
func TestBusyScriptOnManyKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	p := local(t, openEmpty(t, Options{}))
	p.do("CONFIG SET busy-reply-threshold 1", "+OK\r\n")
	p.do(`EVAL "for i = 1, 400000 do redis.call('set', i, i) end" 0`, "$-1\r\n")
}
