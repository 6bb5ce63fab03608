package remote_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// A lateConn reports the end of its input only after the next Write or Close, as if its reader had not been scheduled.
type lateConn struct {
	net.Conn
	mu     sync.Mutex
	change sync.Cond
	idle   bool // the last call was a successful Read
}

func dialLate(ctx context.Context, network, addr string) (net.Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c := &lateConn{Conn: nc}
	c.change.L = &c.mu
	return c, nil
}

func (c *lateConn) NetConn() net.Conn { return c.Conn }

func (c *lateConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.idle = true
		return n, nil
	}
	for c.idle && !errors.Is(err, net.ErrClosed) {
		c.change.Wait()
	}
	return n, err
}

func (c *lateConn) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = false
	c.change.Broadcast()
}

func (c *lateConn) Write(p []byte) (int, error) {
	c.wake()
	return c.Conn.Write(p)
}

func (c *lateConn) Close() error {
	c.wake()
	return c.Conn.Close()
}

// awaitNextCheck lets the interval elapse in which a store does not check a connection again.
func awaitNextCheck() { <-time.After(time.Millisecond) }

func TestWriteAvoidsClosedConnection(t *testing.T) {
	t.Parallel()
	// Only a context that can be canceled makes rueidis read a shared connection between calls.
	for name, ctx := range map[string]context.Context{"no reader": context.Background(), "late reader": t.Context()} {
		t.Run(name, func(t *testing.T) {
			server := oracle.NodeAt(t, oracle.StartRedis(t))
			jobs := types.NewList[int](open(t, remote.Options{Dial: dialLate}, server.Addr), "jobs")
			for i := range 3 {
				length, err := jobs.PushBack(ctx, i)
				require.NoError(t, err)
				require.EqualValues(t, 1, length)

				job, err := jobs.WaitPopFront(ctx) // uses an exclusive connection
				require.NoError(t, err)
				require.Equal(t, i, job)

				server.Must("CLIENT KILL TYPE normal")
				awaitNextCheck()
			}
		})
	}
}

// TestWriteAvoidsClosedTLSConnection checks a socket in which the server's close notification is still unread. It is
// not parallel, because a process that another test forks would keep the server's socket open until its exec.
func TestWriteAvoidsClosedTLSConnection(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	server := resp.NewServer(local(t), resp.Options{})
	defer func() { _ = server.Close() }()
	l := &recordingListener{Listener: must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: web.TLS.Certificates}))}
	go func() { _ = server.Serve(l) }()

	trust := web.Client().Transport.(*http.Transport).TLSClientConfig
	counter := types.NewCounter(open(t, remote.Options{TLS: trust}, l.Addr().String()), "n")
	for i := range 3 {
		n, err := counter.Incr(context.Background())
		require.NoError(t, err)
		require.EqualValues(t, i+1, n)
		l.closeAccepted()
		awaitNextCheck()
	}
}

// A recordingListener remembers the connections that it has accepted.
type recordingListener struct {
	net.Listener
	mu       sync.Mutex
	accepted []net.Conn
}

func (l *recordingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.accepted = append(l.accepted, c)
	}
	return c, err
}

func (l *recordingListener) closeAccepted() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.accepted {
		_ = c.Close()
	}
	l.accepted = nil
}

// BenchmarkSequentialSet measures the cost of the check for a closed connection, when each write finds it idle.
func BenchmarkSequentialSet(b *testing.B) {
	addr := oracle.StartRedis(b)
	hideSocket := func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, addr)
		return struct{ net.Conn }{nc}, err
	}
	timeSet := func(key types.String[string]) time.Duration {
		start := time.Now()
		if err := key.Set(context.Background(), "v"); err != nil {
			b.Fatal(err)
		}
		return time.Since(start)
	}
	checked := types.NewString[string](open(b, remote.Options{}, addr), "k")
	unchecked := types.NewString[string](open(b, remote.Options{Dial: hideSocket}, addr), "k")

	// The stores alternate, because the difference is smaller than the variation between runs.
	var checkedTime, uncheckedTime time.Duration
	b.ReportAllocs()
	for b.Loop() {
		checkedTime += timeSet(checked)
		uncheckedTime += timeSet(unchecked)
	}
	b.ReportMetric(float64(checkedTime)/float64(uncheckedTime), "checked/unchecked")
}
