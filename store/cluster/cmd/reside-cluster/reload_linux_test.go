package main

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire/client"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

const childEnv = "RESIDE_TEST_CHILD"

// TestChild runs the program in a process of startChild.
func TestChild(*testing.T) {
	if os.Getenv(childEnv) != "" {
		os.Args = append([]string{"reside-cluster"}, flag.Args()...)
		main()
	}
}

// A child is a process that runs the command serve.
type child struct {
	t   *testing.T
	cmd *exec.Cmd
	log *bufio.Reader
}

func startChild(t *testing.T, args ...string) *child {
	testenv.SkipShort(t, "runs processes")
	t.Setenv(secretEnv, testcluster.Secret)
	args = append([]string{"-test.run=^TestChild$", "serve", "--json", "--addr", ":0"}, args...)
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(cmd.Environ(), childEnv+"=1")
	log, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	hang := time.AfterFunc(testenv.HangTimeout, func() { _ = cmd.Process.Kill() })
	t.Cleanup(func() {
		hang.Stop()
		_ = cmd.Wait()
	})
	return &child{t, cmd, bufio.NewReader(log)}
}

// await reads the log up to a record that contains text.
func (c *child) await(text string) (logged addresses) {
	for {
		line, err := c.log.ReadString('\n')
		require.NoError(c.t, err, "the log must contain %s", text)
		if strings.Contains(line, text) {
			require.NoError(c.t, json.Unmarshal([]byte(line), &logged))
			return logged
		}
	}
}

func (c *child) signal(s os.Signal) { require.NoError(c.t, c.cmd.Process.Signal(s)) }

func TestHangupDoesNotStopWaitingNode(t *testing.T) {
	silent, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	require.NoError(t, silent.SetDeadline(time.Now().Add(testenv.HangTimeout)))
	node := startChild(t, "--peers", silent.Addr().String())
	conn, err := silent.Accept()
	require.NoError(t, err)
	require.NoError(t, conn.Close())

	node.signal(syscall.SIGHUP)
	node.signal(syscall.SIGTERM)
	require.Error(t, node.cmd.Wait())
	require.Equal(t, exitInterrupted, node.cmd.ProcessState.ExitCode())
}

// issue writes a self-signed certificate and its key to a new directory, and atomically points link at that directory,
// as Kubernetes updates a secret. It returns the configuration of a client that presents and trusts the certificate.
func issue(t *testing.T, link string) *tls.Config {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{"node"}, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)

	dir := t.TempDir()
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	require.NoError(t, os.WriteFile(dir+"/crt", certPEM, 0o600))
	require.NoError(t, os.WriteFile(dir+"/key", keyPEM, 0o600))
	require.NoError(t, os.Symlink(dir, link+".new"))
	require.NoError(t, os.Rename(link+".new", link))

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	return &tls.Config{
		Certificates:       []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}},
		RootCAs:            roots,
		ServerName:         "node",
		ClientSessionCache: tls.NewLRUClientSessionCache(1),
	}
}

func TestServeReloadsCertificates(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	files := []string{"--tls-cert-file", dir + "/crt", "--tls-key-file", dir + "/key", "--tls-ca-cert-file", dir + "/crt"}
	first := issue(t, dir)
	node := startChild(t, append(files, "--size", "1")...)
	addr := node.await(`"serving"`).Address
	ping := func(config *tls.Config) error {
		conn, err := client.Address{Network: "tcp", Host: addr, TLS: true}.Dial(t.Context(), config, testenv.HangTimeout)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		_, err = conn.Do(t.Context(), "PING")
		return err
	}
	node.signal(syscall.SIGHUP)
	node.await("certificates reloaded")

	issue(t, dir+"2")
	require.NoError(t, os.Rename(dir+"2/key", dir+"/key"))
	node.signal(syscall.SIGHUP)
	node.await("does not match")
	require.NoError(t, ping(first))

	second := issue(t, dir)
	node.await("certificates reloaded")
	require.NoError(t, ping(second))
	require.Error(t, ping(first), "the old session must not be resumed")

	// The new node knows only the new authority, and joining needs a connection in each direction.
	startChild(t, append(files, "--peers", addr)...).await(`"serving"`)
}

func TestServeChecksCertificateAgainstCA(t *testing.T) {
	own := filepath.Join(t.TempDir(), "own")
	ca := filepath.Join(t.TempDir(), "ca")
	issue(t, own)
	issue(t, ca)
	node := startChild(t, "--size", "1",
		"--tls-cert-file", own+"/crt", "--tls-key-file", own+"/key", "--tls-ca-cert-file", ca+"/crt")
	node.await(own + "/crt: peers would reject")

	// A single node may have a CA only for its clients, and must still be able to renew.
	issue(t, own)
	node.await("certificates reloaded")

	cert, err := os.ReadFile(own + "/crt")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(ca+"/crt", cert, 0o600))
	node.await("certificates reloaded")

	issue(t, own)
	node.await(`stay in use","error":"` + own + "/crt: peers would reject")
}
