package store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// volumes has functions that create a disk of the given size.
var volumes = map[string]func(t *testing.T, size int64) vfs.FS{
	"simulated": func(_ *testing.T, size int64) vfs.FS {
		m := vfstest.NewMem()
		m.SetLimit(size)
		return vfstest.NewFaults(m)
	},
}

func onVolumes(t *testing.T, size int64, test func(*testing.T, vfs.FS)) {
	for name, create := range volumes {
		t.Run(name, func(t *testing.T) {
			if name != "simulated" && testenv.Race(true, false) {
				testenv.SkipShort(t, "repeats the test on another volume, which the race detector makes slow")
			}
			test(t, create(t, size))
		})
	}
}

func openOn(t *testing.T, d vfs.FS, o store.Options) *store.Store {
	t.Helper()
	s, err := openIn(t.Context(), d, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// reopenOn closes s, opens its directory d again, and checks that the data is unchanged.
func reopenOn(t *testing.T, s *store.Store, d vfs.FS) *store.Store {
	t.Helper()
	want, err := s.Digest(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.Close())
	s = openOn(t, d, store.Options{})
	got, err := s.Digest(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, got)
	return s
}

// setNoise stores an incompressible value, which depends on version, under the key with the given number.
func setNoise(ctx context.Context, db store.DB, key, version, size int) error {
	var seed [32]byte
	copy(seed[:], strconv.Itoa(key)+" "+strconv.Itoa(version))
	value := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(value)
	return types.NewString[[]byte](db, strconv.Itoa(key)).Set(ctx, value)
}

// fillWithKeys adds keys until the disk is full, and returns their number.
func fillWithKeys(t *testing.T, s *store.Store, size int) (keys int) {
	t.Helper()
	for ; ; keys++ {
		if err := setNoise(t.Context(), s, keys, 0, size); err != nil {
			requireFull(t, err)
			return keys
		}
	}
}

// fillWithFile creates a file that takes all free space, and returns a function that removes it.
func fillWithFile(t *testing.T, d vfs.FS) (remove func()) {
	f, err := d.Create("other")
	require.NoError(t, err)
	for err == nil {
		_, err = f.Write(make([]byte, 1<<20))
	}
	require.NoError(t, f.Close())
	return func() { require.NoError(t, d.Remove("other")) }
}

func requireFull(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, store.ErrDisk)
	require.ErrorIs(t, err, syscall.ENOSPC)
}

func requireResumes(t *testing.T, s *store.Store) {
	t.Helper()
	require.Eventually(t, func() bool { return s.PersistenceStatus().LogErr == nil && setNoise(t.Context(), s, -1, 0, 10) == nil },
		testenv.HangTimeout, 5*time.Millisecond)
}

// TestSmallVolumeAcceptsAllWrites overwrites data many times on a volume of three times its size plus 4 MiB.
func TestSmallVolumeAcceptsAllWrites(t *testing.T) {
	testenv.Slow(t)
	scale := testenv.Long(8, 1)
	for name, c := range map[string]struct {
		keys, size, writers int
		sync                store.Sync
	}{
		"little data":  {100, 1000, 1, store.SyncEverySecond},
		"much data":    {testenv.Race(400, 1000) * scale, 4000, 4, store.SyncEverySecond},
		"one value":    {1, scale * 6 << 20, 2, store.SyncEverySecond},
		"many writers": {1, 1 << 20, 32, store.SyncEverySecond},
		"always":       {2, 1 << 20, 8, store.SyncAlways},
		"never":        {2, 1 << 20, 8, store.SyncNever},
	} {
		t.Run(name, func(t *testing.T) {
			if c.size > 1<<20 {
				testenv.SkipShort(t, "has very large values")
			}
			volume := 3*c.keys*c.size + 4<<20
			onVolumes(t, int64(volume), func(t *testing.T, d vfs.FS) {
				s := openOn(t, d, store.Options{Durability: store.Durability{Sync: c.sync}})
				errs, writes := make([]error, c.writers), testenv.Short(5, 2)*volume/c.size+c.writers
				var writers sync.WaitGroup
				for w := range errs {
					writers.Go(func() {
						for i := w; i < writes && errs[w] == nil; i += c.writers {
							errs[w] = setNoise(t.Context(), s, i%c.keys, i, c.size)
						}
					})
				}
				writers.Wait()
				require.NoError(t, errors.Join(errs...))
				require.NoError(t, s.Save(t.Context()))
				reopenOn(t, s, d)
			})
		})
	}
}

// TestSmallVolumeLosesNoAcknowledgedWrite cuts the power before each disk operation. Some of the transactions are too
// large for the log.
func TestSmallVolumeLosesNoAcknowledgedWrite(t *testing.T) {
	ctx, m := t.Context(), vfstest.NewMem()
	m.SetLimit(256 << 10)
	d := vfstest.NewFaults(m)
	s := openOn(t, d, store.Options{Durability: store.Durability{Sync: store.SyncAlways}})
	var mu sync.Mutex
	var acknowledged int64
	images := map[*vfstest.Mem]int64{}
	d.Inject(func(vfstest.Call) error {
		mu.Lock()
		defer mu.Unlock()
		images[m.Clone()] = acknowledged
		return nil
	})
	for i, values := range []int{1, 3, 30, 1, 4, 4, 30, 30, 2, 1} {
		require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			_, err := types.NewCounter(tx, "n").Incr(ctx)
			for v := range values {
				err = errors.Join(err, setNoise(ctx, tx, 0, i*100+v, 10_000))
			}
			return err
		}))
		mu.Lock()
		acknowledged++
		mu.Unlock()
	}
	require.NoError(t, s.Close())
	seed := testenv.Seed(t)
	for image, want := range images {
		s := openOn(t, image.Crash(rand.New(rand.NewPCG(seed, uint64(want)))), store.Options{})
		got, _, err := types.NewCounter(s, "n").Get(ctx)
		require.NoError(t, errors.Join(err, s.Close()))
		require.GreaterOrEqual(t, got, want)
	}
}

