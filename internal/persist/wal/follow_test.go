package wal

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// readRange returns copies of the records that l.Read yields.
func readRange(l *Log, history string, after, upTo int64) (got []persist.Record, err error) {
	err = l.Read(history, after, upTo, func(batch []persist.Record) bool {
		for _, r := range batch {
			r.Effects = bytes.Clone(r.Effects)
			got = append(got, r)
		}
		return true
	})
	return got, err
}

func TestReadYieldsEveryRange(t *testing.T) {
	l := begin(t, vfstest.NewMem(), Options{SegmentSize: 500}, 0)
	for last := int64(3); last <= 30; last += 3 {
		appendSynced(t, l, records(last-2, last))
	}
	for after := range int64(30) {
		for upTo := after + 1; upTo <= 30; upTo++ {
			got, err := readRange(l, history, after, upTo)
			require.NoError(t, err)
			require.Equal(t, records(after+1, upTo), got)
		}
	}

	got, err := readRange(l, history, 28, math.MaxInt64)
	require.ErrorIs(t, err, persist.ErrGap)
	require.Equal(t, records(29, 30), got)
	require.NoError(t, l.Close())
}

func TestReadContinuesWithoutScanning(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	l := begin(t, faults, Options{}, 0)
	appendSynced(t, l, records(1, 1000))
	_, err := readRange(l, history, 0, 1000)
	require.NoError(t, err)

	appendSynced(t, l, records(1001, 1001))
	read := 0
	faults.Inject(func(c vfstest.Call) error {
		read += c.Bytes
		return nil
	})
	got, err := readRange(l, history, 1000, 1001)
	require.NoError(t, err)
	require.Equal(t, records(1001, 1001), got)
	require.Less(t, read, headerSize+maxHead+len(got[0].Effects))
	require.NoError(t, l.Close())
}

func TestReadStopsAtGap(t *testing.T) {
	l := begin(t, vfstest.NewMem(), Options{}, 0)
	appendSynced(t, l, records(1, 5))
	require.NoError(t, l.Begin(history, 7))
	appendSynced(t, l, records(8, 9))

	got, err := readRange(l, history, 3, 9)
	require.ErrorIs(t, err, persist.ErrGap)
	require.Equal(t, records(4, 5), got)
	for _, after := range []int64{5, 6} {
		got, err = readRange(l, history, after, 9)
		require.ErrorIs(t, err, persist.ErrGap)
		require.Empty(t, got)
	}
	_, err = readRange(l, strings.Repeat("f", 32), 7, 9)
	require.ErrorIs(t, err, persist.ErrGap)
	require.NoError(t, l.Close())
}

func TestRetainDelaysTrim(t *testing.T) {
	d := vfstest.NewMem()
	l := begin(t, d, Options{}, 0)
	for last := int64(10); last <= 30; last += 10 {
		appendSynced(t, l, records(last-9, last))
		require.NoError(t, l.Begin(history, last))
	}
	l.Retain(history, 10)
	require.NoError(t, l.Trim(30))
	require.Len(t, logs(t, d), 3)
	require.Equal(t, int64(len(read(t, d, logs(t, d)[0]))+len(read(t, d, logs(t, d)[1]))), l.RetainedSize())
	got, err := readRange(l, history, 10, 30)
	require.NoError(t, err)
	require.Equal(t, records(11, 30), got)

	l.Retain(history, 29)
	require.Len(t, logs(t, d), 2)
	l.Retain("", 0)
	require.Len(t, logs(t, d), 1)
	require.Zero(t, l.RetainedSize())
	require.NoError(t, l.Close())
}
