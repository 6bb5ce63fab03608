package store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

const (
	secretValue = "4f1c9a-Zq7/secret"
	purgeAge    = 24 * time.Hour
)

// A purgeTest is a store whose files can be searched for the secret.
type purgeTest struct {
	*testing.T
	path  string
	dir   vfs.FS
	opts  store.Options
	store *store.Store
}

// runPurgeTest runs test in virtual time. The directory is real, so that the store has a memory-mapped tail.
func runPurgeTest(t *testing.T, d store.Durability, test func(*purgeTest)) {
	path := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		dir, err := vfs.OS(path)
		require.NoError(t, err)
		p := &purgeTest{T: t, path: path, dir: dir}
		p.opts = store.Options{Durability: d, Logger: slog.New(slog.DiscardHandler)}
		p.open()
		test(p)
	})
}

func (p *purgeTest) open() {
	p.store = openOn(p.T, p.dir, p.opts)
	bridge.Persistence(p.store).SetCompression(false) // lets the test search the snapshots
}

// restartAfter closes the store, and opens it again after the pause.
func (p *purgeTest) restartAfter(pause time.Duration) {
	require.NoError(p, p.store.Close())
	time.Sleep(pause)
	p.open()
}

func (p *purgeTest) set(key, value string) {
	require.NoError(p, types.NewString[string](p.store, key).Set(p.Context(), value))
}

func (p *purgeTest) save() { require.NoError(p, p.store.Save(p.Context())) }

// leaveSecret writes the secret and overwrites it.
func (p *purgeTest) leaveSecret() {
	p.set("key", secretValue)
	p.set("key", "public")
}

// filesWithSecretAfter lets d pass, and returns the files that then hold the secret.
func (p *purgeTest) filesWithSecretAfter(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	return p.filesWithSecret()
}

func (p *purgeTest) filesWithSecret() (names []string) {
	for _, name := range filesIn(p.T, p.dir, "*") {
		if name == "LOCK" {
			continue
		}
		f, err := p.dir.Open(name)
		require.NoError(p, err)
		content, err := io.ReadAll(f)
		require.NoError(p, errors.Join(err, f.Close()))
		if bytes.Contains(content, []byte(secretValue)) {
			names = append(names, name)
		}
	}
	return names
}

// requirePurgeAfter checks that the secret leaves the directory after d, to within a minute.
func (p *purgeTest) requirePurgeAfter(d time.Duration) {
	p.Helper()
	require.NotEmpty(p, p.filesWithSecretAfter(d-time.Minute), "the purge must not be early")
	require.Empty(p, p.filesWithSecretAfter(2*time.Minute))
}

func TestPurgeRemovesOldValues(t *testing.T) {
	for name, change := range map[string]func(*purgeTest){
		"overwritten": (*purgeTest).leaveSecret,
		"deleted from the snapshot": func(p *purgeTest) {
			p.set("key", secretValue)
			p.save()
			time.Sleep(3 * purgeAge)
			_, err := types.NewString[string](p.store, "key").Delete(p.Context())
			require.NoError(p, err)
		},
		"expired in the snapshot": func(p *purgeTest) {
			require.NoError(p, types.NewString[string](p.store, "key").SetFor(p.Context(), secretValue, 3*purgeAge))
			p.save()
			time.Sleep(3 * purgeAge)
		},
		"expired while the store was closed": func(p *purgeTest) {
			require.NoError(p, types.NewString[string](p.store, "key").SetFor(p.Context(), secretValue, time.Hour))
			p.save()
			p.restartAfter(2 * time.Hour)
		},
		"followed by a write every hour": func(p *purgeTest) {
			p.leaveSecret()
			for i := range 30 {
				timer := time.AfterFunc(time.Duration(i)*time.Hour, func() { p.set("other", "value") })
				p.Cleanup(func() { timer.Stop() })
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
				change(p)
				p.requirePurgeAfter(purgeAge)
				reopenOn(p.T, p.store, p.dir)
			})
		})
	}
}

