package redistest

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// exercisePersistence checks the commands that save, reload, and enable or disable the log.
func exercisePersistence(t *testing.T, s *Server) {
	p := dial(t, s)
	before := digest(t, s)
	p.do("SAVE", "+OK\r\n")
	p.do("BGSAVE", "+Background saving started\r\n")
	require.True(t, eventually(func() bool { return !s.Store().PersistenceStatus().Saving }))
	require.Zero(t, s.Store().PersistenceStatus().Changes)
	require.EqualValues(t, 2, s.Store().PersistenceStatus().Save.Count)
	p.do("DEBUG RELOAD", "+OK\r\n")
	require.Equal(t, before, digest(t, s))
	p.do("WAITAOF 1 0 0", "-ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.\r\n")
	p.do("CONFIG SET appendonly yes appendfsync always", "+OK\r\n")
	p.do("SET new v", "+OK\r\n")
	p.do("WAITAOF 1 0 0", "*2\r\n:1\r\n:0\r\n")
	p.do("BGREWRITEAOF", "+Background append only file rewriting started\r\n")
	require.True(t, eventually(func() bool { return !s.Store().PersistenceStatus().Saving }))
	p.do("DEBUG LOADAOF", "+OK\r\n")
	p.do("GET new", "$1\r\nv\r\n")
	p.do("CONFIG SET appendonly no", "+OK\r\n")
	p.do("CONFIG GET save", "*2\r\n$4\r\nsave\r\n$0\r\n\r\n")
}

func digest(t *testing.T, s *Server) string {
	t.Helper()
	d, err := s.Store().Digest(t.Context())
	require.NoError(t, err)
	return d
}

// debug holds options that enable the DEBUG command.
var debug = Options{Server: resp.Options{Debug: true}}

func TestFakePersistence(t *testing.T) {
	s := New(t, debug)
	s.Load(t, everyKind)
	exercisePersistence(t, s)
	t.Run("fork", func(t *testing.T) {
		fork := s.Fork(t)
		require.Equal(t, digest(t, s), digest(t, fork))
		require.Zero(t, fork.Store().PersistenceStatus().Save.Count)
		exercisePersistence(t, fork)
		dial(t, fork).do("SET new w", "+OK\r\n")
	})
	dial(t, s).do("GET new", "$1\r\nv\r\n")
	dial(t, s).do("DEBUG RELOAD", "+OK\r\n")
	dial(t, s).do("GET new", "$1\r\nv\r\n")
}

// TestFakePersistenceInVirtualTime checks that save rules and the time of the last save follow the clock of a
// synctest bubble.
func TestFakePersistenceInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, debug)
		s.Load(t, everyKind)
		exercisePersistence(t, s)
		first := s.Store().PersistenceStatus().LastSave
		p := dialNoDeadline(t, s)
		p.do(`CONFIG SET save "3600 1"`, "+OK\r\n")
		p.do("SET later v", "+OK\r\n")
		time.Sleep(2 * time.Hour)
		require.Equal(t, first+time.Hour.Milliseconds(), s.Store().PersistenceStatus().LastSave)
	})
}

// failingLog is a log whose Append always fails.
type failingLog struct{ persist.MemoryLog }

var errDiskFull = errors.New("no space left on device")

func (*failingLog) Append([]persist.Record) error { return errDiskFull }

// TestFakeOnADiskThatFails checks that a fake uses a log that the test supplies, and reports its errors to clients.
func TestFakeOnADiskThatFails(t *testing.T) {
	o := Options{Store: store.Options{Durability: store.Durability{Log: new(failingLog), Sync: store.SyncAlways}}}
	s := New(diskErrorFilter{t}, o)
	p := dial(t, s)
	p.do("SET k v", "-ERR the command was run, but it is not known whether its changes will last: no space left on device\r\n")
}

// diskErrorFilter is a test that ignores errDiskFull when the fake reports it on Close.
type diskErrorFilter struct{ *testing.T }

func (u diskErrorFilter) Errorf(format string, args ...any) {
	if err, is := args[0].(error); is && strings.HasPrefix(format, "redistest: ") && errors.Is(err, errDiskFull) {
		return
	}
	u.T.Errorf(format, args...)
}

func TestSyncAlwaysEnablesLog(t *testing.T) {
	s := New(t, Options{Store: store.Options{Durability: store.Durability{Sync: store.SyncAlways}}})
	dial(t, s).do("SET k v", "+OK\r\n")
	require.True(t, s.Store().PersistenceStatus().LogOn)
	dial(t, s.Fork(t)).do("EXISTS k", ":1\r\n")
}