func TestSmallVolumeKeepsSnapshots(t *testing.T) {
	onVolumes(t, 2<<20, func(t *testing.T, d vfs.FS) {
		ctx := t.Context()
		s := openOn(t, d, store.Options{Durability: store.Durability{KeepSnapshots: 3}})
		for i := range 1000 {
			require.NoError(t, setNoise(ctx, s, i%20, i, 5000))
		}
		want := digest(t, s)
		require.NoError(t, s.Close())
		names, err := d.List()
		require.NoError(t, err)
		require.Equal(t, 3, strings.Count(strings.Join(names, " "), ".rsnap"))
		require.Equal(t, want, digest(t, openOn(t, d, store.Options{})))
	})
}

func TestDeletingKeysFreesFullVolume(t *testing.T) {
	for _, size := range []int{testenv.Race(1000, 100), 20_000} {
		onVolumes(t, 2<<20, func(t *testing.T, d vfs.FS) {
			ctx, log := t.Context(), new(oracle.LogBuffer)
			s := openOn(t, d, store.Options{Logger: log.Logger()})
			keys := fillWithKeys(t, s, size)
			require.Greater(t, keys*size, 2<<20/3)
			requireFull(t, s.PersistenceStatus().LogErr)

			s = reopenOn(t, s, d)
			require.Contains(t, log.String(), "delete keys or free disk space")
			for i := range keys / 4 {
				_, err := s.Delete(ctx, strconv.Itoa(i))
				require.NoError(t, err)
			}
			require.NoError(t, setNoise(ctx, s, 0, 1, size))

			fillWithKeys(t, s, size)
			require.NoError(t, s.FlushAll(ctx))
			require.NoError(t, setNoise(ctx, s, 0, 2, size))
			reopenOn(t, s, d)
		})
	}
}

