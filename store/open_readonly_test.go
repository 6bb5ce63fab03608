package store_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

func openReadOnly(t *testing.T, dir string, o store.Options) *store.Store {
	s, err := store.OpenReadOnly(t.Context(), dir, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// filledDir returns the directory of a closed store that has a snapshot and a log after it, and the store's digest.
func filledDir(t *testing.T) (dir, sum string) {
	dir = t.TempDir()
	s := open(t, dir, store.Durability{})
	fillAll(t, s, "saved")
	require.NoError(t, s.Save(t.Context()))
	fillAll(t, s, "logged")
	sum = digest(t, s)
	require.NoError(t, s.Close())
	return dir, sum
}

// lastSegment returns the path and the contents of the newest log segment in dir.
func lastSegment(t *testing.T, dir string) (path string, data []byte) {
	paths, err := filepath.Glob(filepath.Join(dir, "log-*.rlog"))
	require.NoError(t, err)
	path = paths[len(paths)-1]
	data, err = os.ReadFile(path)
	require.NoError(t, err)
	return path, data
}

func TestOpenReadOnlyReadsMappedTail(t *testing.T) {
	m := openTailStore(t, t.TempDir())
	require.Equal(t, m.digests[0], digest(t, openReadOnly(t, m.dir, store.Options{})))
	m.write(10)
	files := contents(t, m.dir)
	copied := openReadOnly(t, m.dir, store.Options{})
	require.Equal(t, files, contents(t, m.dir))

	m.write(1)
	require.Equal(t, m.digests[10], digest(t, copied))
	require.Equal(t, int64(10), copied.Position())
	require.Equal(t, int64(10), copied.Recovered().Log.Records)
	require.Equal(t, "store.Store in memory, read-only", copied.String())
}

func TestOpenReadOnlyNeedsNoWritePermission(t *testing.T) {
	dir, want := filledDir(t)
	require.NoError(t, os.Remove(filepath.Join(dir, "LOCK")))
	path, data := lastSegment(t, dir)
	require.NoError(t, os.WriteFile(path, append(data, "torn"...), 0o600))
	files := contents(t, dir)
	for name := range files {
		require.NoError(t, os.Chmod(filepath.Join(dir, name), 0o400))
	}
	require.NoError(t, os.Chmod(dir, 0o500))
	t.Cleanup(func() { require.NoError(t, os.Chmod(dir, 0o700)) })

	writers := store.Options{MaxMemory: 1, Eviction: store.AllKeysLRU, Durability: store.Durability{Repair: true}}
	copied := openReadOnly(t, dir, writers)
	require.Equal(t, want, digest(t, copied))
	require.Equal(t, int64(len("torn")), copied.Recovered().Log.Torn)
	require.Equal(t, files, contents(t, dir), "no file must change, even if the user is root")
}

func TestOpenReadOnlyErrors(t *testing.T) {
	failure := func(dir string, o store.Options) error {
		s, err := store.OpenReadOnly(t.Context(), dir, o)
		require.Nil(t, s)
		return err
	}
	empty := t.TempDir()
	missing := filepath.Join(empty, "missing")
	require.ErrorIs(t, failure(missing, store.Options{}), fs.ErrNotExist)
	require.NoDirExists(t, missing)
	require.ErrorIs(t, failure(empty, store.Options{}), fs.ErrNotExist)
	require.NoError(t, os.WriteFile(filepath.Join(empty, "LOCK"), nil, 0o600))
	require.ErrorIs(t, failure(empty, store.Options{}), fs.ErrNotExist)
	require.ErrorIs(t, failure(filepath.Join(empty, "LOCK"), store.Options{}), fs.ErrInvalid)
	require.ErrorIs(t, failure("", store.Options{}), fs.ErrInvalid)

	dir, _ := filledDir(t)
	require.ErrorIs(t, failure(dir, store.Options{Databases: 1}), store.ErrDB)
	require.ErrorIs(t, failure(dir, store.Options{Durability: store.Durability{Log: new(persist.MemoryLog)}}), store.ErrOptions)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := store.OpenReadOnly(ctx, dir, store.Options{})
	require.ErrorIs(t, err, context.Canceled)

	path, data := lastSegment(t, dir)
	require.NoError(t, os.WriteFile(path, flipped(data, 20), 0o600))
	files := contents(t, dir)
	require.ErrorIs(t, failure(dir, store.Options{Durability: store.Durability{Repair: true}}), persist.ErrCorrupt)
	require.Equal(t, files, contents(t, dir))
}

// A writer that starts truncates the torn end of a segment, which the reader has already measured.
func TestOpenReadOnlyRetriesWhenWriterStarts(t *testing.T) {
	dir, want := filledDir(t)
	path, data := lastSegment(t, dir)
	require.NoError(t, os.WriteFile(path, append(data, make([]byte, 1000)...), 0o600))
	var once sync.Once
	copied := openReadOnly(t, dir, store.Options{Durability: store.Durability{Progress: func(store.Progress) {
		once.Do(func() { require.Equal(t, want, opened(t, dir)) })
	}}})
	require.Equal(t, want, digest(t, copied))
}

func TestReadOnlyStoreRejectsWrites(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	dir, want := filledDir(t)
	s := openReadOnly(t, dir, store.Options{})
	var backup, exported bytes.Buffer
	_, err := s.Backup(ctx, &backup)
	require.NoError(t, err)
	_, err = s.Export(ctx, &exported, store.ExportOptions{})
	require.NoError(t, err)

	errorOf := func(_ any, err error) error { return err }
	runScript := func(source string) error { return errorOf(script.New[string](source).Run(ctx, s, []string{"k"})) }
	primary := psync.Options{Address: "primary:1", Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.ErrUnsupported
	}}
	for name, err := range map[string]error{
		"Set":            types.NewString[string](s, "k").Set(ctx, "1"),
		"Hash.Set":       errorOf(types.NewHash[string, int](s, "hashsaved1").Set(ctx, "field", 7)),
		"Delete":         errorOf(s.Select(1).Delete(ctx, "zsetsaved")),
		"Update":         s.Update(ctx, func(context.Context, *store.Tx) error { return nil }),
		"Flush":          s.Flush(ctx),
		"FlushAll":       s.FlushAll(ctx),
		"Restore":        s.Restore(ctx, bytes.NewReader(backup.Bytes())),
		"Import":         errorOf(s.Import(ctx, &exported, store.ImportOptions{})),
		"ImportAOF":      errorOf(s.ImportAOF(ctx, dir, store.AOFOptions{})),
		"script":         runScript("return redis.call('SET', KEYS[1], 1)"),
		"flagged script": runScript("#!lua\nreturn redis.call('SET', KEYS[1], 1)"),
		"Promote":        s.Promote(ctx),
		"Replicate":      newStore(t).Replicate(ctx, s.Follower(), replicate.Options{}),
		"Append":         s.Follower().Append(ctx, nil),
		"psync.Follow":   psync.Follow(ctx, s, primary),
		"psync.Demote":   psync.Demote(ctx, s, primary),
	} {
		require.ErrorIs(t, err, store.ErrReadOnly, name)
		require.ErrorContains(t, err, "opened read-only", name)
	}
	require.NoError(t, runScript("return redis.call('GET', 'saved1')"))
	require.Equal(t, want, digest(t, s))

	restored := newStore(t)
	require.NoError(t, restored.Restore(ctx, &backup))
	require.Equal(t, want, digest(t, restored))
}

func TestReadOnlyStoreFeedsFollower(t *testing.T) {
	dir, want := filledDir(t)
	s := openReadOnly(t, dir, store.Options{})
	follower := store.New(store.Options{Follower: true})
	defer func() { require.NoError(t, follower.Close()) }()
	ctx, cancel := context.WithCancel(t.Context())
	var replicating sync.WaitGroup
	replicating.Go(func() { _ = s.Replicate(ctx, follower.Follower(), replicate.Options{}) })
	defer replicating.Wait()
	defer cancel()
	require.Eventually(t, func() bool { return follower.Position() == s.Position() }, testenv.HangTimeout, time.Millisecond)
	require.Equal(t, want, digest(t, follower))
}

func TestServerOfReadOnlyStoreRejectsWrites(t *testing.T) {
	dir, want := filledDir(t)
	s := openReadOnly(t, dir, store.Options{})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := resp.NewServer(s, resp.Options{Debug: true})
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer serving.Wait()
	defer func() { require.NoError(t, server.Close()) }()
	client, err := oracle.Dial(listener.Addr().String(), 2)
	require.NoError(t, err)
	defer client.Close()

	own := strings.Replace(listener.Addr().String(), ":", " ", 1)
	for _, line := range []string{"SET k v", "FLUSHALL", "DEBUG POPULATE 1", "REPLICAOF NO ONE", "REPLICAOF " + own} {
		reply, err := client.Do(strings.Fields(line)...)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(reply), "READONLY", line)
	}
	require.Equal(t, want, digest(t, s))

	replica := resp.NewServer(openReadOnly(t, dir, store.Options{}), resp.Options{ReplicaOf: listener.Addr().String()})
	require.ErrorIs(t, replica.Err(), store.ErrReadOnly)
	require.NoError(t, replica.Close())
}

