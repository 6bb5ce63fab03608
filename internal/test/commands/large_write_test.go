package commands

import (
	"bufio"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// A largeWriter writes large values to a store in a directory.
type largeWriter struct {
	t     *testing.T
	dir   string
	store *store.Store
	addr  string // of the store's server
}

func newLargeWriter(t *testing.T, backup persist.Bucket) *largeWriter {
	w := &largeWriter{t: t, dir: t.TempDir()}
	var err error
	w.store, err = store.Open(w.dir, store.Options{Durability: store.Durability{
		GrowthBytes:     1 << 40,
		NoCloseSnapshot: true,
		Backup:          store.Backup{To: backup},
	}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = w.store.Close() })

	srv := resp.NewServer(w.store, resp.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	w.addr = l.Addr().String()
	return w
}

func (w *largeWriter) dial() net.Conn {
	c, err := net.Dial("tcp", w.addr)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = c.Close() })
	return c
}

// replicate streams the store's changes to f until the test ends.
func (w *largeWriter) replicate(f replicate.Follower) {
	var stream sync.WaitGroup
	stream.Go(func() { _ = w.store.Replicate(w.t.Context(), f, replicate.Options{}) })
	w.t.Cleanup(stream.Wait)
}

// sender returns a function that sends the commands in one batch, and waits for their replies. It does not allocate
// much.
func (w *largeWriter) sender(commands ...[]string) func() {
	var request []byte
	for _, words := range append(commands, []string{"PING"}) {
		request = propagate.AppendCommand(request, words...)
	}
	c := w.dial()
	replies := bufio.NewReader(c)
	return func() {
		_, err := c.Write(request)
		require.NoError(w.t, err)
		for line := ""; line != "+PONG\r\n"; {
			line, err = replies.ReadString('\n')
			require.NoError(w.t, err)
			require.NotEqual(w.t, "-", line[:1], line)
		}
	}
}

// discardingFollower is a follower that stores nothing.
type discardingFollower struct{ synced chan struct{} }

func (discardingFollower) State(context.Context) (replicate.State, error) {
	return replicate.State{}, nil
}

func (f discardingFollower) Create(context.Context, persist.Snapshot) (persist.SnapshotWriter, error) {
	return f, nil
}

func (discardingFollower) Continue(context.Context, replicate.State) error { return nil }
func (discardingFollower) Append(context.Context, []persist.Record) error  { return nil }
func (discardingFollower) Write(persist.Chunk) error                       { return nil }
func (discardingFollower) Abort() error                                    { return nil }

func (f discardingFollower) Commit() error {
	close(f.synced)
	return nil
}

func randomValue(seed byte, size int) []byte {
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(value) // never fails
	return value
}

// requireCopies checks that repeated calls of write allocate no more than the given multiple of size.
func requireCopies(t *testing.T, copies float64, size int, write func()) {
	t.Helper()

	// A garbage collection frees the buffers that would be reused.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	write()
	write() // a connection's second long command begins with a buffer of another size
	const rounds = 4
	allocated := testenv.Allocated(func() {
		for range rounds {
			write()
		}
	})

	// One write may begin before the buffer of the previous one has been released. With the race detector, a
	// sync.Pool drops buffers at random.
	require.Less(t, float64(allocated)/float64(rounds*size), copies+testenv.Race(3, 0.6))
}

const largeValueSize = 5 << 20

// TestLargeCommandsAreCopiedOnce checks that only the stored value is allocated. The buffers of the connection and the
// log are reused.
func TestLargeCommandsAreCopiedOnce(t *testing.T) {
	value := string(randomValue(0, largeValueSize))
	for _, line := range []string{"SET k V", "APPEND k V", "SETRANGE k 0 V", "HSET k f V", "RPUSH k V", "XADD k * f V"} {
		t.Run(line, func(t *testing.T) {
			words := strings.Fields(line)
			words[len(words)-1] = value
			send := newLargeWriter(t, nil).sender([]string{"DEL", "k"}, words)
			requireCopies(t, 1, len(value), send)
		})
	}
	t.Run("MULTI", func(t *testing.T) {
		send := newLargeWriter(t, nil).sender(
			[]string{"DEL", "k"}, []string{"MULTI"}, []string{"SET", "k", value}, []string{"EXPIRE", "k", "1000"}, []string{"EXEC"})
		requireCopies(t, 2, len(value), send) // the queue has a copy too
	})
}

