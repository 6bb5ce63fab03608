//go:build unix

package server

import (
	"fmt"
	"net"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

// hasInput reports whether the client has unread input. It does not block.
func (p *peer) hasInput() (is bool) {
	raw, err := p.SyscallConn()
	require.NoError(p.t, err)
	require.NoError(p.t, raw.Read(func(fd uintptr) bool {
		n, _, _ := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		is = n > 0
		return true
	}))
	return is || p.r.Buffered() > 0
}

// blockingHook is a hook that blocks ECHO until it receives from release.
type blockingHook struct{ entered, release chan struct{} }

func (blockingHook) Connect(net.Addr) bool { return true }

func (b blockingHook) Command(c Call) (v Verdict) {
	if c.Name == "echo" {
		b.entered <- struct{}{}
		<-b.release
	}
	return v
}

// TestInvalidationsPrecedeWriteReply checks that when a writer receives its reply, every tracking client has been
// sent its invalidation, even if that client is busy or on another event loop.
func TestInvalidationsPrecedeWriteReply(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	hook := blockingHook{make(chan struct{}), make(chan struct{})}
	s, addr := start(t, Options{Hook: hook})
	w := dial(t, addr)
	var readers []*peer
	for _, on := range []string{"", "NOLOOP", "BCAST PREFIX k", "OPTOUT"} {
		r := dial3(t, addr, "")
		r.do("CLIENT TRACKING ON "+on, "+OK\r\n")
		readers = append(readers, r)
	}
	told := func(what string) {
		t.Helper()
		for i, r := range readers {
			require.True(t, r.hasInput(), "reader %d has not received the invalidation for %s", i, what)
			require.Equal(t, pushOf("k"), r.read())
		}
	}
	reads := func(want string) {
		for _, r := range readers {
			require.Equal(t, want, r.ask("GET k"))
		}
	}
	w.do("SET k 0", "+OK\r\n")
	require.Equal(t, pushOf("k"), readers[2].read())
	writes := testenv.Short(1000, 200)
	for i := range writes {
		reads(fmt.Sprintf("%q", fmt.Sprint(i)))
		w.do(fmt.Sprint("SET k ", i+1), "+OK\r\n")
		told("a change")
	}
	last := fmt.Sprint(writes)
	reads(fmt.Sprintf("%q", last))
	for _, r := range readers {
		r.send("GET k\r\nECHO later\r\n")
		<-hook.entered
	}
	w.do("SET k v", "+OK\r\n")
	told("a change while it was busy")
	close(hook.release)
	for _, r := range readers {
		r.want(fmt.Sprintf("$%d\r\n%s\r\n$5\r\nlater\r\n", len(last), last))
		require.True(t, r.hasInput(), "expected an invalidation after the reply with the old value")
		require.Equal(t, pushOf("k"), r.read())
	}
	reads(`"v"`)
	s.eng.Configure(func(c *engine.Config) { c.MaxMemory, c.Policy = s.eng.Memory()-1, engine.AllKeysRandom })
	w.do("SET l v", "+OK\r\n")
	told("an eviction")
}