func TestReadOnlyStoreHidesExpiredData(t *testing.T) {
	m := openTailStore(t, t.TempDir())
	ctx := t.Context()
	put(t, m, "key")
	_, err := m.Expire(ctx, "key", time.Minute)
	require.NoError(t, err)
	hash := types.NewHash[string, int](m, "hash")
	_, err = hash.SetMany(ctx, types.Pair[string, int]{Key: "brief"}, types.Pair[string, int]{Key: "lasting"})
	require.NoError(t, err)
	_, err = hash.ExpireFields(ctx, time.Minute, 0, "brief")
	require.NoError(t, err)

	clock := &stepClock{now: m.clock.now}
	s := openReadOnly(t, m.dir, store.Options{Clock: clock})
	for _, visible := range []bool{true, false} {
		_, ok, err := types.NewString[string](s, "key").Get(ctx)
		require.NoError(t, err)
		require.Equal(t, visible, ok)
		_, ok, err = types.NewHash[string, int](s, "hash").Get(ctx, "brief")
		require.NoError(t, err)
		require.Equal(t, visible, ok)
		keys, err := s.Keys(ctx, "k*")
		require.NoError(t, err)
		require.Equal(t, visible, len(keys) == 1)
		clock.advance(time.Minute)
	}
	require.Equal(t, m.Position(), s.Position())
}