func TestLargeUpdateIsCopiedOnce(t *testing.T) {
	const keys = 20
	s := newLargeWriter(t, nil).store
	value := randomValue(0, largeValueSize/keys)
	requireCopies(t, 1, keys*len(value), func() {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			for i := range keys {
				if err := types.NewString[[]byte](tx, strconv.Itoa(i)).Set(ctx, value); err != nil {
					return err
				}
			}
			return nil
		}))
	})
}

// TestLargeRecordIsShared overwrites a string in place, so that all allocations are for the receivers of its record.
func TestLargeRecordIsShared(t *testing.T) {
	value := randomValue(0, largeValueSize)
	set := func(w *largeWriter) {
		require.NoError(w.t, types.NewString[[]byte](w.store, "k").Set(w.t.Context(), value))
	}
	t.Run("replicas", func(t *testing.T) {
		w := newLargeWriter(t, nil)
		follower := discardingFollower{make(chan struct{})}
		w.replicate(follower)
		<-follower.synced

		replica := w.dial()
		_, err := io.WriteString(replica, "PSYNC ? -1\r\n")
		require.NoError(t, err)
		go func() { _, _ = io.Copy(io.Discard, replica) }()
		oracle.NodeAt(t, w.addr).Await("slave0", "state=online")
		requireCopies(t, 1, len(value), func() { set(w) }) // one for the log and both backlogs
	})
	t.Run("backup", func(t *testing.T) {
		w := newLargeWriter(t, bucket.Dir(t.TempDir()))
		requireCopies(t, 1, len(value), func() { // one for the compressed upload
			set(w)
			require.NoError(t, w.store.SyncBackup(t.Context()))
		})
	})
}

func TestSnapshotDoesNotCopyLargeString(t *testing.T) {
	s := newLargeWriter(t, nil).store
	value := make([]byte, 4*largeValueSize) // far more than the buffers of any snapshot
	require.NoError(t, types.NewString[[]byte](s, "k").Set(t.Context(), value))
	requireCopies(t, 0, len(value), func() { require.NoError(t, s.Save(t.Context())) })
}

// TestLargeRecordsStayIntact checks that no buffer is reused while the log or a backlog still needs it.
func TestLargeRecordsStayIntact(t *testing.T) {
	for _, receiver := range []string{"log", "follower", "replica"} {
		t.Run(receiver, func(t *testing.T) {
			ctx := t.Context()
			w := newLargeWriter(t, nil)
			primary := oracle.NodeAt(t, w.addr)
			checkCopy := func() {}
			switch receiver {
			case "follower":
				follower := store.New(store.Options{Follower: true})
				t.Cleanup(func() { _ = follower.Close() })
				w.replicate(follower.Follower())
				checkCopy = func() {
					want := storeDigest(t, w.store)
					caughtUp := func() bool {
						got, _ := follower.Digest(ctx) // fails before the first sync
						return got == want
					}
					require.Eventually(t, caughtUp, testenv.HangTimeout, 10*time.Millisecond)
				}
			case "replica":
				primary.Must("CONFIG SET repl-diskless-sync-delay 0")
				other := newLargeWriter(t, nil)
				replica := oracle.NodeAt(t, other.addr)
				replica.Follow(w.addr)
				checkCopy = func() {
					replica.CatchUp(primary)
					require.Equal(t, storeDigest(t, w.store), storeDigest(t, other.store))
					require.Equal(t, 1, primary.Number("sync_full"))
				}
			}
			checkCopy()

			var writers sync.WaitGroup
			for i := range 4 {
				list := types.NewList[[]byte](w.store, strconv.Itoa(i))
				value := randomValue(byte(i), 600<<10)
				writers.Go(func() {
					for n := range 24 {
						size := []int{70 << 10, 10, 70 << 10, 40 << 10, 590 << 10, 64<<10 - 8}[n%6]
						if _, err := list.PushBack(ctx, value[n:n+size], value[:n]); err != nil {
							t.Error(err)
						}
					}
				})
			}
			writers.Wait()
			checkCopy()

			want := storeDigest(t, w.store)
			require.NoError(t, w.store.Close())
			reopened, err := store.Open(w.dir, store.Options{})
			require.NoError(t, err)
			defer func() { require.NoError(t, reopened.Close()) }()
			require.Equal(t, want, storeDigest(t, reopened))
		})
	}
}

func storeDigest(t *testing.T, s *store.Store) string {
	digest, err := s.Digest(t.Context())
	require.NoError(t, err)
	return digest
}