func TestLogsFullVolume(t *testing.T) {
	onVolumes(t, 2<<20, func(t *testing.T, d vfs.FS) {
		log := new(oracle.LogBuffer)
		s := openOn(t, d, store.Options{Logger: log.Logger()})
		fillWithKeys(t, s, 20_000)
		require.NoError(t, s.FlushAll(t.Context()))
		requireResumes(t, s)
		require.NoError(t, s.Close())
		require.Regexp(t, `(?s)ERROR msg="disk is full".*INFO msg="disk has room again"`, log.String())
	})
}

// TestDeletingKeysFreesFullReplica follows a primary whose data outgrows the replica's volume for a while.
func TestDeletingKeysFreesFullReplica(t *testing.T) {
	for name, initial := range map[string]int{"stream": 0, "full sync": 300} {
		t.Run(name, func(t *testing.T) {
			onVolumes(t, 2<<20, func(t *testing.T, d vfs.FS) {
				ctx, primary := t.Context(), openOn(t, vfstest.NewMem(), store.Options{})
				grow := func(keys int) {
					for i := range keys {
						require.NoError(t, setNoise(ctx, primary, i, 0, 10_000))
					}
				}
				grow(initial)
				replica := openOn(t, d, store.Options{Follower: true})
				p, r := serveNode(t, primary), serveNode(t, replica)
				p.Must("CONFIG SET repl-backlog-size 8mb")
				r.Follow(p.Addr)
				r.CatchUp(p)
				grow(301)
				r.CatchUp(p)
				require.ErrorIs(t, replica.PersistenceStatus().LogErr, syscall.ENOSPC)
				p.Must("DEL 0")
				require.Equal(t, "0", p.Must("WAIT 1 100"))

				// One transaction, because a snapshot halfway through could leave no room for the next.
				p.Must("EVAL", "for i = 1, 249 do redis.call('DEL', i) end return 0", "0")
				p.Until("the replica acknowledges", func() bool { return p.Must("WAIT 1 100") == "1" })
				r.Must("REPLICAOF NO ONE")
				requireResumes(t, replica)
				require.Equal(t, "52", serveNode(t, reopenOn(t, replica, d)).Must("DBSIZE"))
			})
		})
	}
}

func serveNode(t *testing.T, s *store.Store) *oracle.Node {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(s, resp.Options{})
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	return oracle.NodeAt(t, l.Addr().String())
}

func TestFullVolumeAcceptsOnlyRemovals(t *testing.T) {
	ctx, m := t.Context(), vfstest.NewMem()
	m.SetLimit(2 << 20)
	s := openOn(t, m, store.Options{})
	list := types.NewList[string](s, "list")
	_, err := list.PushBack(ctx, "a", "b", "c", "d")
	require.NoError(t, err)
	fillWithKeys(t, s, 20_000)

	_, _, err = list.PopFront(ctx)
	require.NoError(t, err)
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		_, _, err := list.In(tx).PopFront(ctx)
		return err
	}))
	requireFull(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return setNoise(ctx, tx, -1, 0, 1) }))
	popped, err := script.New[string]("return redis.call('LPOP', KEYS[1])").Run(ctx, s, []string{"list"})
	require.NoError(t, err)
	require.Equal(t, "c", popped)
	_, err = script.New[int]("return redis.call('LPUSH', KEYS[1], 1)").Run(ctx, s, []string{"list"})
	require.ErrorIs(t, err, store.ErrDisk)
	reopenOn(t, s, m)
}

func TestDeletingValueLargerThanVolume(t *testing.T) {
	onVolumes(t, 1<<20, func(t *testing.T, d vfs.FS) {
		ctx, s := t.Context(), openOn(t, d, store.Options{})
		require.NoError(t, setNoise(ctx, s, 0, 0, 1000))
		require.ErrorIs(t, setNoise(ctx, s, 1, 0, 2<<20), store.ErrNotDurable)
		requireFull(t, setNoise(ctx, s, 2, 0, 1))
		_, _, err := types.NewList[string](s, "list").PopFront(ctx)
		requireFull(t, err)
		_, err = s.Delete(ctx, "1")
		require.NoError(t, err)
		requireResumes(t, s)
		reopenOn(t, s, d)
	})
}

