package exchange

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// importText imports text into s as a single-file AOF.
func importText(t testing.TB, s *store.Store, text string, o store.AOFOptions) (store.AOFReport, error) {
	return s.ImportAOF(t.Context(), filepath.Join(writeFiles(t, map[string]string{"x": text}), "x"), o)
}

// TestImportStopsAtFailingCommand checks that an unknown or failing command aborts the import and leaves the store
// unchanged. The error must give the location and must not contain the arguments.
func TestImportStopsAtFailingCommand(t *testing.T) {
	before := aoftest.Command("SET", "a", "1")
	for _, c := range []struct {
		name string
		argv []string
		is   error
	}{
		{"CF.ADD", []string{"cf.add", "secret", "*", "secret", "secret"}, aof.ErrUnknown},
		{"EVAL", []string{"EVAL", "secret", "0"}, nil},
		{"EVAL", []string{"EVAL", "redis.pcall('cf.add', 'secret')", "0"}, aof.ErrUnknown},
		{"EVAL", []string{"EVAL", "return 'secret'", "1"}, nil},
		{"EVALSHA", []string{"EVALSHA", "secret", "0"}, nil},
		{"SCRIPT|SECRET", []string{"SCRIPT", "secret"}, aof.ErrUnknown},
		{"FUNCTION|LOAD", []string{"FUNCTION", "LOAD", "secret"}, nil},
		{"FUNCTION|RESTORE", []string{"FUNCTION", "RESTORE", "secret"}, rdb.ErrPayload},
		{"FUNCTION|SECRET", []string{"FUNCTION", "secret"}, aof.ErrUnknown},
		{"?", []string{"secret value"}, aof.ErrUnknown},
		{"?", []string{strings.Repeat("secret", 20)}, aof.ErrUnknown},
		{"?", []string{""}, aof.ErrUnknown},
		{"RPUSH", []string{"RPUSH", "a", "secret"}, store.ErrWrongType},
		{"INCRBY", []string{"incrby", "a", "secret"}, store.ErrNotInteger},
		{"EXPIRE", []string{"EXPIRE", "a", "1", "secret"}, nil},
		{"SET", []string{"SET", "secret"}, nil},
		{"OBJECT|SECRET", []string{"OBJECT", "secret", "a"}, aof.ErrUnknown},
		{"SELECT", []string{"SELECT", "16"}, store.ErrDB},
		{"SELECT", []string{"SELECT", "secret"}, store.ErrDB},
		{"SELECT", []string{"SELECT"}, nil},
		{"MULTI", []string{"MULTI", "secret"}, aof.ErrUnknown},
		{"EXEC", []string{"EXEC"}, aof.ErrUnknown},
	} {
		s := newStore(t)
		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error { return nil }))
		text := before + aoftest.Command(c.argv...) + aoftest.Command("SET", "b", "1")
		_, err := importText(t, s, text, store.AOFOptions{})
		var e *aof.CommandError
		require.ErrorAs(t, err, &e, "%q", c.argv)
		require.Equal(t, c.name, e.Name)
		require.Equal(t, aof.Place{File: "x", Offset: int64(len(before))}, e.Place)
		if c.is != nil {
			require.ErrorIs(t, err, c.is)
		}
		require.NotContains(t, err.Error(), "secret")
		require.Contains(t, err.Error(), c.name)
		require.Empty(t, storeContents(t, s))

		report, err := importText(t, s, text+aoftest.Command(c.argv...), store.AOFOptions{Options: aof.Options{Skip: true}})
		if c.name == "SELECT" {
			require.ErrorAs(t, err, &e, "a failed SELECT must not be skipped: later commands would use the wrong database")
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []aof.Skipped{{Name: c.name, Times: 2, First: e.Place}}, report.Skipped)
		require.EqualValues(t, 2, report.Keys)
	}
}

// TestSkipInTransactions checks that Skip drops only the unknown command of a transaction.
func TestSkipInTransactions(t *testing.T) {
	text := aoftest.Command("MULTI") + aoftest.Command("SET", "a", "1") + aoftest.Command("CF.ADD", "s", "*", "f", "v") + aoftest.Command("INCR", "a") + aoftest.Command("EXEC")
	_, err := importText(t, newStore(t), text, store.AOFOptions{})
	require.ErrorIs(t, err, aof.ErrUnknown)
	s := newStore(t)
	report, err := importText(t, s, text, store.AOFOptions{Options: aof.Options{Skip: true}})
	require.NoError(t, err)
	require.Equal(t, `0 "a" string at -1: "2"`, storeContents(t, s))
	require.EqualValues(t, 3, report.Commands)
	require.Len(t, report.Skipped, 1)
}

