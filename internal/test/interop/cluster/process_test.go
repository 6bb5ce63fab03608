//go:build linux

package cluster

import (
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
)

// hangTimeout only guards against a hang.
const hangTimeout = testenv.HangTimeout

// A process is the test's side of a child process.
type process struct {
	t      testing.TB
	id     string // the node's ID
	cmd    *exec.Cmd
	client *rpc.Client
	ended  atomic.Bool // the test has killed the process or asked it to exit
}

// spawn starts a test binary of this package as a child process, which runs at most until the end of the test.
func spawn(t testing.TB, program, name string, stderr io.Writer) *process {
	cmd := exec.Command(program)
	cmd.Env, cmd.Stderr = append(os.Environ(), childVariable+"="+name), stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // also ends a stopped process
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	p := &process{t: t, cmd: cmd, client: rpc.NewClient(pipes{out, in})}
	t.Cleanup(func() {
		if t.Failed() {
			kill(p)
		} else if !p.ended.Load() {
			p.exit()
		}
	})
	return p
}

// call calls a method of [child]. It is safe for concurrent use.
func (p *process) call(method string, arg, result any) error {
	select {
	case call := <-p.client.Go("child."+method, arg, result, nil).Done:
		return call.Error
	case <-time.After(hangTimeout):
		return fmt.Errorf("%s(%+v) did not return", method, arg)
	}
}

// must is like call, but fails the test on an error.
func (p *process) must(method string, arg, result any) {
	p.t.Helper()
	require.NoError(p.t, p.call(method, arg, result), "%s on node %s", method, p.id)
}

// run makes a linearizable call, and returns an error unless it succeeded.
func (p *process) run(c history.Call) (string, error) {
	var r Reply
	err := p.call("Run", Request{Call: c, Timeout: hangTimeout}, &r)
	if r.Err != "" {
		err = rpc.ServerError(r.Err)
	}
	return r.Result, err
}

func (p *process) status() (s cluster.Status) {
	p.must("Status", none{}, &s)
	return s
}

func (p *process) signal(s syscall.Signal) { require.NoError(p.t, p.cmd.Process.Signal(s)) }

// close closes the node and ends the process.
func (p *process) close() {
	p.must("Close", none{}, nil)
	p.exit()
}

// exit lets the process write its profile, and waits until it has ended.
func (p *process) exit() {
	p.ended.Store(true)
	require.NoError(p.t, p.client.Close())
	require.NoError(p.t, p.cmd.Wait())
}

// kill sends SIGKILL to the processes, and then waits until they have ended.
func kill(processes ...*process) {
	for _, p := range processes {
		p.ended.Store(true)
		_ = p.cmd.Process.Kill()
	}
	for _, p := range processes {
		_ = p.cmd.Wait()
	}
}