func TestDeletingKeysFreesFullVolumeWithoutLog(t *testing.T) {
	onVolumes(t, 1<<20, func(t *testing.T, d vfs.FS) {
		ctx, s := t.Context(), openOn(t, d, store.Options{Durability: store.Durability{NoLog: true}})
		require.NoError(t, setNoise(ctx, s, 0, 0, 2<<20))
		require.NoError(t, s.SaveInBackground())
		require.Eventually(t, func() bool { return setNoise(ctx, s, 1, 0, 1) != nil }, testenv.HangTimeout, time.Millisecond)
		require.NoError(t, s.FlushAll(ctx))
		require.NoError(t, setNoise(ctx, s, 1, 0, 1))
	})
}

func TestOpenOnFullVolume(t *testing.T) {
	onVolumes(t, 4<<20, func(t *testing.T, d vfs.FS) {
		ctx, s := t.Context(), openOn(t, d, store.Options{})
		require.NoError(t, types.NewString[string](s, "k").Set(ctx, "stored"))
		require.NoError(t, s.Close())
		remove := fillWithFile(t, d)

		s = reopenOn(t, openOn(t, d, store.Options{}), d)
		requireFull(t, setNoise(ctx, s, 0, 0, 1))
		requireFull(t, s.FlushAll(ctx))
		require.ErrorIs(t, s.PersistenceStatus().LogErr, syscall.ENOSPC)
		v, _, err := types.NewString[string](s, "k").Get(ctx)
		require.NoError(t, err)
		require.Equal(t, "stored", v)
		var backup bytes.Buffer
		_, err = s.Backup(ctx, &backup)
		require.NoError(t, err)
		require.Contains(t, backup.String(), "stored")

		remove()
		requireResumes(t, s)
		reopenOn(t, s, d)
	})
}

func TestVolumeFillsWhileOpen(t *testing.T) {
	onVolumes(t, 4<<20, func(t *testing.T, d vfs.FS) {
		ctx, s := t.Context(), openOn(t, d, store.Options{})
		remove := fillWithFile(t, d)
		var err error
		for i := 0; !errors.Is(err, store.ErrDisk); i++ {
			err = setNoise(ctx, s, i%10, i, 1000)
		}
		requireFull(t, err)
		_, err = s.Backup(ctx, io.Discard)
		require.NoError(t, err)
		remove()
		requireResumes(t, s)
		reopenOn(t, s, d)
	})
}

// TestKilledRewriteLeavesNoGarbage restarts a store that died before it deleted the files that a rewrite had replaced.
func TestKilledRewriteLeavesNoGarbage(t *testing.T) {
	ctx, m := t.Context(), vfstest.NewMem()
	d := vfstest.NewFaults(m)
	s := openOn(t, d, store.Options{})
	for version := range 2 {
		require.NoError(t, setNoise(ctx, s, 0, version, 300_000))
		require.NoError(t, s.Save(ctx))
		d.Inject(vfstest.Fail(syscall.EIO, vfstest.OpRemove))
	}
	m = m.Kill()
	m.SetLimit(920_000)
	s = openOn(t, m, store.Options{})
	for version := range 10 {
		require.NoError(t, setNoise(ctx, s, 0, version, 300_000))
	}
	reopenOn(t, s, m)
}

func TestFailedSnapshotIsRetriedBeforeRuleIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, d := t.Context(), volumes["simulated"](t, 1<<20)
		s := openOn(t, d, store.Options{Durability: store.Durability{NoLog: true}})
		remove := fillWithFile(t, d)
		require.NoError(t, s.SaveInBackground())
		time.Sleep(time.Second)
		requireFull(t, setNoise(ctx, s, 0, 0, 1))
		remove()
		time.Sleep(10 * time.Second)
		require.NoError(t, setNoise(ctx, s, 0, 0, 1))
	})
}
