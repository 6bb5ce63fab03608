package resp

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// gatedFollower is a follower whose Create and Append block between hold and release.
type gatedFollower struct {
	replicate.Follower
	gate  atomic.Pointer[chan struct{}] // nil when the gate is open
	asked atomic.Int64                  // number of calls of Create and Append
}

func (h *gatedFollower) hold() (release func()) {
	gate := make(chan struct{})
	h.gate.Store(&gate)
	return func() {
		h.gate.Store(nil)
		close(gate)
	}
}

func (h *gatedFollower) pass(ctx context.Context) error {
	h.asked.Add(1)
	if gate := h.gate.Load(); gate != nil {
		select {
		case <-*gate:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Create waits until the gate is open and then calls the underlying follower.
func (h *gatedFollower) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if err := h.pass(ctx); err != nil {
		return nil, err
	}
	return h.Follower.Create(ctx, about)
}

// Append waits until the gate is open and then calls the underlying follower.
func (h *gatedFollower) Append(ctx context.Context, records []persist.Record) error {
	if err := h.pass(ctx); err != nil {
		return err
	}
	return h.Follower.Append(ctx, records)
}

// join replicates primary to a new store until cut is called.
func join(t *testing.T, primary *store.Store) (h *gatedFollower, cut func()) {
	h = newGatedFollower(t)
	return h, rejoin(t, primary, h)
}

func newGatedFollower(t *testing.T) *gatedFollower {
	s := store.New(store.Options{Follower: true})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return &gatedFollower{Follower: s.Follower()}
}

func rejoin(t *testing.T, primary *store.Store, h *gatedFollower) (cut func()) {
	ctx, cancel := context.WithCancel(context.Background())
	told := make(chan error, 1)
	go func() { told <- primary.Replicate(ctx, h, replicate.Options{}) }()
	ended := false
	cut = func() {
		if !ended {
			ended = true
			cancel()
			require.ErrorIs(t, <-told, context.Canceled)
		}
	}
	t.Cleanup(cut)
	return cut
}

// awaitBlocked waits until INFO reports n blocked clients.
func (p *peer) awaitBlocked(n string) {
	p.t.Helper()
	until(p.t, func() bool { return p.info("blocked_clients") == n })
}

// requireNoReply fails the test if the client has received anything.
func (p *peer) requireNoReply() {
	p.t.Helper()
	require.NoError(p.t, p.SetReadDeadline(time.Now().Add(2*time.Millisecond)))
	_, err := p.r.Peek(1)
	require.Error(p.t, err)
	require.NoError(p.t, p.SetReadDeadline(time.Now().Add(testTimeout)))
}

// TestWaitCountsFollowers checks that WAIT counts both existing followers and those that join while it blocks.
func TestWaitCountsFollowers(t *testing.T) {
	primary := store.New(store.Options{})
	_, addr := serve(t, primary, Options{})
	c, other := dial(t, addr), dial(t, addr)
	c.do("SET k v", "+OK\r\n")
	c.do("WAIT 1 5", ":0\r\n")
	c.send("WAIT 2 0\r\n")
	other.awaitBlocked("1")
	join(t, primary)
	c.requireNoReply()
	back, cut := join(t, primary)
	c.want(":2\r\n")
	other.awaitBlocked("0")
	for range 100 {
		c.do("INCR n", ":")
		_, err := c.r.ReadString('\n')
		require.NoError(t, err)
		c.do("WAIT 2 0", ":2\r\n")
	}
	c.do("WAIT 3 5", ":2\r\n")
	cut()
	c.send("WAIT 2 0\r\n")
	other.awaitBlocked("1")
	c.requireNoReply()
	rejoin(t, primary, back) // this follower is already up to date
	c.want(":2\r\n")
}

// TestWaitForASlowFollower checks that WAIT returns when the follower has the client's last write, returns the
// current count at its timeout, and does not count a follower that disconnects.
func TestWaitForASlowFollower(t *testing.T) {
	primary := store.New(store.Options{})
	_, addr := serve(t, primary, Options{})
	c, reader, other := dial(t, addr), dial(t, addr), dial(t, addr)
	join(t, primary)
	slow, cut := join(t, primary)
	c.do("SET k v", "+OK\r\n")
	c.do("WAIT 2 0", ":2\r\n")

	release := slow.hold()
	c.do("SET k w", "+OK\r\n")
	reader.do("WAIT 2 0", ":2\r\n") // this client has written nothing
	c.do("WAIT 1 0", ":1\r\n")
	c.do("WAIT 2 5", ":1\r\n")
	c.send("WAIT 2 0\r\n")
	other.awaitBlocked("1")
	c.requireNoReply()
	release()
	c.want(":2\r\n")

	defer slow.hold()()
	c.do("SET k x", "+OK\r\n")
	c.send("WAIT 2 0\r\n")
	other.awaitBlocked("1")
	cut()
	reader.do("WAIT 2 5", ":1\r\n")
	c.requireNoReply()
	join(t, primary)
	c.want(":2\r\n")
}

// TestWaitIgnoresFollowerInFullSync checks that a follower counts only after it has the snapshot, even if nothing
// was written.
func TestWaitIgnoresFollowerInFullSync(t *testing.T) {
	primary := store.New(store.Options{})
	_, addr := serve(t, primary, Options{})
	c := dial(t, addr)
	h := newGatedFollower(t)
	release := h.hold()
	rejoin(t, primary, h)
	until(t, func() bool { return h.asked.Load() == 1 })
	c.do("WAIT 1 5", ":0\r\n")
	require.Contains(t, c.info("slave0"), "state=send_bulk,offset=0,")
	c.do("ROLE", "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n")
	release()
	c.do("WAIT 1 0", ":1\r\n")
	require.Contains(t, c.info("slave0"), "state=online,offset=0,")
}

// TestWaitEndsByClientUnblock checks that CLIENT UNBLOCK and a disconnection both end WAIT.
func TestWaitEndsByClientUnblock(t *testing.T) {
	_, addr := start(t, Options{})
	c, other := dial(t, addr), dial(t, addr)
	c.do("CLIENT ID", ":1\r\n")
	c.send("WAIT 1 0\r\n")
	other.awaitBlocked("1")
	other.do("CLIENT UNBLOCK 1", ":1\r\n")
	c.want(":0\r\n")
	c.send("WAIT 1 0\r\nPING\r\n")
	other.awaitBlocked("1")
	other.do("CLIENT UNBLOCK 1 ERROR", ":1\r\n")
	c.want("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n+PONG\r\n")
	other.do("CLIENT UNBLOCK 1", ":0\r\n")
	c.send("WAIT 1 0\r\n")
	other.awaitBlocked("1")
	require.NoError(t, c.Close())
	other.awaitBlocked("0")
}

// TestWaitaofIgnoresFollowers checks that WAITAOF treats a replicate.Follower like a replica without a log, because
// it does not report what is on disk.
func TestWaitaofIgnoresFollowers(t *testing.T) {
	primary := store.New(store.Options{})
	_, addr := serve(t, primary, Options{})
	c := dial(t, addr)
	join(t, primary)
	c.do("SET k v", "+OK\r\n")
	c.do("WAIT 1 0", ":1\r\n")
	c.do("WAITAOF 0 1 5", "*2\r\n:0\r\n:0\r\n")
}

// TestFollowersClientsCannotWait checks that a follower rejects WAIT and WAITAOF.
func TestFollowersClientsCannotWait(t *testing.T) {
	_, addr := serve(t, store.New(store.Options{Follower: true}), Options{})
	c := dial(t, addr)
	c.do("WAIT 0 0", "-ERR WAIT cannot be used with replica instances.")
	_, _ = c.r.ReadString('\n')
	c.do("WAITAOF 0 0 0", "-ERR WAITAOF cannot be used with replica instances.")
}
