package s3

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	backups "github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// overlap is how long two instances run together. A successor takes over after ten seconds of silence.
const overlap = 15 * time.Second

// TestDeploymentsOnSeaweedFS runs a service whose instances all have the same options and an empty directory.
func TestDeploymentsOnSeaweedFS(t *testing.T) {
	if url := os.Getenv(writerURL); url != "" {
		runInstance(t, mustOpen(t, url, optionsFor(os.Getenv(writerEndpoint))))
		return
	}
	server := startSeaweed(t)

	// Each function replaces an open instance with one from start, and returns that once it is open.
	for name, replace := range map[string]func(old *instance, start func() *instance) *instance{
		"busy predecessor": func(old *instance, start func() *instance) *instance {
			next := start()
			for end := time.Now().Add(overlap); time.Now().Before(end); {
				old.call("write")
				time.Sleep(10 * time.Millisecond)
			}
			return old.handOver(next)
		},
		"idle predecessor": func(old *instance, start func() *instance) *instance {
			next := start()
			time.Sleep(overlap)
			old.call("write")
			return old.handOver(next)
		},
		"lost machine": func(old *instance, start func() *instance) *instance { return old.lose(start) },
		"machine lost during a deployment": func(old *instance, start func() *instance) *instance {
			next := start()
			time.Sleep(overlap / 3)
			return old.lose(func() *instance { return next })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, o := server.newURL()
			start := func() *instance { return startInstance(t, url, o) }
			current := start()
			require.Zero(t, current.call("get"))

			// In the second round, the predecessor has itself been restored.
			for range 2 {
				current.call("write")
				current = replace(current, start)
			}
			current.call("write")
			last := current.stop()

			b := mustOpen(t, url, o)
			require.Equal(t, last, countAt(t, b, store.Point{}))
			_, err := backups.Verify(t.Context(), b)
			require.NoError(t, err)
		})
	}
}

// runInstance opens a store, and executes the commands on standard input until that ends. It prints 0 before it opens
// the store, and the counter after each command.
func runInstance(t *testing.T, b persist.Bucket) {
	fmt.Println(0)
	o := storeOptions(store.Backup{To: b, TakeOver: true})
	o.LockTimeout = testenv.HangTimeout
	s, err := store.Open(os.Getenv(writerDir), o)
	require.NoError(t, err)
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		switch commands.Text() {
		case "write":
			increment(t, s)
		case "sync":
			require.NoError(t, s.SyncBackup(t.Context()))
		}
		n, _, err := types.NewCounter(s, "count").Get(t.Context())
		require.NoError(t, err)
		fmt.Println(n)
	}
	require.NoError(t, s.Close())
}

// An instance is a process that calls runInstance.
type instance struct {
	t      *testing.T
	dir    string
	cmd    *exec.Cmd
	input  io.WriteCloser
	output *bufio.Reader
}

// startInstance returns when the new process is about to open its store.
func startInstance(t *testing.T, url string, o Options) *instance {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	t.Cleanup(cancel)
	dir := t.TempDir()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestDeploymentsOnSeaweedFS$")
	cmd.Env = isolatedEnv(dir, writerURL+"="+url, writerEndpoint+"="+o.Endpoint, writerDir+"="+dir)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = killedWithParent
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test has waited already, or t.Context has killed the process

	in := &instance{t: t, dir: dir, cmd: cmd, input: input, output: bufio.NewReader(output)}
	in.reply()
	return in
}

// call waits until the store is open, executes "get", "write" or "sync", and returns the counter.
func (in *instance) call(command string) int64 {
	fmt.Fprintln(in.input, command) // reply reports a process that has exited
	return in.reply()
}

func (in *instance) reply() int64 {
	line, _ := in.output.ReadString('\n') // an incomplete line is reported below
	n, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
	if err != nil {
		rest, _ := io.ReadAll(in.output)
		in.t.Fatalf("an instance has failed:\n%s%s", line, rest)
	}
	return n
}

// stop closes the store, and returns the last value of the counter.
func (in *instance) stop() int64 {
	last := in.call("get")
	require.NoError(in.t, in.input.Close())
	rest, err := io.ReadAll(in.output)
	require.NoError(in.t, err)
	require.NoError(in.t, in.cmd.Wait(), "%s", rest)
	return last
}

// handOver stops the instance, and checks that next opens with every acknowledged write.
func (in *instance) handOver(next *instance) *instance {
	last := in.stop()
	stopped := time.Now()
	require.Equal(in.t, last, next.call("get"))
	in.t.Logf("the successor opened after %v", time.Since(stopped).Round(time.Millisecond))
	return next
}

// lose kills the instance and deletes its directory. It checks that the successor opens with every confirmed write.
func (in *instance) lose(successor func() *instance) *instance {
	for range 100 {
		in.call("write")
	}
	confirmed := in.call("sync")
	unconfirmed := in.call("write")
	require.NoError(in.t, in.cmd.Process.Kill())
	require.True(in.t, testenv.Killed(in.cmd.Wait()))
	require.NoError(in.t, os.RemoveAll(in.dir))

	killed := time.Now()
	next := successor()
	require.Contains(in.t, []int64{confirmed, unconfirmed}, next.call("get"))
	in.t.Logf("the successor opened after %v", time.Since(killed).Round(time.Millisecond))
	return next
}
