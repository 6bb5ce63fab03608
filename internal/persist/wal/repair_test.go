package wal

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// threeSegments returns a log directory with records 1 to 30, ten per segment.
func threeSegments(t testing.TB) *vfstest.Mem {
	t.Helper()
	m := vfstest.NewMem()
	l := begin(t, m, Options{}, 0)
	for at := int64(0); at < 30; at += 10 {
		require.NoError(t, l.Begin(history, at))
		appendSynced(t, l, records(at+1, at+10))
	}
	return m.Kill()
}

// quarantined returns the contents of the files that a repair has set aside, by original name.
func quarantined(t testing.TB, d vfs.FS) map[string][]byte {
	t.Helper()
	found := map[string][]byte{}
	all, err := d.List()
	require.NoError(t, err)
	for _, s := range all {
		if n, suffix, ok := parseName(s); ok && strings.HasPrefix(suffix, damagedSuffix) {
			found[n.String()] = read(t, d, s)
		}
	}
	return found
}

// TestRepair corrupts each byte in turn. The repaired log must contain the records before the corruption, preserve
// the dropped bytes, report them, and accept new records.
func TestRepair(t *testing.T) {
	testenv.Sequential(t)
	m := threeSegments(t)
	names := logs(t, m)
	for i, name := range names {
		content, starts := read(t, m, name), offsets(t, m, name)
		for at := range content {
			flipped := bytes.Clone(content)
			flipped[at] ^= 0x10
			if at >= int(starts[9]) && i == 2 {
				break // a torn tail, not corruption
			}
			d := m.Clone()
			put(t, d, name, flipped)
			got, found, err := replayWith(t, d, 0, Options{Repair: true})
			require.NoError(t, err)
			whole := int64(i * 10)
			for n := 0; n < 10 && int(starts[n+1]) <= at; n++ {
				whole++
			}
			require.Equal(t, records(1, whole), got)
			require.Equal(t, whole, found.Position)
			checkDropped(t, found.Repaired, names[i:], int64(at), content)
			aside := quarantined(t, d)
			require.Len(t, aside, 3-i)
			require.Equal(t, flipped, aside[name])
			for _, later := range names[i+1:] {
				require.Equal(t, read(t, m, later), aside[later])
			}
			requireUsable(t, d, whole)
		}
	}
}

// checkDropped checks that list reports the files in names, the first of which is corrupt at offset at.
func checkDropped(t *testing.T, list []*persist.CorruptionError, names []string, at int64, content []byte) {
	t.Helper()
	require.Len(t, list, len(names))
	for i, d := range list {
		require.Equal(t, names[i], d.File)
		require.NotEmpty(t, d.Reason)
		require.Positive(t, d.Dropped)
	}
	require.LessOrEqual(t, list[0].Offset, at)
	if list[0].Offset >= headerSize {
		require.EqualValues(t, len(content), list[0].Offset+list[0].Dropped)
	} else {
		require.EqualValues(t, len(content), list[0].Dropped)
	}
}

// requireUsable checks that the log in d replays cleanly up to position last and accepts more records.
func requireUsable(t *testing.T, d *vfstest.Mem, last int64) {
	t.Helper()
	l := Open(d, Options{})
	var got []persist.Record
	found, err := l.Replay(context.Background(), "", 0, collect(&got))
	require.NoError(t, err)
	require.Empty(t, found.Repaired)
	require.Zero(t, found.Torn)
	require.Equal(t, records(1, last), got)
	require.NoError(t, l.Begin(history, last))
	appendSynced(t, l, records(last+1, last+40))
	require.NoError(t, l.Close())
	got, _, err = replay(t, d, 0)
	require.NoError(t, err)
	require.Equal(t, records(1, last+40), got)
}

// TestRepairOfAGap checks that a repair sets aside all segments after a gap.
func TestRepairOfAGap(t *testing.T) {
	m := threeSegments(t)
	require.NoError(t, m.Remove(logs(t, m)[0]))
	got, found, err := replayWith(t, m, 4, Options{Repair: true})
	require.NoError(t, err)
	require.Empty(t, got)
	require.EqualValues(t, 4, found.Position)
	require.Len(t, found.Repaired, 2)
	require.Len(t, quarantined(t, m), 2)
	l := Open(m, Options{})
	_, err = l.Replay(t.Context(), history, 4, func(persist.Record) error { return nil })
	require.NoError(t, err)
	require.NoError(t, l.Begin(history, 4))
	require.NoError(t, l.Close())
}

// TestRepairKeepsEarlierQuarantinedFiles corrupts and repairs the same segment repeatedly.
func TestRepairKeepsEarlierQuarantinedFiles(t *testing.T) {
	m := threeSegments(t)
	name := logs(t, m)[0]
	for n := 9; n > 0; n -= 3 {
		starts := offsets(t, m, name)
		b := read(t, m, name)
		b[starts[n-2]+20] ^= 1
		put(t, m, name, b)
		got, _, err := replayWith(t, m, 0, Options{Repair: true})
		require.NoError(t, err)
		require.Len(t, got, n-2)
	}
	all, err := m.List()
	require.NoError(t, err)
	aside := slices.DeleteFunc(all, func(s string) bool { return !strings.HasPrefix(s, name+damagedSuffix) })
	require.Len(t, aside, 3, "%v", aside)
}

// TestPowerCutWhileRepairing checks that a repair can be interrupted at any call and repeated, and that dropped
// records do not reappear.
func TestPowerCutWhileRepairing(t *testing.T) {
	seeds(t, *rounds, func(t *testing.T, rng *rand.Rand) {
		m := threeSegments(t)
		name := logs(t, m)[rng.IntN(3)]
		b := read(t, m, name)
		at := rng.IntN(len(b) - 60)
		b[at] ^= 1
		put(t, m, name, b)
		var want []persist.Record
		_, err := Open(m.Clone(), Options{Repair: true}).Replay(t.Context(), "", 0, collect(&want))
		require.NoError(t, err)
		last := int64(len(want))

		d := vfstest.NewFaults(m)
		d.Inject(func(vfstest.Call) error {
			got, _, err := replayWith(t, m.Clone().Crash(rng), 0, Options{Repair: true})
			require.NoError(t, err)
			require.Equal(t, want, got)
			return nil
		})
		_, _, err = replayWith(t, d, 0, Options{Repair: true})
		require.NoError(t, err)

		failAt := 1 + rng.IntN(25)
		d.Inject(vfstest.FailAt(failAt, errDisk)) // if this hits a sync, durability stays unknown
		l := Open(d, Options{Repair: true})
		if _, err = l.Replay(t.Context(), "", 0, func(persist.Record) error { return nil }); err == nil {
			err = l.Begin(history, last)
		}
		if err != nil {
			require.ErrorIs(t, err, errDisk)
		}
		d.Inject(nil)
		l = Open(m, Options{Repair: true})
		_, err = l.Replay(t.Context(), "", 0, func(persist.Record) error { return nil })
		require.NoError(t, err)
		require.NoError(t, l.Begin(history, last))
		appendSynced(t, l, records(last+1, last+25))
		got, _, err := replay(t, m.Crash(rng), 0)
		require.NoError(t, err)
		require.Equal(t, records(1, last+25), got)
	})
}
