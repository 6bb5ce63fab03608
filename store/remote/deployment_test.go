//go:build unix

package remote_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/remote"
)

// A process is a real server that a test can kill and freeze.
type process struct {
	*oracle.Node        // a connection without TLS
	port, bus    string // client port (TLS if the deployment uses it) and cluster bus port
	cmd          *exec.Cmd
}

func (p *process) addr() string { return "127.0.0.1:" + p.port }

// freeze stops the running server. It waits for that, because the signal may reach another thread first, and the server
// could meanwhile acknowledge a write that it never replicates.
func (p *process) freeze() {
	_ = p.cmd.Process.Signal(syscall.SIGSTOP)
	_, _ = syscall.Wait4(p.cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// A deployment is a primary with replicas, possibly with a sentinel or as one shard of a cluster.
type deployment struct {
	t        *testing.T
	version  string   // "redis-7.0", or one of oracle.OtherVersions
	config   []string // lines for every server
	options  remote.Options
	primary  *process
	replicas []*process
	sentinel *process
	other    *process // the primary of a cluster's second shard, whose address sorts first
}

func deploy(t *testing.T, version string) *deployment { return &deployment{t: t, version: version} }

func (d *deployment) start(sentinel bool, config ...string) *process {
	t, bin := d.t, oracle.OtherPath(d.t, d.version)
	if d.version == "redis-7.0" {
		bin = oracle.LookPath(t, "redis-server")
	} else if bin == "" {
		t.Skip(d.version + " is not there: .ci/servers fetches it")
	}
	dir, plain := t.TempDir(), strconv.Itoa(oracle.FreePort(t))
	p := &process{port: plain, bus: strconv.Itoa(oracle.FreePort(t))}
	lines, args := []string{"bind 127.0.0.1", "port " + plain, "dir " + dir}, []string{filepath.Join(dir, "conf")}
	if d.options.TLS != nil {
		p.port = strconv.Itoa(oracle.FreePort(t))
		lines = append(lines, "tls-port "+p.port)
	}
	if sentinel {
		args = append(args, "--sentinel")
	} else {
		lines = append(lines, `save ""`, "repl-diskless-sync-delay 0", "repl-ping-replica-period 1", "cluster-port "+p.bus)
	}
	require.NoError(t, os.WriteFile(args[0], []byte(strings.Join(slices.Concat(lines, d.config, config), "\n")), 0o600))
	p.cmd = exec.Command(bin, args...)
	require.NoError(t, p.cmd.Start())
	t.Cleanup(p.kill)
	until(t, func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:"+plain)
		return err == nil && c.Close() == nil
	})
	p.Node = oracle.NodeAt(t, "127.0.0.1:"+plain)
	return p
}

// withTLS makes clients, replicas and the cluster bus use TLS.
func (d *deployment) withTLS() *deployment {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(time.Hour),
		NotBefore: time.Now().Add(-time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})...)
	file := filepath.Join(d.t.TempDir(), "pem")
	require.NoError(d.t, os.WriteFile(file, text, 0o600))
	d.config = append(d.config, "tls-cert-file "+file, "tls-key-file "+file, "tls-ca-cert-file "+file, "tls-auth-clients no", "tls-replication yes", "tls-cluster yes")
	d.options.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	d.options.TLS.RootCAs.AppendCertsFromPEM(text)
	return d
}

// standalone starts a primary with some replicas.
func (d *deployment) standalone(replicas int) *deployment {
	d.primary = d.start(false)
	d.options.Addresses = []string{d.primary.addr()}
	for range replicas {
		d.replicas = append(d.replicas, d.start(false, "replicaof 127.0.0.1 "+d.primary.port))
	}
	d.sync()
	return d
}

// sync waits until the replicas have caught up with the primary and count for WAIT.
func (d *deployment) sync() {
	for i, r := range d.replicas {
		want := -1
		until(d.t, func() bool {
			primary, replica := d.primary.replication(), r.replication()
			if want < 0 && primary["role"] == "master" {
				want = must(strconv.Atoi(primary["master_repl_offset"]))
			}
			has, _ := strconv.Atoi(replica["slave_repl_offset"])
			return want >= 0 && has >= want && replica["master_link_status"] == "up" && replica["master_replid"] == primary["master_replid"] &&
				strings.Contains(primary[fmt.Sprint("slave", i)], "state=online")
		})
	}
}

