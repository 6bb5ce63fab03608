//go:build unix

package main

import (
	"cmp"
	"flag"
	"net"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

var released = flag.String("released", "", "the `program` reside of the newest release")

// TestMixedVersions upgrades a primary and its replica one at a time, and rolls them back. Without the flag -released,
// which .ci/promises sets, both versions are this one.
func TestMixedVersions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	old := cmp.Or(*released, program)
	pair := &replicatedPair{t: t, primary: newInstance(t), replica: newInstance(t)}
	pair.primary.start(old)
	pair.replica.start(old, "--replicaof", "127.0.0.1 "+pair.primary.port)
	pair.replica.CatchUp(pair.primary.Node)
	pair.writeAndCompare()

	for _, version := range []string{program, old} {
		pair.restartReplica(version)
		pair.failOver()
		pair.restartReplica(version)
	}

	// Each version also continues the other's stream as a primary.
	for _, version := range []string{program, old} {
		pair.primary.stop()
		pair.primary.start(version)
		pair.writeAndCompare()
		require.Zero(t, pair.primary.Number("sync_full"), "expected a partial resync")
	}
}

// An instance is a server that keeps its directory and port when it is restarted with another program.
type instance struct {
	*oracle.Node
	t         *testing.T
	dir, port string
	cmd       *exec.Cmd
}

func newInstance(t *testing.T) *instance {
	return &instance{t: t, dir: t.TempDir(), port: strconv.Itoa(oracle.FreePort(t))}
}

func (s *instance) start(program string, flags ...string) {
	args := []string{
		"serve", "--dir", s.dir, "--bind", "127.0.0.1", "--port", s.port,
		"--appendonly", "yes", "--enable-debug-command", "yes",
	}
	cmd := exec.CommandContext(s.t.Context(), program, append(args, flags...)...)
	cmd.Stderr = s.t.Output()
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() })
	s.cmd = cmd

	addr := net.JoinHostPort("127.0.0.1", s.port)
	require.Eventually(s.t, func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	}, testenv.HangTimeout, 5*time.Millisecond)
	s.Node = oracle.NodeAt(s.t, addr)
}

func (s *instance) stop() {
	require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(s.t, s.cmd.Wait())
}

// A replicatedPair is a primary and its replica.
type replicatedPair struct {
	t                *testing.T
	primary, replica *instance
	rounds           int // the calls of write
}

// write changes a key of each type.
func (p *replicatedPair) write() {
	p.rounds++
	n := strconv.Itoa(p.rounds)
	require.Equal(p.t, n, p.primary.Must("INCR rounds"), "expected every earlier write")
	for _, command := range []string{
		"SET string" + n + " value EX 3600", "RPUSH list " + n, "SADD set " + n, "ZADD zset 1.5 " + n,
		"HSETEX hash EX 3600 FIELDS 1 " + n + " value", "XADD stream * field " + n,
		"JSON.SET json" + n + ` $ {"n":1}`, "BF.ADD bloom " + n,
	} {
		p.primary.Must(command)
	}
}

func (p *replicatedPair) writeAndCompare() {
	p.write()
	p.replica.CatchUp(p.primary.Node)
	require.Equal(p.t, p.primary.Must("DEBUG DIGEST"), p.replica.Must("DEBUG DIGEST"))
}

// restartReplica restarts the replica with the given program, while the primary is written.
func (p *replicatedPair) restartReplica(program string) {
	fullSyncs := p.primary.Number("sync_full")
	p.replica.stop()
	p.write()
	p.replica.start(program, "--replicaof", "127.0.0.1 "+p.primary.port)
	p.writeAndCompare()
	require.Equal(p.t, fullSyncs, p.primary.Number("sync_full"), "expected a partial resync")
}

func (p *replicatedPair) failOver() {
	p.primary.Must("FAILOVER")
	p.replica.Await("role", "master")
	p.primary, p.replica = p.replica, p.primary
	p.writeAndCompare()
}
