//go:build unix

package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// writeCertificate writes a new self-signed certificate for 127.0.0.1 and its key to the files "crt" and "key". It
// returns the configuration of a client that trusts only this certificate, and presents it too.
func (sh *shell) writeCertificate() *tls.Config {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(sh, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(sh, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(sh, err)
	sh.write("key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	sh.write("crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	pool := x509.NewCertPool()
	require.True(sh, pool.AppendCertsFromPEM([]byte(sh.read("crt"))))
	own := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool, Certificates: []tls.Certificate{own}}
}

const tlsFiles = "tls-cert-file crt tls-key-file key tls-ca-cert-file crt"

// tlsPeer is a TLS connection to a server. conn is nil if the handshake has failed.
type tlsPeer struct{ conn *tls.Conn }

func (sh *shell) dialTLS(port string, config *tls.Config) tlsPeer {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", "127.0.0.1:"+port, config)
	if err == nil {
		sh.Cleanup(func() { _ = c.Close() })
	}
	return tlsPeer{c}
}

// do sends an inline command and returns the first line of the reply, or "" if the connection has failed.
func (p tlsPeer) do(line string) string {
	if p.conn == nil {
		return ""
	}
	_, _ = io.WriteString(p.conn, line+"\r\n")
	reply, _ := bufio.NewReader(p.conn).ReadString('\n')
	return reply
}

func (p tlsPeer) answers() bool { return p.do("PING") == "+PONG\r\n" }

func (sh *shell) freePort() string { return strconv.Itoa(oracle.FreePort(sh)) }

// occupy listens on addr until the test ends, and returns the port.
func (sh *shell) occupy(addr string) string {
	l, err := net.Listen("tcp", addr)
	require.NoError(sh, err)
	sh.Cleanup(func() { _ = l.Close() })
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

func TestConfigSetPort(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", "port 1\n")
	s := sh.serve("redis.conf")
	first, second := s.config("port"), sh.freePort()
	s.fails("CONFIG SET timeout 900 port "+sh.occupy("127.0.0.1:0"), "Unable to listen on this port")
	s.fails("CONFIG SET port 0", "Unable to listen on this port")
	require.Equal(t, first+" 0", s.config("port")+" "+s.config("timeout"))
	require.True(t, answers(s.addr))

	s.do("CONFIG SET port "+second, "CONFIG SET bind 127.0.0.1", "CONFIG REWRITE")
	require.False(t, answers(s.addr))
	require.Contains(t, s.do("INFO server"), "tcp_port:"+second)
	require.Equal(t, "port "+second+"\nbind 127.0.0.1\n", sh.read("redis.conf"))
	require.NoError(t, sh.dial("127.0.0.1:"+second).Send("SHUTDOWN"))
	<-s.ended
	require.True(t, s.cmd.ProcessState.Success(), s.log.String())
	require.Contains(t, s.out.String(), "address already in use")
}

// TestFailedBindRestoresListeners covers new addresses that can be tried only after the old listener has closed.
func TestFailedBindRestoresListeners(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has more than one IPv4 loopback address by default")
	}
	sh := newShell(t)
	s := sh.serve("--enable-debug-command local")
	port := s.config("port")
	sh.occupy("127.0.0.2:" + port)
	s.fails(`CONFIG SET bind "127.0.0.1 127.0.0.2"`, "Failed to bind")
	s.fails("CONFIG SET bind *", "could run DEBUG")
	require.True(t, answers(s.addr))
	require.Equal(t, "127.0.0.1 -::1", s.config("bind"))
	s.do("CONFIG SET bind 127.0.0.3")
	require.True(t, answers("127.0.0.3:"+port))
	require.False(t, answers(s.addr))
}

func TestConfigSetTLS(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", "tls-auto-reload-interval 0\n")
	s, port, first := sh.serve("redis.conf"), sh.freePort(), sh.writeCertificate()
	s.fails("CONFIG SET tls-port "+port, "Unable to update TLS configuration")
	s.do("CONFIG SET tls-port " + port + " " + tlsFiles)
	old := sh.dialTLS(port, first)
	require.True(t, old.answers())

	require.NoError(t, syscall.Mkfifo(sh.path("pipe"), 0o600))
	for _, name := range []string{"key", "none", "pipe", "-"} {
		s.fails("CONFIG SET tls-cert-file "+name, "Unable to update TLS configuration")
	}
	second := sh.writeCertificate()
	s.fails("CONFIG SET tls-cert-file crt tls-port "+sh.occupy("127.0.0.1:0"), "Unable to listen")
	require.Equal(t, "crt", s.config("tls-cert-file"))
	require.True(t, sh.dialTLS(port, first).answers())

	s.do("CONFIG SET tls-cert-file crt", "CONFIG SET port 0", "CONFIG REWRITE")
	require.True(t, sh.dialTLS(port, second).answers())
	require.False(t, sh.dialTLS(port, first).answers())
	require.True(t, old.answers())
	s.stop(syscall.SIGTERM)
	sh.serve("redis.conf")
	require.True(t, sh.dialTLS(port, second).answers())
}

func TestServeReloadsCertificates(t *testing.T) {
	sh := newShell(t)
	port, first := sh.freePort(), sh.writeCertificate()
	first.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	cmd := sh.command("serve --port 0 --tls-cert-file crt --tls-key-file key --tls-ca-cert-file crt " +
		"--tls-port " + port)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	sh.Cleanup(func() { _ = cmd.Wait() })
	log := bufio.NewReader(out)
	awaitLog := func(pattern string) {
		for line := ""; !strings.Contains(line, pattern); {
			line, err = log.ReadString('\n')
			require.NoError(t, err, pattern)
		}
	}
	awaitLog("accepts connections")
	old := sh.dialTLS(port, first)
	require.Contains(t, old.do("CONFIG SET port "+sh.freePort()), "needs a restart")

	sh.write("crt", "half written")
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	awaitLog("cannot reload")
	require.True(t, sh.dialTLS(port, first).answers())

	second := sh.writeCertificate()
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	awaitLog("certificates reloaded")
	require.True(t, sh.dialTLS(port, second).answers())
	require.False(t, sh.dialTLS(port, first).answers(), "the old session must not be resumed")

	third := sh.writeCertificate()
	awaitLog("certificates reloaded")
	require.True(t, sh.dialTLS(port, third).answers(), "a change must be noticed without a signal")
	require.True(t, old.answers())
}

// TestRejectedClientDoesNotBlockTLSPort checks that the server does not wait for the handshake of a rejected client.
func TestRejectedClientDoesNotBlockTLSPort(t *testing.T) {
	sh := newShell(t)
	s, port := sh.serve(""), sh.freePort()
	sh.writeCertificate()
	s.do("CONFIG SET maxclients 1 tls-port " + port + " " + tlsFiles)
	silent, err := net.Dial("tcp", "127.0.0.1:"+port)
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	require.NoError(t, silent.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.ReadAll(silent)
	require.NoError(t, err)
}

// TestReplicaWithBothPortsAnnouncesTLSPort also checks that outgoing connections use the current certificates.
func TestReplicaWithBothPortsAnnouncesTLSPort(t *testing.T) {
	sh := newShell(t)
	primary, replica := sh.serve(`--save ""`), sh.serve(`--save ""`)
	primaryPort, replicaPort := sh.freePort(), sh.freePort()
	sh.writeCertificate()
	replica.do("CONFIG SET tls-replication yes tls-port " + replicaPort + " " + tlsFiles)
	sh.writeCertificate()
	primary.do("CONFIG SET tls-port " + primaryPort + " " + tlsFiles)
	replica.do("CONFIG SET tls-cert-file crt", "REPLICAOF 127.0.0.1 "+primaryPort)
	node := oracle.NodeAt(t, primary.addr)
	node.Until("the replica connects", func() bool { return node.Number("connected_slaves") == 1 })
	require.Contains(t, node.Info("slave0"), "port="+replicaPort)
}
