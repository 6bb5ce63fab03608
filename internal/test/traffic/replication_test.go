package traffic

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// TestReplication checks that a replica whose reads end at random offsets equals its primary after the full sync
// and after each part of the command stream.
func TestReplication(t *testing.T) {
	for _, diskless := range []string{"yes", "no"} { // the full sync ends with a marker, or starts with its length
		t.Run("diskless="+diskless, func(t *testing.T) {
			r, primary := newRand(t), newStore(t)
			w := newWorkload(r)
			addr := serve(t, resp.NewServer(primary, resp.Options{}), listen(t, "tcp", "127.0.0.1:0"))
			admin := oracle.NodeAt(t, addr)
			admin.Must("CONFIG SET repl-diskless-sync-delay 0 repl-diskless-sync", diskless)
			w.addWrites(500)
			pipeline(t, dial(t, "tcp", addr), fork(r), w.take())

			o := options(t)
			o.Follower = true
			replica, reads := closeAtEnd(t, store.New(o)), fork(r)
			var dials atomic.Int32
			follow(t, replica, psync.Options{Address: addr, Timeout: hangTimeout, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				c, err := new(net.Dialer).DialContext(ctx, network, addr)
				return shortConn{c, reads}, err
			}})
			copied := oracle.NodeAt(t, serve(t, resp.NewServer(replica, resp.Options{}), listen(t, "tcp", "127.0.0.1:0")))
			check := func() {
				admin.Must("INCR sentinel")
				admin.Must("WAIT 1 0")
				if digest(t, primary) != digest(t, replica) { // unlike Contents, it includes the times of stream consumers
					require.Equal(t, oracle.Contents(t, admin.Client), oracle.Contents(t, copied.Client))
				}
				require.EqualValues(t, 1, dials.Load(), "the replica must not reconnect")
			}
			require.Eventually(t, func() bool { return psync.StatusOf(replica).Phase == psync.Following }, hangTimeout, time.Millisecond)
			check()

			// The scripts flush databases, which would hide a difference. Compare before each FLUSHALL.
			w.addScripts(t)
			w.addBursts(20)
			for _, part := range splitBefore(w.take(), "flushall") {
				pipeline(t, dial(t, "tcp", addr), fork(r), part)
				check()
			}
		})
	}
}

// splitBefore splits commands at the start of each case that calls the named command.
func splitBefore(commands [][]string, name string) (parts [][][]string) {
	from, start := 0, 0
	for i, words := range commands {
		if listed("reset", words) {
			start = i + 1
		}
		if listed(name, words) && start > from {
			parts, from = append(parts, commands[from:start]), start
		}
	}
	return append(parts, commands[from:])
}

// follow runs psync.Follow until the test ends.
func follow(t *testing.T, replica *store.Store, o psync.Options) {
	done := make(chan error, 1)
	go func() { done <- psync.Follow(t.Context(), replica, o) }()
	t.Cleanup(func() { require.ErrorIs(t, <-done, context.Canceled) })
}
