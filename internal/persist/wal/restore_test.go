package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// archived returns an archive with records 1 to 80 and a log directory with records 61 to 100.
func archived(t *testing.T) (*vfstest.Mem, *vfstest.Mem) {
	m, shelf := vfstest.NewMem(), vfstest.NewMem()
	l := Open(m, Options{})
	for at := int64(0); at < 100; at += 20 {
		require.NoError(t, l.Begin(history, at))
		require.NoError(t, l.Append(records(at+1, at+20)))
	}
	for _, name := range logs(t, m)[:4] {
		put(t, shelf, name, read(t, m, name))
	}
	require.NoError(t, l.Trim(60))
	require.NoError(t, l.Close())
	require.Len(t, logs(t, shelf), 4)
	require.Len(t, logs(t, m), 2)
	return shelf, m
}

// TestReplayRange checks that any range of positions can be replayed from the archive and the log together.
func TestReplayRange(t *testing.T) {
	shelf, m := archived(t)
	for _, c := range []struct{ after, upTo, last int64 }{
		{0, 0, 100}, {0, 100, 100}, {0, 1, 1}, {0, 20, 20}, {19, 21, 21}, {20, 60, 60}, {59, 81, 81}, {99, 100, 100}, {100, 100, 100}, {77, 77, 77},
	} {
		var got []persist.Record
		found, err := ReplayRange(t.Context(), Range{After: c.after, UpTo: c.upTo}, collect(&got), asFS(shelf), asFS(m))
		require.NoError(t, err, "%v", c)
		require.Equal(t, records(c.after+1, c.last), got, "%v", c)
		require.Equal(t, c.last, found.Position)
	}
	for i, want := range []Range{{After: 0, UpTo: 101}, {After: 101, UpTo: 102}} {
		_, err := ReplayRange(t.Context(), want, func(persist.Record) error { return nil }, asFS(shelf), asFS(m))
		require.ErrorIs(t, err, persist.ErrGap, i)
	}
	_, err := ReplayRange(t.Context(), Range{After: 10}, func(persist.Record) error { return nil }, asFS(m))
	require.ErrorIs(t, err, persist.ErrGap, "expected a gap without the archive")
	_, err = ReplayRange(t.Context(), Range{UpTo: 90}, func(persist.Record) error { return nil }, asFS(shelf))
	require.ErrorIs(t, err, persist.ErrGap, "expected a gap without the live log")
	_, err = ReplayRange(t.Context(), Range{UpTo: 90}, func(persist.Record) error { return errDisk }, asFS(shelf))
	require.ErrorIs(t, err, errDisk)
}

// TestReplayRangeUntil checks that the replay stops before the first record with a clock after Until, even if later
// clocks go backward.
func TestReplayRangeUntil(t *testing.T) {
	shelf, m := archived(t)
	for until := record(1).Clock - 60; until < record(100).Clock+200; until += 5 {
		last := int64(0)
		for last < 100 && record(last+1).Clock <= until {
			last++
		}
		var got []persist.Record
		found, err := ReplayRange(t.Context(), Range{History: history, Until: until}, collect(&got), asFS(shelf), asFS(m))
		require.NoError(t, err)
		require.Equal(t, records(1, last), got)
		require.Equal(t, last, found.Position)
	}
}

// TestReplayRangeWithCorruption checks that corruption is an error unless it is outside the range.
func TestReplayRangeWithCorruption(t *testing.T) {
	shelf, m := archived(t)
	name := logs(t, shelf)[1]
	at := offsets(t, shelf, name)[10]
	b := read(t, shelf, name)
	b[at+20] ^= 1
	put(t, shelf, name, b)
	var got []persist.Record
	_, err := ReplayRange(t.Context(), Range{}, collect(&got), asFS(shelf), asFS(m))
	require.Equal(t, at, asCorruption(t, err).Offset)
	require.Equal(t, records(1, 30), got)
	_, err = ReplayRange(t.Context(), Range{UpTo: 30}, collect(&got), asFS(shelf), asFS(m))
	require.NoError(t, err)
	require.Equal(t, records(1, 30), got)
	_, err = ReplayRange(t.Context(), Range{After: 40}, collect(&got), asFS(shelf), asFS(m))
	require.NoError(t, err)
}

// TestReplayRangeOfSeveralHistories checks that Range.History is required if the log has more than one.
func TestReplayRangeOfSeveralHistories(t *testing.T) {
	m := vfstest.NewMem()
	l := begin(t, m, Options{}, 0)
	require.NoError(t, l.Append(records(1, 10)))
	require.NoError(t, l.Begin(other, 4))
	require.NoError(t, l.Append(records(5, 6)))
	require.NoError(t, l.Close())
	var got []persist.Record
	_, err := ReplayRange(t.Context(), Range{}, collect(&got), asFS(m))
	require.ErrorIs(t, err, persist.ErrHistory)
	_, err = ReplayRange(t.Context(), Range{History: history}, collect(&got), asFS(m))
	require.NoError(t, err)
	require.Equal(t, records(1, 10), got)
	_, err = ReplayRange(t.Context(), Range{History: other, After: 4}, collect(&got), asFS(m))
	require.NoError(t, err)
	require.Equal(t, records(5, 6), got)
}
