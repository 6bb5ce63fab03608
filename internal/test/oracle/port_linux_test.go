package oracle

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestFreePortIsReserved checks that the system does not assign a port returned by FreePort to another listener.
func TestFreePortIsReserved(t *testing.T) {
	reserved := map[int]bool{}
	for range 250 {
		reserved[FreePort(t)] = true
	}
	for range 2000 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		require.NoError(t, l.Close())
		require.False(t, reserved[l.Addr().(*net.TCPAddr).Port])
	}
}

func TestCloseListenerWaitsForInheritedSocket(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	inherited, err := l.(*net.TCPListener).File() // a duplicate, as in a child process before exec
	require.NoError(t, err)
	time.AfterFunc(50*time.Millisecond, func() { _ = inherited.Close() })

	closeListener(l)
	_, err = net.Dial("tcp", l.Addr().String())
	require.Error(t, err)
}