// replication returns the fields of INFO replication, or an empty map if the server is unreachable. It uses a new
// connection, because sentinels disconnect clients.
func (p *process) replication() map[string]string {
	fields := map[string]string{}
	if c, err := oracle.Dial(p.Addr, 2); err == nil {
		defer c.Close()
		v, _ := c.Do("INFO", "replication")
		for line := range strings.FieldsSeq(v.Text) {
			name, value, _ := strings.Cut(line, ":")
			fields[name] = value
		}
	}
	return fields
}

// withSentinel adds a sentinel that fails over only on request, and prefers the first replica.
func (d *deployment) withSentinel() *deployment {
	d.replicas[0].Must("CONFIG SET replica-priority 1")
	d.sentinel = d.start(true, "sentinel monitor g 127.0.0.1 "+d.primary.port+" 1", "sentinel down-after-milliseconds g 600000")
	until(d.t, func() bool { return strings.Count(d.sentinel.Ask("SENTINEL REPLICAS g"), `"ok"`) == len(d.replicas) })
	d.options.Addresses, d.options.Sentinel = []string{d.sentinel.addr()}, "g"
	return d
}

// tag is the hash tag of keys that belong to the primary of a deployment.
const tag = "{b}"

var tagSlot = strconv.Itoa(hashslot.KeySlot([]byte(tag)))

// cluster starts two shards. The primary owns the first half of the slots and has the given number of replicas. The
// other shard has one replica.
func (d *deployment) cluster(replicas int) *deployment {
	var all []*process
	for range 3 + replicas {
		all = append(all, d.start(false, "cluster-enabled yes"))
	}
	slices.SortFunc(all, func(a, b *process) int { return strings.Compare(a.port, b.port) })
	d.other, d.primary, d.replicas = all[0], all[1], all[3:]
	d.primary.Must("CLUSTER ADDSLOTSRANGE 0 8191")
	d.other.Must("CLUSTER ADDSLOTSRANGE 8192 16383")
	for i, p := range all {
		p.Must("CLUSTER SET-CONFIG-EPOCH", strconv.Itoa(i+1))
		for _, known := range all[:i] {
			p.Must("CLUSTER MEET 127.0.0.1", known.port, known.bus)
		}
	}
	for i, p := range all[2:] {
		id := all[min(i, 1)].Must("CLUSTER MYID")
		until(d.t, func() bool { return p.Ask("CLUSTER REPLICATE", id) == "+OK" })
	}
	for _, p := range all {
		until(d.t, func() bool {
			// Unless full coverage is required, the state is ok before the node knows the owner of each slot.
			nodes, info := p.Must("CLUSTER NODES"), p.Must("CLUSTER INFO")
			return strings.Contains(info, "state:ok") && strings.Contains(info, "slots_assigned:16384") &&
				strings.Count(nodes, " connected") == len(all) && !strings.Contains(nodes, "handshake")
		})
	}
	all[2].CatchUp(d.other.Node)
	d.sync()
	d.options.Addresses = []string{d.other.addr()}
	return d
}

// migrate moves the keys of tag to the other shard, and leaves their slot migrating.
func (d *deployment) migrate() {
	d.other.Must("CLUSTER SETSLOT", tagSlot, "IMPORTING", d.primary.Must("CLUSTER MYID"))
	d.primary.Must("CLUSTER SETSLOT", tagSlot, "MIGRATING", d.other.Must("CLUSTER MYID"))
	args := []string{"127.0.0.1", d.other.port, "", "0", "60000", "KEYS"}
	for _, key := range must(d.primary.Do("CLUSTER", "GETKEYSINSLOT", tagSlot, "100000")).Elems {
		args = append(args, key.Text)
	}
	d.primary.Must("MIGRATE", args...)
}

// moveSlot gives the slot of tag to the other shard.
func (d *deployment) moveSlot() {
	d.migrate()
	for _, p := range []*process{d.other, d.primary} {
		p.Must("CLUSTER SETSLOT", tagSlot, "NODE", d.other.Must("CLUSTER MYID"))
	}
}

// promote replaces a primary that is dead or frozen by its first replica, which the others then follow.
func (d *deployment) promote() {
	d.primary, d.replicas = d.replicas[0], d.replicas[1:]
	if d.sentinel != nil {
		until(d.t, func() bool { return d.sentinel.Ask("SENTINEL FAILOVER g") == "+OK" })
		until(d.t, func() bool {
			return strings.Contains(d.sentinel.Ask("SENTINEL GET-MASTER-ADDR-BY-NAME g"), d.primary.port)
		})
	} else {
		d.primary.Must("CLUSTER FAILOVER TAKEOVER")
		until(d.t, func() bool {
			return strings.Contains(d.other.Ask("CLUSTER SLOTS"), `:8191 ["127.0.0.1" :`+d.primary.port)
		})
	}
	d.sync()
}