func TestPurgeOnFollower(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		p.opts.Follower = true
		p.restartAfter(0)
		primary := newPrimary(p, store.Options{})
		key := types.NewString[string](primary, "key")
		require.NoError(p, key.Set(p.Context(), secretValue))
		follow(p, primary, p.store.Follower(), replicate.Options{})
		requireEqual(p, primary, p.store)

		time.Sleep(time.Hour)
		require.NoError(p, key.Set(p.Context(), "public"))
		p.requirePurgeAfter(purgeAge)
		requireEqual(p, primary, p.store)
	})
}

func TestPurgeOnRedisReplica(t *testing.T) {
	primary := newPrimary(t, store.Options{})
	key := types.NewString[string](primary, "key")
	host, port, err := net.SplitHostPort(serveNode(t, primary).Addr)
	require.NoError(t, err)

	clock := redistest.NewClock(time.Time{})
	replica := &purgeTest{T: t, dir: vfstest.NewMem(), opts: store.Options{Clock: clock}}
	replica.open()
	conn, err := oracle.Dial(serveNode(t, replica.store).Addr, 2)
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.Do("REPLICAOF", host, port)
	require.NoError(t, err)
	for _, value := range []string{secretValue, "public"} {
		require.NoError(t, key.Set(t.Context(), value))
		require.Eventually(t, func() bool {
			got, _, _ := types.NewString[string](replica.store, "key").Get(t.Context())
			return got == value
		}, testenv.HangTimeout, time.Millisecond)
	}
	require.NoError(t, replica.store.Sync(t.Context()))
	require.NotEmpty(t, replica.filesWithSecret())

	require.Eventually(t, func() bool {
		clock.Advance(time.Hour)
		return replica.store.PersistenceStatus().Rewrite.Count > 0
	}, testenv.HangTimeout, time.Millisecond)
	require.Empty(t, replica.filesWithSecret())
}

func TestPurgeWithoutLog(t *testing.T) {
	t.Run("old snapshot", func(t *testing.T) {
		runPurgeTest(t, store.Durability{NoLog: true}, func(p *purgeTest) {
			require.NoError(p, types.NewString[string](p.store, "key").SetFor(p.Context(), secretValue, 3*purgeAge))
			p.save()
			p.requirePurgeAfter(3 * purgeAge) // the default save rules apply to the expiration
		})
	})
	t.Run("log of an earlier run", func(t *testing.T) {
		runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
			p.leaveSecret()
			p.opts.NoLog = true
			p.opts.Save = []store.SaveRule{{After: time.Hour, Changes: 1000}}
			p.restartAfter(time.Hour)
			p.requirePurgeAfter(purgeAge - time.Hour)
			reopenOn(p.T, p.store, p.dir)
		})
	})
	t.Run("log disabled at run time", func(t *testing.T) {
		runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
			manager := bridge.Persistence(p.store)
			p.leaveSecret()
			require.NoError(p, manager.SetLog(p.Context(), false))
			p.save()
			require.Empty(p, p.filesWithSecretAfter(0))

			require.NoError(p, manager.SetLog(p.Context(), true))
			p.set("key", "later")
			reopenOn(p.T, p.store, p.dir)
		})
	})
}

func TestSaveRemovesOldValuesAtOnce(t *testing.T) {
	for _, command := range []string{"SAVE", "BGSAVE", "BGREWRITEAOF"} {
		t.Run(command, func(t *testing.T) {
			runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
				server := resp.NewServer(p.store, resp.Options{})
				defer func() { require.NoError(p, server.Close()) }()
				conn, err := server.Dial(p.Context(), "", "")
				require.NoError(p, err)
				defer func() { _ = conn.Close() }()

				p.leaveSecret()
				_, err = io.WriteString(conn, command+"\r\n")
				require.NoError(p, err)
				reply := make([]byte, 100)
				_, err = conn.Read(reply)
				require.NoError(p, err)
				require.EqualValues(p, '+', reply[0], "%s", reply)
				require.Empty(p, p.filesWithSecretAfter(0))
			})
		})
	}
}

// A shiftedClock is ahead of the system's clock. Its timers ignore changes of the shift, and are counted.
type shiftedClock struct {
	shift atomic.Int64 // a time.Duration
	fired atomic.Int64
}