// TestImportIntoNonEmptyStore checks how each option merges imported keys with existing keys, both in memory and
// after reopening.
func TestImportIntoNonEmptyStore(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	text := aoftest.Command("INCR", "both") + aoftest.Command("SELECT", "9") + aoftest.Command("SET", "new", "9") + aoftest.Command("RPUSH", "l", "x") + aoftest.Command("FLUSHDB") + aoftest.Command("SET", "new", "10")
	begin := func() {
		_, err := importText(t, s, aoftest.Command("SET", "both", "5")+aoftest.Command("SET", "old", "1"), store.AOFOptions{Replace: true})
		require.NoError(t, err)
		require.Equal(t, "0 \"both\" string at -1: \"5\"\n0 \"old\" string at -1: \"1\"", storeContents(t, s))
	}
	for _, c := range []struct {
		o          store.AOFOptions
		want       string
		kept, left int64
	}{
		{store.AOFOptions{}, `0 "both" string at -1: "1",0 "old" string at -1: "1",9 "new" string at -1: "10"`, 0, 0},
		{store.AOFOptions{KeepExisting: true}, `0 "both" string at -1: "5",0 "old" string at -1: "1",9 "new" string at -1: "10"`, 1, 0},
		{store.AOFOptions{Replace: true}, `0 "both" string at -1: "1",9 "new" string at -1: "10"`, 0, 0},
		{store.AOFOptions{Selection: store.Selection{Match: "b*"}}, `0 "both" string at -1: "1",0 "old" string at -1: "1"`, 0, 1},
		{store.AOFOptions{Selection: store.Selection{Types: []store.Type{store.ListType}}}, `0 "both" string at -1: "5",0 "old" string at -1: "1"`, 0, 2},
	} {
		begin()
		report, err := importText(t, s, text, c.o)
		require.NoError(t, err)
		require.Equal(t, c.want, strings.ReplaceAll(storeContents(t, s), "\n", ","))
		require.Equal(t, []int64{c.kept, c.left, 2}, []int64{report.Kept, report.Left, report.Keys + report.Left})
		require.NoError(t, s.Close())
		s, err = store.Open(dir, store.Options{})
		require.NoError(t, err)
		require.Equal(t, c.want, strings.ReplaceAll(storeContents(t, s), "\n", ","))
	}
	require.NoError(t, s.Close())
}

func TestFailedImportLeavesStoreUnchanged(t *testing.T) {
	s := newStore(t)
	_, err := importText(t, s, aoftest.Command("SET", "old", "1"), store.AOFOptions{})
	require.NoError(t, err)
	position := s.Position()
	for _, o := range []store.AOFOptions{{}, {Replace: true}} {
		_, err = importText(t, s, aoftest.Command("SET", "new", "1")+"!", o)
		requireCorruption(t, err, "x", 29)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = s.ImportAOF(canceled, filepath.Join(writeFiles(t, map[string]string{"x": aoftest.Command("SET", "new", "1")}), "x"), o)
		require.ErrorIs(t, err, context.Canceled)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	text := strings.Repeat(aoftest.Command("SET", "new", "1"), 3000) + "!"
	_, err = s.ImportAOF(ctx, filepath.Join(writeFiles(t, map[string]string{"x": text}), "x"), store.AOFOptions{Progress: func(store.Progress) { cancel() }})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, `0 "old" string at -1: "1"`, storeContents(t, s))
	require.Equal(t, position, s.Position())
	_, err = importText(t, s, "", store.AOFOptions{Replace: true, KeepExisting: true})
	require.ErrorIs(t, err, store.ErrOptions)
	_, err = importText(t, s, "", store.AOFOptions{Selection: store.Selection{Types: []store.Type{"module"}}})
	require.ErrorIs(t, err, store.ErrOptions)

	var told []store.Progress
	_, err = importText(t, s, aoftest.Command("SET", "new", "1"), store.AOFOptions{Progress: func(p store.Progress) { told = append(told, p) }})
	require.NoError(t, err)
	require.Equal(t, store.Progress{Phase: "commands", Done: 29}, told[len(told)-1])
}

