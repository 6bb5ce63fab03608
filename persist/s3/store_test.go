package s3

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	backups "github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The environment of the child processes.
const (
	writerURL      = "RESIDE_TEST_WRITER_URL"
	writerEndpoint = "RESIDE_TEST_WRITER_ENDPOINT"
	writerDir      = "RESIDE_TEST_WRITER_DIR"
)

func storeOptions(b store.Backup) store.Options {
	return store.Options{Durability: store.Durability{Backup: b}, Logger: slog.New(slog.DiscardHandler)}
}

func openStore(t *testing.T, dir string, b store.Backup) *store.Store {
	s, err := store.Open(dir, storeOptions(b))
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() }) // the test may have fenced it, or stopped the server
	return s
}

// countAt returns the counter in the backup at p.
func countAt(t *testing.T, b persist.Bucket, p store.Point) int64 {
	s, err := store.OpenBackup(t.Context(), b, p, storeOptions(store.Backup{}))
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	n, _, err := types.NewString[int64](s, "count").Get(t.Context())
	require.NoError(t, err)
	return n
}

func increment(t *testing.T, s *store.Store) int64 {
	n, err := types.NewCounter(s, "count").Incr(t.Context())
	require.NoError(t, err)
	return n
}

func TestStoreOnSeaweedFS(t *testing.T) {
	if url := os.Getenv(writerURL); url != "" {
		writeUntilKilled(t, mustOpen(t, url, optionsFor(os.Getenv(writerEndpoint))))
	}
	server := startSeaweed(t)
	newBucket := func(t *testing.T) persist.Bucket {
		url, o := server.newURL()
		return mustOpen(t, url, o)
	}

	t.Run("lost machines", func(t *testing.T) {
		url, o := server.newURL()
		testLostMachines(t, url, o)
	})
	t.Run("large store", func(t *testing.T) { testLargeStore(t, newBucket(t)) })
	t.Run("rivals", func(t *testing.T) { testRivals(t, newBucket(t)) })
	t.Run("retention", func(t *testing.T) { testRetention(t, newBucket(t)) })
	t.Run("outage", func(t *testing.T) {
		b := store.Backup{To: newBucket(t)}
		dir := t.TempDir()
		s := openStore(t, dir, b)
		server.stop()
		increment(t, s)
		require.ErrorIs(t, s.Close(), store.ErrBackupIncomplete)

		s = openStore(t, dir, b)
		require.Equal(t, int64(2), increment(t, s))
		require.ErrorContains(t, s.PersistenceStatus().Backup.Err, "refused")
		_, err := store.Open(t.TempDir(), storeOptions(b))
		require.ErrorContains(t, err, "refused")
	})
}

// writeUntilKilled takes the backup over, and prints each value of the counter with its time. The first one has been
// confirmed by the bucket.
func writeUntilKilled(t *testing.T, b persist.Bucket) {
	s := openStore(t, os.Getenv(writerDir), store.Backup{To: b, TakeOver: true})
	first := increment(t, s)
	require.NoError(t, s.SyncBackup(t.Context()))
	fmt.Println(first, time.Now().UnixMilli())
	for range time.Tick(time.Millisecond) {
		fmt.Println(increment(t, s), time.Now().UnixMilli())
	}
}

// testLostMachines kills a writer, abandons its directory, and starts the next one. It logs the writes that were lost.
func testLostMachines(t *testing.T, url string, o Options) {
	rng := testenv.Rand(t, 0)
	b := mustOpen(t, url, o)
	var restored int64
	for range 10 {
		cmd := exec.Command(os.Args[0], "-test.run=^TestStoreOnSeaweedFS$")
		dir := t.TempDir()
		cmd.Env = isolatedEnv(dir, writerURL+"="+url, writerEndpoint+"="+o.Endpoint, writerDir+"="+dir)
		cmd.SysProcAttr = killedWithParent
		output, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())

		var last int64
		times := map[int64]int64{}
		writes := 1500 + rng.IntN(2000)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			var at int64
			_, err := fmt.Sscan(lines.Text(), &last, &at)
			require.NoError(t, err, lines.Text())
			times[last] = at
			if len(times) == writes {
				require.NoError(t, cmd.Process.Kill())
			}
		}
		require.True(t, testenv.Killed(cmd.Wait()))
		require.Equal(t, restored+int64(len(times)), last, "the writer should continue from the backup")

		confirmed := restored + 1
		restored = countAt(t, b, store.Point{})
		require.GreaterOrEqual(t, restored, confirmed)
		require.LessOrEqual(t, restored, last+1)
		t.Logf("lost %d ms", times[last]-times[min(restored, last)])
	}
	_, err := backups.Verify(t.Context(), b)
	require.NoError(t, err)
}

// testLargeStore adds a backup to a store whose snapshot needs a multipart upload.
func testLargeStore(t *testing.T, b persist.Bucket) {
	dir := t.TempDir()
	s := openStore(t, dir, store.Backup{})
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 1<<20)
	fill := func() {
		for i := range maxSingleBytes>>20 + 10 {
			_, _ = random.Read(value)
			require.NoError(t, types.NewString[[]byte](s, fmt.Sprint(i)).Set(t.Context(), value))
		}
	}
	fill()
	require.NoError(t, s.Close())

	s = openStore(t, dir, store.Backup{To: b})
	fill()
	require.NoError(t, s.SyncBackup(t.Context()))
	want, err := s.Digest(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.Close())

	got, err := openStore(t, t.TempDir(), store.Backup{To: b}).Digest(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// testRivals restores one closed backup into several directories at once, of which one may succeed.
func testRivals(t *testing.T, b persist.Bucket) {
	require.NoError(t, openStore(t, t.TempDir(), store.Backup{To: b}).Close())
	for round := range int64(10) {
		const rivals = 4
		opened := make(chan *store.Store)
		errs := make(chan error)
		for range rivals {
			dir := t.TempDir()
			go func() {
				if s, err := store.Open(dir, storeOptions(store.Backup{To: b})); err != nil {
					errs <- err
				} else {
					opened <- s
				}
			}()
		}
		for range rivals - 1 {
			select {
			case err := <-errs:
				require.ErrorIs(t, err, persist.ErrLocked)
			case <-time.After(testenv.HangTimeout):
				t.Fatal("more than one store has opened")
			}
		}
		s := <-opened
		require.Equal(t, round+1, increment(t, s))
		require.NoError(t, s.Close())
	}
}

// testRetention writes until the first entries have left the window, and opens an earlier position.
func testRetention(t *testing.T, b persist.Bucket) {
	s := openStore(t, t.TempDir(), store.Backup{To: b, Retention: time.Second})
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	for exists := true; exists; {
		increment(t, s)
		require.NoError(t, s.SyncBackup(ctx))
		content, err := b.Open(ctx, "log/00000000000000000002")
		exists = err == nil
		if exists {
			require.NoError(t, content.Close())
		}
	}
	earlier := increment(t, s)
	increment(t, s)
	require.NoError(t, s.Close())

	require.Equal(t, earlier, countAt(t, b, store.Point{Position: earlier}))
	_, err := store.OpenBackup(ctx, b, store.Point{Position: 1}, storeOptions(store.Backup{}))
	require.ErrorIs(t, err, persist.ErrGap)
	_, err = backups.Verify(ctx, b)
	require.NoError(t, err)
}