func (c *shiftedClock) Now() time.Time { return time.Now().Add(time.Duration(c.shift.Load())) }

func (c *shiftedClock) AfterFunc(d time.Duration, f func()) store.Timer {
	return time.AfterFunc(d, func() {
		c.fired.Add(1)
		f()
	})
}

// Active expiration has not run yet, because it waits for the clock to move.
func TestSnapshotAfterOpenOmitsExpiredValues(t *testing.T) {
	for name, rewrite := range map[string]func(p *purgeTest){
		"Save":            (*purgeTest).save,
		"overdue rewrite": func(p *purgeTest) { p.restartAfter(0) },
	} {
		t.Run(name, func(t *testing.T) {
			runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
				require.NoError(p, types.NewString[string](p.store, "key").SetFor(p.Context(), secretValue, time.Minute))
				p.opts.Clock = redistest.NewClock(time.Now().Add(2 * purgeAge))
				p.restartAfter(0)
				require.NotEmpty(p, p.filesWithSecret())

				rewrite(p)
				require.NoError(p, p.store.Close())
				require.Empty(p, p.filesWithSecret())
				p.open()
				require.Equal(p, int64(2), p.store.Position(), "expected the write and its expiration")
				snapshots := filesIn(p.T, p.dir, "snapshot-*")
				require.Len(p, snapshots, 1)
				require.Contains(p, snapshots[0], "0002.", "expected the snapshot to follow the expiration")
			})
		})
	}
}

func TestStoreWithoutChangesIsNotPurged(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		clock := new(shiftedClock)
		p.opts.Clock = clock
		requireIdle := func() {
			p.Helper()
			time.Sleep(time.Minute)
			files := filesIn(p.T, p.dir, "*")
			fired := clock.fired.Load()
			time.Sleep(10 * purgeAge)
			require.Equal(p, files, filesIn(p.T, p.dir, "*"))
			require.Equal(p, fired, clock.fired.Load(), "no timer must fire")
		}

		p.restartAfter(0)
		requireIdle()
		p.leaveSecret()
		p.save()
		requireIdle()
		p.leaveSecret()
		p.requirePurgeAfter(purgeAge)
		requireIdle()
		p.restartAfter(2 * purgeAge)
		requireIdle()
	})
}

func TestPurgeCountsEarlierRuns(t *testing.T) {
	for name, write := range map[string]func(*purgeTest){
		"replayed log":      func(*purgeTest) {},
		"snapshot at Close": func(p *purgeTest) { writeLongLog(p.T, p.store, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
				p.leaveSecret()
				time.Sleep(5 * time.Hour)
				write(p)
				p.restartAfter(5 * time.Hour)
				p.requirePurgeAfter(purgeAge - 10*time.Hour)
			})
		})
	}
}

func TestOverduePurgeWaitsAnHour(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		for range 2 { // the first round must not use up the delay of the second
			p.leaveSecret()
			p.restartAfter(5 * purgeAge)
			p.requirePurgeAfter(time.Hour)
		}
	})
}

func TestOverduePurgeIsPostponedOnlyOnce(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		// The power fails, so the record of the delay must be durable.
		mem := vfstest.NewMem()
		p.dir = mem
		p.restartAfter(0)
		p.leaveSecret()
		p.restartAfter(2 * purgeAge)
		require.NotEmpty(p, p.filesWithSecretAfter(30*time.Minute))
		p.dir = mem.Clone().Crash(rand.New(rand.NewPCG(seedOf(p.T), 0)))
		p.restartAfter(0)

		// Close cancels a rewrite, so Open must have finished it.
		require.EqualValues(p, 1, p.store.PersistenceStatus().Rewrite.Count)
		require.NoError(p, p.store.Close())
		require.Empty(p, p.filesWithSecretAfter(0))
	})
}

func TestPurgeIsDisabledWithRewrites(t *testing.T) {
	runPurgeTest(t, store.Durability{GrowthPercent: -1}, func(p *purgeTest) {
		p.leaveSecret()
		for range 2 {
			p.restartAfter(2 * purgeAge)
			require.NotEmpty(p, p.filesWithSecretAfter(2*purgeAge))
		}

		// Those runs have not postponed a purge.
		p.opts.GrowthPercent = 0
		p.restartAfter(0)
		p.requirePurgeAfter(time.Hour)
	})
}