// TestNoExpirationDuringImport checks that keys do not expire during the import, since they were live when the
// later commands were logged. Relative TTLs count from the time of the import.
func TestNoExpirationDuringImport(t *testing.T) {
	text := aoftest.Command("SET", "a", "5") + aoftest.Command("PEXPIREAT", "a", "1000000000000") + aoftest.Command("INCR", "a") + aoftest.Command("PERSIST", "a") +
		aoftest.Command("SET", "b", "5", "PXAT", "1000000000000") + aoftest.Command("INCR", "b") + aoftest.Command("COPY", "b", "c") + aoftest.Command("PERSIST", "c") +
		aoftest.Command("SET", "gone", "1", "PXAT", "1000000000000") + aoftest.Command("MULTI") + aoftest.Command("SET", "f", "1", "PXAT", "1000000000000") + aoftest.Command("INCR", "f") + aoftest.Command("PERSIST", "f") + aoftest.Command("SETEX", "d", "3600", "1") + aoftest.Command("SET", "e", "1", "PX", "3600000") + aoftest.Command("EXEC")
	s := newStore(t)
	report, err := importText(t, s, text, store.AOFOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 5, report.Keys)
	got := strings.Split(storeContents(t, s), "\n")
	require.Len(t, got, 5, "%s", got)
	require.Equal(t, `0 "f" string at -1: "2"`, got[4])
	require.Equal(t, []string{`0 "a" string at -1: "6"`, `0 "c" string at -1: "6"`}, got[:2])
	for _, key := range []string{"d", "e"} {
		left, ok, err := s.TTL(t.Context(), key)
		require.NoError(t, err)
		require.True(t, ok)
		require.InDelta(t, time.Hour, left, float64(testenv.HangTimeout))
	}
	dir := writeFiles(t, map[string]string{"appendonly.aof": text})
	shown := oracle.Contents(t, dial(t, oracle.StartRedis(t, "--appendonly", "yes", "--dir", dir)))
	require.Equal(t, got[:2], strings.Split(shown, "\n")[:2])
	require.Len(t, strings.Split(shown, "\n"), 5)
}

// TestUntil checks that Options.Until stops at the offset where redis-check-aof truncates.
func TestUntil(t *testing.T) {
	first := "#TS:1000\r\n" + aoftest.Command("SET", "a", "1") + "#TS:2000\r\n" + aoftest.Command("INCR", "a") + aoftest.Command("INCR", "a")
	text := first + "#TS:2001\r\n" + aoftest.Command("SET", "b", "1") + "#TS:1500\r\n" + aoftest.Command("SET", "c", "1")
	files := map[string]string{"i.1": text, "i.2": aoftest.Command("SET", "d", "1"), "m.manifest": "file i.1 seq 1 type i\nfile i.2 seq 2 type i\n"}
	s := newStore(t)
	report, err := s.ImportAOF(t.Context(), writeFiles(t, files), store.AOFOptions{Options: aof.Options{Until: time.Unix(2000, 999)}})
	require.NoError(t, err)
	require.Equal(t, `0 "a" string at -1: "3"`, storeContents(t, s))
	require.Equal(t, &aof.Place{File: "i.1", Offset: int64(len(first))}, report.Stopped)
	require.Equal(t, time.Unix(2000, 0), report.Time)
	require.Equal(t, []string{"i.1"}, report.Files)

	report, err = s.ImportAOF(t.Context(), writeFiles(t, files), store.AOFOptions{Options: aof.Options{Until: time.Unix(2001, 0)}})
	require.NoError(t, err)
	require.Nil(t, report.Stopped)
	require.EqualValues(t, 4, report.Keys)

	dir := writeFiles(t, map[string]string{"x": text})
	cmd := exec.Command(oracle.LookPath(t, "redis-check-aof"), "--truncate-to-timestamp", "2000", filepath.Join(dir, "x"))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	left, err := os.ReadFile(filepath.Join(dir, "x"))
	require.NoError(t, err)
	require.Equal(t, first, string(left))
}

func TestImportRejectedOnFollowerAndInTx(t *testing.T) {
	follower := store.New(store.Options{Follower: true})
	defer func() { _ = follower.Close() }()
	_, err := importText(t, follower, "", store.AOFOptions{})
	require.ErrorIs(t, err, store.ErrReplica)
	s := newStore(t)
	err = s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error {
		_, err := s.ImportAOF(ctx, t.TempDir(), store.AOFOptions{})
		return err
	})
	require.ErrorIs(t, err, store.ErrInTx)
}

// TestImportAcceptsLowestCountOfLRem checks a command that older servers log, although a client may not send it.
func TestImportAcceptsLowestCountOfLRem(t *testing.T) {
	s := newStore(t)
	text := aoftest.Command("RPUSH", "l", "a", "b", "a") + aoftest.Command("LREM", "l", "-9223372036854775808", "a")
	_, err := importText(t, s, text, store.AOFOptions{})
	require.NoError(t, err)
	require.Regexp(t, `^0 "l" list at -1: \W*b\W*$`, storeContents(t, s))
}
