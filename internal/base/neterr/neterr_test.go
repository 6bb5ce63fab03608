package neterr_test

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/neterr"
)

func TestErrorsOfRealSockets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := l.Addr().String()
	_, err = net.Listen("tcp", addr)
	require.True(t, neterr.Is(err, syscall.EINVAL, syscall.EADDRINUSE), err)
	require.False(t, neterr.Is(err, syscall.ECONNREFUSED), err)

	// An open connection keeps the system from giving the port to another test.
	client, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	server, err := l.Accept()
	require.NoError(t, err)
	require.NoError(t, l.Close())
	_, err = net.Dial("tcp", addr)
	require.True(t, neterr.Is(err, syscall.ECONNREFUSED), err)

	var code syscall.Errno
	require.ErrorAs(t, err, &code)
	require.ErrorIs(t, neterr.Simulate(syscall.ECONNREFUSED), code)
	require.ErrorIs(t, neterr.Simulate(syscall.ECONNREFUSED), syscall.ECONNREFUSED)

	require.NoError(t, server.(*net.TCPConn).SetLinger(0))
	require.NoError(t, server.Close())
	_, err = client.Read(make([]byte, 1))
	require.True(t, neterr.Is(err, syscall.ECONNRESET), err)
}
