package lock

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

var rounds = flag.Int("rounds", 0, "how often the kill tests inject each kind of fault")

// TestKills checks that leases never overlap and that tokens increase, while processes contend for a lock, holders are
// killed or disconnected, and a server that persists every write is killed and restarted.
func TestKills(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, command := range map[string]func(t *testing.T, port, dir string) *exec.Cmd{
		"directory": func(t *testing.T, port, dir string) *exec.Cmd {
			return child(t, "server", "127.0.0.1:"+port, dir)
		},
		"redis": func(t *testing.T, port, dir string) *exec.Cmd {
			return exec.Command(oracle.LookPath(t, "redis-server"), "--bind", "127.0.0.1", "--port", port, "--dir", dir,
				"--save", "", "--appendonly", "yes", "--appendfsync", "always")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			port, dir := strconv.Itoa(oracle.FreePort(t)), t.TempDir()
			server := start(t, command(t, port, dir))
			restart := func() {
				server.kill()
				server = start(t, command(t, port, dir))
			}
			runWithFaults(t, "127.0.0.1:"+port, restart, killHolder, stallHolder, disconnectHolder, restartServer)
		})
	}
}

// A process is a child of the test.
type process struct {
	cmd   *exec.Cmd
	stdin io.Writer
}

func child(t *testing.T, role string, args ...string) *exec.Cmd {
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.Command(self, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), roleVariable+"="+role), os.Stderr
	return cmd
}

// start starts cmd, and kills it when the test ends.
func start(t *testing.T, cmd *exec.Cmd) process {
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	p := process{cmd, stdin}
	t.Cleanup(p.kill)
	return p
}

func (p process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// A worker is a process that runs work.
type worker struct {
	process
	proxy  *oracle.Proxy // its route to the server
	killed bool
}

func (w *worker) proceed() { fmt.Fprintln(w.stdin) }

// A report is a line from a worker.
type report struct {
	from *worker
	line string
}

// A fleet is the workers of one test.
type fleet struct {
	t             *testing.T
	addr, journal string
	restart       func()
	reports       chan report
}

func (f *fleet) startWorker() {
	w := &worker{proxy: oracle.StartProxy(f.t, f.addr)}
	cmd := child(f.t, "worker", w.proxy.Addr, f.journal)
	stdout, err := cmd.StdoutPipe()
	require.NoError(f.t, err)
	w.process = start(f.t, cmd)
	go func(ctx context.Context) {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			select {
			case f.reports <- report{w, lines.Text()}:
			case <-ctx.Done():
			}
		}
	}(f.t.Context())
}

// nextHolder returns the next worker that announces that it holds the lock. It fails the test on a violation.
func (f *fleet) nextHolder() *worker {
	for timeout := guard(f.t).Done(); ; {
		select {
		case r := <-f.reports:
			if require.Equal(f.t, holding, r.line); !r.from.killed {
				return r.from
			}
		case <-timeout:
			f.t.Fatal("no worker acquired the lock")
		}
	}
}

// A fault is injected while a worker holds the lock.
type fault func(f *fleet, holder *worker)

func killHolder(f *fleet, holder *worker) {
	holder.killed = true
	holder.kill()
	f.startWorker()
}

// stallHolder stalls the holder's connections until another worker has taken over.
func stallHolder(f *fleet, holder *worker) {
	holder.proxy.Stall(true)
	f.nextHolder().proceed()
	holder.proxy.Stall(false)
	holder.proceed() // on a slow machine the other report may have been an old one
}

// disconnectHolder closes the holder's connections, and refuses new ones until another worker has taken over.
func disconnectHolder(f *fleet, holder *worker) {
	holder.proxy.Route("")
	f.nextHolder().proceed()
	holder.proxy.Route(f.addr)
	holder.proceed()
}

func restartServer(f *fleet, holder *worker) {
	f.restart()
	holder.proceed()
}

// runWithFaults runs four workers against the server at addr, and injects the faults in turn.
func runWithFaults(t *testing.T, addr string, restart func(), faults ...fault) {
	f := &fleet{t, addr, filepath.Join(t.TempDir(), "tokens"), restart, make(chan report)}
	for range 4 {
		f.startWorker()
	}
	n := *rounds
	if n == 0 {
		n = testenv.Long(25, testenv.Short(3, 1))
	}
	for range n {
		for _, inject := range faults {
			inject(f, f.nextHolder())
		}
	}
	f.nextHolder()
	info, err := os.Stat(f.journal)
	require.NoError(t, err)
	t.Logf("%d faults, %d leases", n*len(faults), info.Size()/8)
}
