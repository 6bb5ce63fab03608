package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestOpenPast checks that every position and time can be recovered from any earlier backup together with the
// archive and the directory.
func TestOpenPast(t *testing.T) {
	testenv.Sequential(t)
	dir, archived := t.TempDir(), t.TempDir()
	clock := &stepClock{now: time.UnixMilli(1_800_000_000_000)}
	s, err := store.Open(dir, store.Options{Clock: clock, Durability: store.Durability{Sync: store.SyncAlways}})
	require.NoError(t, err)
	seed := testenv.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	digests, times := []string{digest(t, s)}, []time.Time{clock.now}
	var backups [][]byte
	for i := range 60 {
		clock.advance(time.Second)
		key := fmt.Sprint("k", random.IntN(10))
		switch random.IntN(3) {
		case 0:
			_, err = types.NewSet[string](s, "set"+key).Add(t.Context(), fmt.Sprint(i))
		case 1:
			_, err = types.NewString[string](s, key).SetWith(t.Context(), fmt.Sprint(i), types.SetOptions{Expiry: types.After(time.Hour)})
		default:
			_, err = types.NewList[int](s, "list"+key).PushBack(t.Context(), i, i)
		}
		require.NoError(t, err)
		require.EqualValues(t, i+1, s.Position())
		digests, times = append(digests, digest(t, s)), append(times, clock.now)
		switch i % 20 {
		case 9:
			testenv.LinkSegments(t, dir, archived)
			require.NoError(t, s.Save(t.Context())) // deletes the segments from dir
		case 19:
			var b bytes.Buffer
			_, err := s.Backup(t.Context(), &b)
			require.NoError(t, err)
			backups = append(backups, b.Bytes())
		}
	}
	require.NoError(t, s.Close())
	past := func(backup []byte, p store.Point, dirs ...string) (string, error) {
		var b io.Reader
		if backup != nil {
			b = bytes.NewReader(backup)
		}
		s, err := store.OpenPast(t.Context(), b, p, store.Options{Clock: clock}, dirFSs(dirs)...)
		if err != nil {
			return "", err
		}
		return digest(t, s), s.Close()
	}
	for i, backup := range slices.Insert(backups, 0, nil) {
		for position := 1; position < len(digests); position++ {
			for _, p := range []store.Point{{Position: int64(position)}, {Time: times[position]}, {Time: times[position].Add(time.Second - time.Millisecond)}} {
				d, err := past(backup, p, archived, dir)
				if position < 20*i {
					require.ErrorIs(t, err, store.ErrBackupTooNew)
					continue
				}
				require.NoError(t, err)
				require.Equal(t, digests[position], d, "%v", p)
			}
		}
	}
	_, err = past(nil, store.Point{Position: 61}, archived, dir)
	require.ErrorIs(t, err, persist.ErrGap)
	_, err = past(nil, store.Point{Position: 40}, dir)
	require.ErrorIs(t, err, persist.ErrGap)
	_, err = past(nil, store.Point{}, dir)
	require.ErrorIs(t, err, store.ErrOptions)
}

// stepClock is a clock that changes only when a test sets it. Its timers never fire.
type stepClock struct {
	mu  sync.Mutex // the store reads now in the background; the test's goroutine may read it without the lock
	now time.Time
}

func (c *stepClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *stepClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

func (c *stepClock) AfterFunc(time.Duration, func()) store.Timer { return silent{} }

type silent struct{}

func (silent) Stop() bool { return true }

func dirFSs(dirs []string) (all []fs.FS) {
	for _, dir := range dirs {
		all = append(all, os.DirFS(dir))
	}
	return all
}

// TestOpenPastWithoutLogReportsGap checks that writes made without a log cause ErrGap instead of being silently
// omitted.
func TestOpenPastWithoutLogReportsGap(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{Durability: store.Durability{NoLog: true}})
	require.NoError(t, err)
	var backup bytes.Buffer
	_, err = s.Backup(t.Context(), &backup)
	require.NoError(t, err)
	require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), "1"))
	require.NoError(t, s.Save(t.Context()))
	require.NoError(t, s.Close())
	for _, from := range []io.Reader{&backup, nil} {
		_, err = store.OpenPast(t.Context(), from, store.Point{Time: time.Now().Add(time.Hour)}, store.Options{}, os.DirFS(dir))
		require.ErrorIs(t, err, persist.ErrGap)
	}
}

// TestOpenPastAcrossRestore checks that a backup from before a restore does not yield the abandoned data for a time
// after it, and still yields the data before it.
func TestOpenPastAcrossRestore(t *testing.T) {
	for name, want := range map[string]error{"same directory": persist.ErrGap, "new directory": persist.ErrHistory} {
		t.Run(name, func(t *testing.T) {
			dir, archived := t.TempDir(), t.TempDir()
			clock := &stepClock{now: time.UnixMilli(1_800_000_000_000)}
			options := store.Options{Clock: clock, Durability: store.Durability{Sync: store.SyncAlways}}
			s, err := store.Open(dir, options)
			require.NoError(t, err)
			write := func(key string) (at time.Time, state string, backup []byte) {
				clock.advance(time.Second)
				put(t, s, key)
				var b bytes.Buffer
				_, err := s.Backup(t.Context(), &b)
				require.NoError(t, err)
				return clock.now, digest(t, s), b.Bytes()
			}
			_, _, monday := write("monday")
			before, stateBefore, _ := write("before")
			write("mistake")
			if errors.Is(want, persist.ErrHistory) {
				require.NoError(t, s.Close())
				require.NoError(t, os.CopyFS(archived, os.DirFS(dir)))
				dir = t.TempDir()
				s, err = store.Open(dir, options)
				require.NoError(t, err)
			}
			testenv.LinkSegments(t, dir, archived)
			require.NoError(t, s.Restore(t.Context(), bytes.NewReader(monday)))
			_, _, tuesday := write("tuesday")
			after, stateAfter, _ := write("after")
			require.NoError(t, s.Close())

			require.Equal(t, stateBefore, past(t, monday, store.Point{Time: before}, archived, dir))
			require.Equal(t, stateAfter, past(t, tuesday, store.Point{Time: after}, archived, dir))
			_, err = openPast(t, monday, store.Point{Time: after}, archived, dir)
			require.ErrorIs(t, err, want)
			require.NotErrorIs(t, err, persist.ErrCorrupt)
		})
	}
}