func TestPurgeNeedsLogOrSaveRules(t *testing.T) {
	runPurgeTest(t, store.Durability{NoLog: true, Save: []store.SaveRule{}}, func(p *purgeTest) {
		p.leaveSecret()
		time.Sleep(3 * purgeAge)
		require.Empty(p, snapshotsOf(p.T, p.dir))
	})
}

func TestPurgeIgnoresClockThatWasAhead(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		clock := new(shiftedClock)
		clock.shift.Store(int64(1000 * purgeAge))
		p.opts.Clock = clock
		p.restartAfter(0)
		p.leaveSecret()
		synctest.Wait()
		clock.shift.Store(int64(500 * purgeAge))
		require.Empty(p, p.filesWithSecretAfter(purgeAge+2*time.Hour))

		p.leaveSecret()
		clock.shift.Store(0)
		p.restartAfter(0)
		p.requirePurgeAfter(time.Hour)
	})
}

func TestPurgeCountsTimeOfSuspendedMachine(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		clock := new(shiftedClock)
		p.opts.Clock = clock
		p.restartAfter(0)
		p.leaveSecret()
		synctest.Wait()
		clock.shift.Store(int64(purgeAge))
		p.requirePurgeAfter(time.Hour)
	})
}

func TestFailedPurgeIsRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		op    vfstest.Op
		file  string
		retry time.Duration
	}{
		"new snapshot": {vfstest.OpCreate, "snapshot-", time.Hour},
		"old snapshot": {vfstest.OpRemove, "snapshot-", purgeAge},
		"old log":      {vfstest.OpRemove, "log-", purgeAge},
	} {
		t.Run(name, func(t *testing.T) {
			runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
				disk := vfstest.NewFaults(vfstest.NewMem())
				p.dir = disk
				p.restartAfter(0)
				p.set("key", secretValue)
				p.save()
				p.leaveSecret()
				disk.Inject(func(call vfstest.Call) error {
					if call.Op == c.op && strings.HasPrefix(call.Name, c.file) {
						return syscall.EIO
					}
					return nil
				})
				time.Sleep(purgeAge + time.Second)
				disk.Inject(nil)
				p.requirePurgeAfter(c.retry)
			})
		})
	}
}

func TestSaveWaitsForPurge(t *testing.T) {
	runPurgeTest(t, store.Durability{}, func(p *purgeTest) {
		p.leaveSecret()
		time.Sleep(purgeAge - time.Second)

		// The purge waits for this transaction.
		go func() {
			_ = p.store.Update(p.Context(), func(context.Context, *store.Tx) error {
				time.Sleep(time.Minute)
				return nil
			}, "key")
		}()
		time.Sleep(2 * time.Second)
		require.True(p, p.store.PersistenceStatus().Rewriting)
		p.save()
	})
}

func TestPurgeSparesOnlyCopies(t *testing.T) {
	runPurgeTest(t, store.Durability{KeepSnapshots: 2}, func(p *purgeTest) {
		p.set("key", secretValue)
		p.save()
		spared := snapshotsOf(p.T, p.dir)
		segment := filesIn(p.T, p.dir, "*.rlog")[0]
		others := []string{"backup-0000000001.rsnap", segment + ".damaged", "dump.rdb", "appendonly.aof"}
		spared = append(spared, others...)
		for _, name := range append(others, "backup.tmp") { // the last one is an incomplete backup
			require.NoError(p, os.WriteFile(filepath.Join(p.path, name), []byte(secretValue), 0o600))
		}

		p.leaveSecret()
		p.restartAfter(0)
		require.ElementsMatch(p, spared, p.filesWithSecretAfter(10*purgeAge))

		// Without a log, a snapshot deletes more.
		p.opts.NoLog = true
		p.restartAfter(0)
		p.save()
		require.ElementsMatch(p, others, p.filesWithSecretAfter(0))
	})
}
