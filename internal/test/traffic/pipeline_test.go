package traffic

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// shortListener accepts connections with short reads. They are not *net.TCPConn, so the server handles each in a
// goroutine instead of the event loop.
type shortListener struct {
	net.Listener
	r *rand.Rand
}

func (l shortListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return shortConn{c, fork(l.r)}, nil
}

func connectTCP(t *testing.T, s *store.Store, _ *rand.Rand) net.Conn {
	return dial(t, "tcp", serve(t, resp.NewServer(s, resp.Options{}), listen(t, "tcp", "127.0.0.1:0")))
}

func connectPortable(t *testing.T, s *store.Store, r *rand.Rand) net.Conn {
	return dial(t, "tcp", serve(t, resp.NewServer(s, resp.Options{}), shortListener{listen(t, "tcp", "127.0.0.1:0"), r}))
}

func connectUnix(t *testing.T, s *store.Store, _ *rand.Rand) net.Conn {
	return dial(t, "unix", serve(t, resp.NewServer(s, resp.Options{}), listen(t, "unix", filepath.Join(testenv.SocketDir(t), "s"))))
}

func connectTLS(t *testing.T, s *store.Store, r *rand.Rand) net.Conn {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	own := []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}
	srv := resp.NewServer(s, resp.Options{TLS: &tls.Config{Certificates: own, MinVersion: tls.VersionTLS13}})
	addr := serve(t, srv, shortListener{listen(t, "tcp", "127.0.0.1:0"), r})
	return tls.Client(dial(t, "tcp", addr), &tls.Config{RootCAs: roots, ServerName: "localhost", MinVersion: tls.VersionTLS13})
}

func connectInMemory(t *testing.T, s *store.Store, r *rand.Rand) net.Conn {
	client, server := bufconn.New(bufconn.Options{})
	closeAtEnd(t, resp.NewServer(s, resp.Options{})).ServeConn(shortConn{server, r})
	return client
}

// TestPipelines checks that a pipeline split at random offsets has the same replies and effects as its commands
// sent one by one.
func TestPipelines(t *testing.T) {
	testenv.Slow(t)
	r := newRand(t)
	w := newWorkload(r)
	for range testenv.Long(10, 1) {
		w.addScripts(t)
		w.addBursts(testenv.Short(100, 50))
		commands, reference := w.take(), newStore(t)
		want := withoutMessages(oneByOne(t, reference, commands))
		t.Logf("%d commands, %d bytes of replies", len(commands), len(want))
		for _, transport := range []struct {
			name    string
			connect func(*testing.T, *store.Store, *rand.Rand) net.Conn
		}{
			{"tcp", connectTCP}, {"portable", connectPortable}, {"unix", connectUnix}, {"tls", connectTLS}, {"memory", connectInMemory},
		} {
			reads, writes := fork(r), fork(r)
			t.Run(transport.name, func(t *testing.T) {
				s := newStore(t)
				requireSameReplies(t, want, withoutMessages(pipeline(t, transport.connect(t, s, reads), writes, commands)))
				require.Equal(t, digest(t, reference), digest(t, s))
			})
		}
		require.NoError(t, reference.Close())
	}
}

// TestQuitAfterLargeRepliesOverTLS uses replies larger than the socket buffers, so most are still queued when the
// server runs QUIT.
func TestQuitAfterLargeRepliesOverTLS(t *testing.T) {
	r := newRand(t)
	commands := [][]string{{"SETRANGE", "k", "8000000", "x"}, {"GET", "k"}, {"GET", "k"}}
	requireSameReplies(t, oneByOne(t, newStore(t), commands), pipeline(t, connectTLS(t, newStore(t), fork(r)), r, commands))
}

// withoutMessages removes published messages and invalidations from RESP3 output. They are asynchronous:
// their position among the replies depends on how the commands were batched.
func withoutMessages(output []byte) (replies []byte) {
	rest := bytes.NewReader(output)
	for in, from := bufio.NewReader(rest), 0; ; {
		v, err := oracle.ReadValue(in)
		if err != nil {
			return append(replies, output[from:]...)
		}
		to := len(output) - rest.Len() - in.Buffered()
		if v.Kind != '>' || strings.HasSuffix(v.Elems[0].Text, "subscribe") {
			replies = append(replies, output[from:to]...)
		}
		from = to
	}
}

func requireSameReplies(t *testing.T, want, got []byte) {
	t.Helper()
	if bytes.Equal(want, got) {
		return
	}
	at := 0
	for at < min(len(want), len(got)) && want[at] == got[at] {
		at++
	}
	around := func(b []byte) []byte { return b[max(at-100, 0):min(at+100, len(b))] }
	t.Fatalf("replies differ at byte %d, in %s\nwant %q\n got %q", at, caseAt(want[:at]), around(want), around(got))
}
