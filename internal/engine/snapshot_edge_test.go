package engine

import (
	"bytes"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/test/testenv"
)

// hookVisitor is a content visitor that calls do before the first element.
type hookVisitor struct {
	content
	do func()
}

func (d *hookVisitor) Element(parts ...[]byte) error {
	if d.do != nil {
		d.do()
		d.do = nil
	}
	return d.content.Element(parts...)
}

// TestSharedBlocksStableDuringVisit overwrites long elements, whose memory a visit shares, while the visit emits
// its last batch.
func TestSharedBlocksStableDuringVisit(t *testing.T) {
	k := key("k")
	long := func(c byte) []byte { return bytes.Repeat([]byte{c}, 20_000) }
	for name, put := range map[string]func(tx *Tx, i, round int) error{
		"fields": func(tx *Tx, i, round int) error {
			_, err := tx.HashPut(k, number(i), long(byte('a'+round)))
			return err
		},
		"members": func(tx *Tx, i, round int) error { return zput(tx, k, long(byte('a'+i)), float64(round)) },
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{Stripes: 1})
			round := func(n int) {
				for i := range 5 {
					change(t, e, func(tx *Tx) error { return put(tx, i, n) })
				}
			}
			round(1)
			was := e.dumpAll()
			c, err := e.TrySnapshot()
			require.NoError(t, err)
			defer c.Close()
			got := &hookVisitor{do: func() { round(2) }}
			require.NoError(t, c.Visit(t.Context(), got))
			require.True(t, was == got.String())
		})
	}
}

// heapNow returns the size of the live heap in bytes.
func heapNow() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestForkDoesNotRetainDeletedObject checks that a fork does not keep alive a collection that its parent grew and
// then deleted.
func TestForkDoesNotRetainDeletedObject(t *testing.T) {
	testenv.Sequential(t)
	e, k := newEngine(t, Options{Stripes: 1}), key("k")
	fill(t, e, 0, k, 1)
	f := e.Fork(clocks.System{})
	t.Cleanup(f.Close)
	was := heapNow()
	fill(t, e, 0, k, 200_000)
	require.NoError(t, e.delete(k))
	require.Less(t, heapNow()-was, int64(1<<20))
	runtime.KeepAlive(f)
}

// TestRenameReleasesPreimage renames a hash during a snapshot and checks that no memory is retained afterward.
func TestRenameReleasesPreimage(t *testing.T) {
	testenv.Sequential(t)
	e, k := newEngine(t, Options{Stripes: 1}), key("k")
	fill(t, e, 0, k, 100_000)
	hour := time.Now().Add(time.Hour).UnixMilli()
	change(t, e, func(tx *Tx) error { return tx.HashDeadline(k, hour, numbers(0, 100_000)...) })
	was := heapNow()
	c, err := e.TrySnapshot()
	require.NoError(t, err)
	require.NoError(t, e.rename(k, key("other")))
	require.NoError(t, c.Visit(t.Context(), new(tally)))
	c.Close()
	require.Less(t, heapNow()-was, int64(1<<20))
	checkAccounts(t, e)
	runtime.KeepAlive(e)
}

func TestSnapshotIDWraps(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	fill(t, e, 1, key("k"), 1)
	e.lastSnapshotID = math.MaxUint32
	c, err := e.TrySnapshot()
	require.NoError(t, err)
	defer c.Close()
	got := new(content)
	require.NoError(t, c.Visit(t.Context(), got))
	require.Equal(t, e.dumpAll(), got.String())
}

// TestRenamedCollectionsAreAccountedFor checks the accounting of renamed collections, whose original embedded
// objects stay allocated.
func TestRenamedCollectionsAreAccountedFor(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	for kind, k := range bigKinds {
		t.Run(k.name, func(t *testing.T) {
			measure := func() float64 {
				e := newEngine(t, Options{})
				defer runtime.KeepAlive(e)
				was := heapNow()
				for i := range 20_000 {
					k := key("name:%08d", i)
					fill(t, e, kind, k, 3)
					require.NoError(t, e.rename(k, key("temp:%08d", i)))
				}
				return float64(e.Memory()) / float64(heapNow()-was)
			}
			ratio := measure()
			if ratio < 0 || ratio > 1.25 { // memory of an earlier test may have been freed during the measurement
				ratio = measure()
			}
			require.InDelta(t, 1, ratio, 0.25)
		})
	}
}