// writerDirVariable names the directory in which a copy of the test binary runs writeUntilKilled.
const writerDirVariable = "RESIDE_TEST_WRITER_DIR"

// writeUntilKilled increments two counters in each transaction, and prints their value once it is acknowledged. It
// rewrites the log all the time.
func writeUntilKilled(t *testing.T, dir string) {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1) // the parent has died
	}()
	s := open(t, dir, store.Durability{})
	for {
		var n int64
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) (err error) {
			if n, err = types.NewCounter(tx, "a").Incr(ctx); err != nil {
				return err
			}
			_, err = types.NewCounter(tx, "b").Incr(ctx)
			return err
		}))
		fmt.Println(n)
		if n%100 == 0 {
			_ = s.RewriteLog() // the previous rewrite may still be running
		}
	}
}

func TestOpenReadOnlyBesideWritingProcess(t *testing.T) {
	if dir := os.Getenv(writerDirVariable); dir != "" {
		writeUntilKilled(t, dir)
	}
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	writer := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	writer.Env = append(os.Environ(), writerDirVariable+"="+dir)
	writer.Stderr = os.Stderr
	_, err := writer.StdinPipe()
	require.NoError(t, err)
	output, err := writer.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, writer.Start())

	var acknowledged atomic.Int64
	lines := bufio.NewScanner(output)
	require.True(t, lines.Scan(), "the writer must start")
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines.Scan() {
			if n, err := strconv.ParseInt(lines.Text(), 10, 64); err == nil {
				acknowledged.Store(n)
			}
		}
	})

	snapshots := map[int64]bool{}
	check := func() (position int64) {
		before := acknowledged.Load()
		s, err := store.OpenReadOnly(ctx, dir, store.Options{})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		require.GreaterOrEqual(t, s.Position(), before)
		require.Equal(t, fmt.Sprint(s.Position()), value(t, s, "a"))
		require.Equal(t, fmt.Sprint(s.Position()), value(t, s, "b"))
		if snapshot := s.Recovered().Snapshot; snapshot != nil {
			snapshots[snapshot.Position] = true
		}
		return s.Position()
	}
	for len(snapshots) < testenv.Long(2000, testenv.Short(50, 10)) {
		check()
	}
	_, err = store.Open(dir, store.Options{})
	require.ErrorIs(t, err, persist.ErrLocked)

	require.NoError(t, writer.Process.Kill())
	reading.Wait()
	require.True(t, testenv.Killed(writer.Wait()))
	files := contents(t, dir)
	position := check()
	require.Equal(t, files, contents(t, dir))

	reopened, err := store.Open(dir, store.Options{Durability: store.Durability{LockTimeout: testenv.HangTimeout}})
	require.NoError(t, err)
	require.Equal(t, position, reopened.Position())
	require.NoError(t, reopened.Close())
}
