package transport

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// mutualTLS returns a configuration with a new certificate for the host "b" that trusts only that certificate.
func mutualTLS(t *testing.T) *tls.Config {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{"b"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

func TestHandshakeConfigurations(t *testing.T) {
	trusted, other := mutualTLS(t), mutualTLS(t)
	secure := Config{ServerTLS: trusted}
	reloading := Config{ServerTLS: &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return trusted, nil },
	}}
	for name, c := range map[string]struct {
		dialer, acceptor Config
		err              string
	}{
		"mutual TLS":         {secure, secure, ""},
		"verified host":      {Config{ClientTLS: trusted}, secure, ""},
		"reloading TLS":      {reloading, reloading, ""},
		"wrong secret":       {Config{Secret: "wrong"}, Config{}, ErrSecret.Error()},
		"wrong secret, TLS":  {Config{Secret: "wrong", ServerTLS: trusted}, secure, ErrSecret.Error()},
		"plain dialer":       {Config{}, secure, ErrTLS.Error()},
		"plain acceptor":     {secure, Config{}, ErrTLS.Error()},
		"untrusted dialer":   {Config{ServerTLS: other}, secure, "handshake with b:1"},
		"untrusted acceptor": {Config{ClientTLS: other}, secure, "unknown authority"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *network) {
				a, b := n.pair(c.dialer, c.acceptor)
				if c.err == "" {
					requireDelivery(t, a, b)
					return
				}
				require.ErrorContains(t, a.Probe("b:1").Err, c.err)
				require.True(t, Rejected(a.Probe("b:1").Err))
				_, err := a.Open(t.Context(), "b:1", 0)
				require.ErrorContains(t, err, c.err)
			})
		})
	}
}

// scriptedConn is a connection with separate input and output.
type scriptedConn struct {
	net.Conn
	r io.Reader
	w io.Writer
}

func (c scriptedConn) Read(b []byte) (int, error)  { return c.r.Read(b) }
func (c scriptedConn) Write(b []byte) (int, error) { return c.w.Write(b) }

func scripted(r io.Reader, w io.Writer) *handshake {
	return &handshake{config: &Config{Secret: secret}, conn: scriptedConn{r: r, w: w}}
}

func TestProxyWithoutNodeIsNoRejection(t *testing.T) {
	_, err := scripted(bytes.NewReader(nil), io.Discard).dial("", hello{})
	require.Error(t, err)
	require.False(t, Rejected(err))
}

func TestVersionRangesMustOverlap(t *testing.T) {
	for versions, want := range map[string]error{"\x03\x04": ErrVersion, "\x01\x01": ErrVersion, "\x01\x02": io.EOF, "\x02\x03": io.EOF} {
		preamble := newPreamble(false)
		copy(preamble[len(magic):], versions)
		_, err := scripted(bytes.NewReader(preamble), io.Discard).dial("", hello{})
		require.ErrorIs(t, err, want)
	}
}

func TestReplayAndReflectionAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.start(Config{Node: 2}, "b")
		var sent, received, echo bytes.Buffer
		c, hi := n.connect("b", ""), hello{kind: kindStream}
		_, err := scripted(io.TeeReader(c, &received), io.MultiWriter(c, &sent)).dial("b", hi)
		require.NoError(t, err)

		answer, err := io.ReadAll(n.connect("b", sent.String()))
		require.NoError(t, err)
		require.Equal(t, []byte{refused}, answer[preambleSize:])
		_, err = scripted(&received, io.Discard).dial("b", hi)
		require.ErrorIs(t, err, ErrSecret)
		_, err = scripted(&echo, &echo).dial("b", hi)
		require.ErrorIs(t, err, ErrSecret)
	})
}

func TestProofIsBoundToTLSSession(t *testing.T) {
	config := mutualTLS(t)
	simulate(t, func(t *testing.T, n *network) {
		a := n.start(Config{ServerTLS: config})
		n.start(Config{Node: 2, ServerTLS: config}, "b")
		proxy, back := n.listen("proxy"), n.connect("b", "")
		go func() {
			front := <-proxy.conns
			defer abort(front)
			_, _ = io.CopyN(back, front, int64(preambleSize))
			_, _ = io.CopyN(front, back, int64(preambleSize))
			in, out := tls.Server(front, config), tlsClient(back, "b:1", config)
			if in.Handshake() == nil && out.Handshake() == nil {
				go func() { _, _ = io.Copy(out, in) }()
				_, _ = io.Copy(in, out)
			}
		}()
		_, err := a.Open(t.Context(), "proxy", 0)
		require.ErrorIs(t, err, ErrSecret)
	})
}

func TestStalledHandshakesAreLimited(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.start(Config{Node: 1}), n.start(Config{Node: 2}, "b")
		start := time.Now()
		var stalled []net.Conn
		for range maxHandshakes {
			stalled = append(stalled, n.connect("b", magic))
			synctest.Wait()
		}
		a.SetAddrs([]string{"b"})
		synctest.Wait()
		requireDelivery(t, a, b)
		_, _ = io.ReadAll(stalled[0])
		require.Zero(t, time.Since(start))
		_, _ = io.ReadAll(stalled[maxHandshakes-1])
		require.Equal(t, 3*timeout, time.Since(start))

		for range maxSilent + 2 {
			n.connect("b", "")
		}
		require.Equal(t, 3*timeout+firstByteTimeout, time.Since(start))
	})
}

func TestFrameLengthAloneAllocatesLittle(t *testing.T) {
	for length, want := range map[uint32]error{MaxFrame: io.EOF, MaxFrame + 1: errProtocol} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readFrame(bufio.NewReader(bytes.NewReader(binary.BigEndian.AppendUint32(nil, length))))
		runtime.ReadMemStats(&after)
		require.ErrorIs(t, err, want)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
	}
}

func FuzzPeerInput(f *testing.F) {
	f.Add(append(newPreamble(false), bytes.Repeat([]byte{1}, 64)...))
	f.Add([]byte("\x00\x00\x00\x01a\xff\xff\xff\xff\x00\x00\x00\x00\x40\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := scripted(bytes.NewReader(b), io.Discard).dial("", hello{})
		require.Error(t, err)
		_, err = scripted(bytes.NewReader(b[min(1, len(b)):]), io.Discard).accept()
		require.Error(t, err)
		r := bufio.NewReader(bytes.NewReader(b))
		for frame, err := readFrame(r); err == nil; frame, err = readFrame(r) {
			require.True(t, bytes.Contains(b, append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)))
		}
	})
}
