package transport

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/test/oracle"
)

// flakyListener returns the next error of errs before each connection.
type flakyListener struct {
	net.Listener
	errs []error
	next bool // toggles between failing and accepting
}

func (l *flakyListener) Accept() (net.Conn, error) {
	l.next = !l.next
	if l.next && len(l.errs) > 0 {
		err := l.errs[0]
		l.errs = l.errs[1:]
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept", err)}
	}
	return l.Listener.Accept()
}

// acceptErrors are the errors of accept that concern one client, the network or a temporary shortage of resources.
var acceptErrors = []error{
	syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED, syscall.ECONNRESET, syscall.EPROTO,
	syscall.ENETDOWN, syscall.ENETUNREACH, syscall.EHOSTDOWN, syscall.EHOSTUNREACH, syscall.ENOPROTOOPT, syscall.EOPNOTSUPP,
	syscall.ETIMEDOUT, syscall.EPERM, syscall.Errno(10024), // too many sockets, on Windows
}

// accept runs Accept in a goroutine, closes each connection, and sends Accept's result on the returned channel.
func accept(l net.Listener, over <-chan struct{}) (ended <-chan error) {
	result := make(chan error, 1)
	go func() { result <- Accept(l, over, nil, func(nc net.Conn) { _ = nc.Close() }) }()
	return result
}

func TestAcceptRetriesTemporaryErrors(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ended := accept(&flakyListener{Listener: l, errs: acceptErrors}, nil)
	for range acceptErrors {
		nc, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		_, err = nc.Read(make([]byte, 1))
		require.EqualError(t, err, "EOF")
		require.NoError(t, nc.Close())
	}
	require.NoError(t, CloseListener(l))
	if err := <-ended; !errors.Is(err, syscall.EINVAL) { // EINVAL: the socket is shut down but not yet closed
		require.ErrorIs(t, err, net.ErrClosed)
	}
}

// TestAcceptEndsWithItsListener checks that Accept returns each error that means that the listener is closed.
func TestAcceptEndsWithItsListener(t *testing.T) {
	for _, end := range []error{syscall.EBADF, syscall.EINVAL, errors.New("a listener of another kind is closed")} {
		require.ErrorIs(t, <-accept(&flakyListener{errs: []error{end}}, nil), end)
	}
}

// TestAcceptStopsRetryingWhenDone checks that Accept returns a temporary error instead of backing off after its
// done channel is closed.
func TestAcceptStopsRetryingWhenDone(t *testing.T) {
	over := make(chan struct{})
	close(over)
	trouble := make([]error, 1000)
	for i := range trouble {
		trouble[i] = syscall.EMFILE
	}
	require.ErrorIs(t, <-accept(&flakyListener{errs: trouble}, over), syscall.EMFILE)
}

// TestCloseListenerReleasesAddress checks that an address can be reused immediately, even while child processes
// briefly hold copies of the descriptors.
func TestCloseListenerReleasesAddress(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "windows" {
		t.Skip("this system cannot shut down a listening socket")
	}
	const programs = 20
	started := make(chan error, programs)
	go func() {
		defer close(started)
		for range programs {
			started <- exec.Command(os.Args[0], "-test.run=^$").Run()
		}
	}()
	addr := "127.0.0.1:0"
	for n := 0; n < programs; {
		l, err := net.Listen("tcp", addr)
		require.NoError(t, err, "after starting %d child processes", n)
		addr = l.Addr().String()
		ended := accept(l, nil)
		require.NoError(t, CloseListener(l))
		require.Error(t, <-ended)
		select {
		case err := <-started:
			require.NoError(t, err)
			n++
		default:
		}
	}
}

func TestDefaultLogHasFailingAccept(t *testing.T) {
	log := oracle.DefaultLog(t)
	for failures, logged := range map[int]int{3: 0, 8: 1} {
		before := log.Count("cannot accept connections")
		synctest.Test(t, func(t *testing.T) {
			require.ErrorIs(t, Accept(&exhaustedListener{failures: failures}, nil, asynclog.New(nil, -1), nil), net.ErrClosed)
		})
		require.Equal(t, before+logged, log.Count("cannot accept connections"))
	}
}

// An exhaustedListener lacks file descriptors a number of times in a row, and is then closed.
type exhaustedListener struct {
	net.Listener
	failures int
}

func (l *exhaustedListener) Accept() (net.Conn, error) {
	if l.failures == 0 {
		return nil, net.ErrClosed
	}
	l.failures--
	return nil, syscall.EMFILE
}
