//go:build linux

package kubernetes

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	programs = flag.String("kubernetes", "", "the `directory` of etcd, kubectl and the Kubernetes control plane")
	logs     = flag.String("logs", "", "an existing `directory` in which to retain the logs")
)

const kubeconfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: certs/apiserver.crt}}]
users: [{name: test, user: {token: %q}}]
`

// A controlPlane is a running etcd, API server, controller manager and scheduler.
type controlPlane struct {
	api       endpoint
	bin, dir  string
	addresses atomic.Int32 // the number of IP addresses given to pods
}

func startControlPlane(t *testing.T) *controlPlane {
	if *programs == "" {
		t.Skip("needs the flag -kubernetes")
	}
	bin, err := filepath.Abs(*programs)
	require.NoError(t, err)
	ports := freePorts(t, 3)
	etcd := "http://127.0.0.1:" + ports[0]
	etcdPeer := "http://127.0.0.1:" + ports[1]
	c := &controlPlane{
		api: endpoint{url: "https://127.0.0.1:" + ports[2], token: rand.Text()},
		bin: bin,
		dir: t.TempDir(),
	}
	c.writeCredentials(t)

	c.start(t, "etcd", "--data-dir=etcd", "--unsafe-no-fsync",
		"--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+etcdPeer, "--initial-advertise-peer-urls="+etcdPeer,
		"--initial-cluster=default="+etcdPeer)
	c.start(t, "kube-apiserver", "--etcd-servers="+etcd,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+ports[2],
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
		"--cert-dir=certs", "--token-auth-file=tokens",
		"--service-account-key-file=key", "--service-account-signing-key-file=key", "--service-account-issuer=test",
		"--enable-admission-plugins=PodNodeSelector", // confines a namespace to its hosts
		"--disable-admission-plugins=TaintNodesByCondition,ServiceAccount")
	await(t, "a ready API server", c.connect)

	// The node lifecycle controller taints drained hosts. It must not wait for heartbeats, which no host sends.
	c.start(t, "kube-controller-manager", "--kubeconfig=config", "--secure-port=0", "--leader-elect=false",
		"--controllers=deployment,replicaset,statefulset,persistentvolume-binder,disruption,nodelifecycle",
		"--node-monitor-grace-period=24h")
	c.start(t, "kube-scheduler", "--kubeconfig=config", "--secure-port=0", "--leader-elect=false")
	return c
}

func freePorts(t *testing.T, n int) []string {
	var ports []string
	for range n {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = listener.Close() }() // only at the end, so that the ports differ
		_, port, _ := net.SplitHostPort(listener.Addr().String())
		ports = append(ports, port)
	}
	return ports
}

func (c *controlPlane) writeCredentials(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	files := map[string][]byte{
		"key":    pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
		"tokens": []byte(c.api.token + ",admin,1,system:masters\n"),
		"config": fmt.Appendf(nil, kubeconfig, c.api.url, c.api.token),
	}
	for name, data := range files {
		require.NoError(t, os.WriteFile(filepath.Join(c.dir, name), data, 0o600))
	}
}

// connect trusts the certificate that the API server has generated, and checks that the server is ready.
func (c *controlPlane) connect(ctx context.Context) error {
	certificate, err := os.ReadFile(filepath.Join(c.dir, "certs", "apiserver.crt"))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	c.api.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	return c.api.send(ctx, http.MethodGet, "/readyz", nil)
}

// command prepares one of the programs. It inherits no environment, so it cannot find the user's own clusters.
func (c *controlPlane) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(c.bin, program), args...)
	cmd.Dir = c.dir
	cmd.Env = []string{"HOME=" + c.dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (c *controlPlane) logPath(name string) string {
	return filepath.Join(cmp.Or(*logs, c.dir), name+".log")
}

// start runs a program until the test ends.
func (c *controlPlane) start(t *testing.T, program string, args ...string) {
	output, err := os.Create(c.logPath(program))
	require.NoError(t, err)
	cmd := c.command(t.Context(), program, args...)
	cmd.Stdout = output
	cmd.Stderr = output
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		err := cmd.Wait()
		_ = output.Close()
		if cmd.ProcessState.Exited() {
			text, _ := os.ReadFile(output.Name())
			t.Errorf("%s has exited early: %v\n%s", program, err, text)
		}
	})
}

// newPodIP returns a loopback address on which the service's ports are free. The process ID separates concurrent runs.
func (c *controlPlane) newPodIP() (string, error) {
	n := c.addresses.Add(1)
	ip := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, n/250, 1+n%250)
	for _, port := range []string{httpPort, nodePort} {
		listener, err := net.Listen("tcp", net.JoinHostPort(ip, port))
		if err != nil {
			return "", err
		}
		_ = listener.Close()
	}
	return ip, nil
}
