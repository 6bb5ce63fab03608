package simulation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// counted returns a closed backup that starts with a snapshot at position 1, in which "a" is set to each position up to
// last, once a second. It also returns the time of position 1.
func counted(t *testing.T, last int) (*cloud, time.Time) {
	began := time.Now()
	_, disk := closedBackup(t)
	c := newCloud()
	s := open(t, disk, options(c))
	for position := 2; position <= last; position++ {
		sleep(time.Second)
		upload(t, s, "a", fmt.Sprint(position))
	}
	require.NoError(t, s.Close())
	return c, began
}

func TestEveryMomentCanBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := counted(t, 20)
		for position := int64(1); position <= 20; position++ {
			at := began.Add(time.Duration(position-1) * time.Second)
			for _, p := range []store.Point{{Position: position}, {Time: at}, {Time: at.Add(999 * time.Millisecond)}} {
				got, err := contentsAt(t, c, p)
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(position), got["a"], "at %+v", p)
			}
		}

		for _, p := range []store.Point{{Position: 21}, {Time: began.Add(-time.Millisecond)}, {Time: time.Unix(0, 0)}} {
			_, err := contentsAt(t, c, p)
			require.ErrorIs(t, err, persist.ErrGap, "at %+v", p)
		}
		for _, p := range []store.Point{{Position: -1}, {Position: 1, Time: began}} {
			_, err := contentsAt(t, c, p)
			require.ErrorIs(t, err, store.ErrOptions, "at %+v", p)
		}
		_, err := contentsAt(t, newCloud(), store.Point{})
		require.ErrorIs(t, err, persist.ErrNoSnapshot)

		report, err := bucket.Verify(t.Context(), c)
		require.NoError(t, err)
		want := bucket.Report{
			Oldest: began.UTC(), Newest: began.Add(19 * time.Second).UTC(), Position: 20, Closed: true, Snapshots: 1, Records: 19,
		}
		require.Equal(t, want, report)
	})
}

func TestMomentBeforeRestoreCanBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		s := open(t, vfstest.NewMem(), options(c))
		var empty bytes.Buffer
		_, err := s.Backup(t.Context(), &empty)
		require.NoError(t, err)
		set(t, s, "a", "1")
		sleep(time.Hour)

		require.NoError(t, s.Restore(t.Context(), &empty))
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
		got, err := contentsAt(t, c, store.Point{Time: time.Now().Add(-time.Second)})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"a": "1"}, got)
	})
}

func TestCorruptionIsNeverRestored(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		original, _ := counted(t, 3)
		reset := original.names("log/")[1] // a restore does not need it, because it has no records
		requireCorrupt := func(c *cloud, what string) {
			_, err := bucket.Verify(t.Context(), c)
			require.ErrorIs(t, err, persist.ErrCorrupt, what)
			got, err := contentsAt(t, c, store.Point{})
			if strings.HasPrefix(what, reset) {
				require.NoError(t, err, what)
				require.Equal(t, map[string]string{"a": "3"}, got)
				return
			}
			require.ErrorIs(t, err, persist.ErrCorrupt, what)
		}

		// The first claim precedes the snapshot, so no restore needs it.
		names := original.names("")[1:]
		for i, name := range names {
			o, _ := original.get(name)
			for at := 0; at < len(o.content); at += 11 {
				c := original.clone()
				flipped := slices.Clone(o.content)
				flipped[at] ^= 1
				c.put(name, flipped)
				requireCorrupt(c, fmt.Sprintf("%s with a flipped bit at %d", name, at))
				c.put(name, o.content[:at])
				requireCorrupt(c, fmt.Sprintf("%s truncated at %d", name, at))
			}

			c := original.clone()
			c.put(name, append(slices.Clone(o.content), 1))
			requireCorrupt(c, name+" with an extra byte")
			if isHead := i == len(names)-2; isHead {
				continue
			}
			c.remove(name)
			requireCorrupt(c, name+" removed")
			if name == reset {
				continue
			}
			disk := vfstest.NewMem()
			_, err := openIn(t.Context(), disk, options(c))
			require.ErrorIs(t, err, persist.ErrCorrupt)
			require.False(t, hasData(t, disk))
			require.Len(t, c.names(""), len(names), "a failed restore should not claim the backup")
		}
	})
}

func TestEntryOfAnotherBackupIsDetected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := counted(t, 5)
		other, _ := counted(t, 5)
		for _, name := range c.names("log/")[1:] {
			mixed := c.clone()
			o, _ := other.get(name)
			mixed.put(name, o.content)
			_, err := contentsAt(t, mixed, store.Point{})
			require.ErrorIs(t, err, persist.ErrCorrupt, name)
		}
	})
}

func TestMomentsBeforeCorruptionCanBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, _ := counted(t, 12)
		for lost := int64(2); lost <= 12; lost++ {
			c := original.clone()
			c.remove(c.names("log/")[lost]) // after the claim and the snapshot's entry
			for position := int64(1); position < 12; position++ {
				got, err := contentsAt(t, c, store.Point{Position: position})
				if position >= lost {
					require.ErrorIs(t, err, persist.ErrCorrupt)
					continue
				}
				require.NoError(t, err, "position %d without %d", position, lost)
				require.Equal(t, fmt.Sprint(position), got["a"])
			}
		}
	})
}

func TestMomentsAfterCorruptionCanBeOpenedFromLaterSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		s := open(t, vfstest.NewMem(), options(c))
		for position := 1; position <= 24; position++ {
			if position == 21 {
				sleep(day) // the next write causes a snapshot
			}
			upload(t, s, "a", fmt.Sprint(position))
			sleep(time.Second)
		}

		c.remove(c.names("log/")[5:18]...)
		got, err := contentsAt(t, c, store.Point{Position: 22})
		require.NoError(t, err)
		require.Equal(t, "22", got["a"])
	})
}

// A wrappedReads is a bucket that passes the content of each object through a function.
type wrappedReads struct {
	persist.Bucket
	wrap func(io.Reader) io.Reader
}

func (b wrappedReads) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	content, err := b.Bucket.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(b.wrap(content)), nil
}

func TestBrokenDownloadIsNotCorruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := counted(t, 3)
		for _, name := range c.names("")[1:] {
			o, _ := c.get(name)
			_, err := bucket.Verify(t.Context(), wrappedReads{c, func(r io.Reader) io.Reader {
				content, _ := io.ReadAll(r)
				if !bytes.Equal(content, o.content) {
					return bytes.NewReader(content)
				}
				return io.MultiReader(bytes.NewReader(content[:len(content)-3]), iotest.ErrReader(io.ErrUnexpectedEOF))
			}})
			require.ErrorIs(t, err, io.ErrUnexpectedEOF, name)
			require.NotErrorIs(t, err, persist.ErrCorrupt, name)
		}
	})
}

func TestVerifyWhileWriterDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		o := options(c)
		o.Backup.Retention = 2 * time.Second
		s := open(t, vfstest.NewMem(), o)
		require.NoError(t, keepWriting(s, 10*time.Second))

		// Everything that the first head refers to is deleted just after it has been read.
		overtake := sync.OnceFunc(func() { require.NoError(t, keepWriting(s, 10*time.Second)) })
		report, err := bucket.Verify(t.Context(), wrappedReads{c, func(r io.Reader) io.Reader {
			overtake()
			return r
		}})
		require.NoError(t, err)
		require.Greater(t, report.Position, int64(150))
	})
}
