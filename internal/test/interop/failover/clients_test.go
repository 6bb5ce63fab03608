//go:build linux

package failover

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

var (
	python      = testenv.ToolPath("python/bin/python")
	nodeModules = testenv.ToolPath("clients/node_modules")

	// reloadInterval is how often go-redis reloads the slots. An unreachable node does not always cause that.
	reloadInterval = time.Second
)

var (
	errLost  = errors.New("an acknowledged write is lost")
	errStale = errors.New("a read missed an acknowledged write")
)

// A client uses a cluster through one library.
type client struct {
	name string
	// call writes to the slot of a hash tag, and checks the result. It may return errLost or errStale.
	call func(tag string) error
}

// startClients starts the clients that are installed.
func startClients(t *testing.T, addrs []string) []client {
	clients := []client{startAsynq(t, addrs)}
	for _, p := range []struct {
		name, needs string
		command     []string
	}{
		{"redis-py", python, []string{python, "testdata/client.py"}},
		{"ioredis", nodeModules, []string{"node", "testdata/client.js", "ioredis"}},
		{"node-redis", nodeModules, []string{"node", "testdata/client.js", "node-redis"}},
	} {
		if _, err := os.Stat(p.needs); err != nil {
			require.False(t, *compare, "%s is missing: run .ci/node and .ci/python", p.name)
			t.Logf("skipping %s: %v", p.name, err)
			continue
		}
		for _, readFrom := range []string{"primary", "replica"} {
			clients = append(clients, startProgram(t, p.name+"/"+readFrom, slices.Concat(p.command, []string{readFrom}, addrs)))
		}
	}
	return clients
}

// startProgram starts a program in testdata. Each call increments a counter and reads it back.
func startProgram(t *testing.T, name string, args []string) client {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "NODE_PATH="+nodeModules), t.Output()
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	lines, acknowledged := bufio.NewScanner(out), map[string]int{}
	return client{name, func(tag string) error {
		if _, err := fmt.Fprintf(in, "{%s}%s\n", tag, name); err != nil || !lines.Scan() {
			return errors.New("the program has exited")
		}
		var wrote, read int
		if _, err := fmt.Sscan(lines.Text(), &wrote, &read); err != nil {
			return errors.New(lines.Text())
		}
		previous := acknowledged[tag]
		switch acknowledged[tag] = wrote; {
		case wrote <= previous:
			return errLost
		case read < wrote:
			return errStale
		}
		return nil
	}}
}

// An asynqClient has a producer and a worker. The name of a queue is the hash tag of its keys.
type asynqClient struct {
	producer  *asynq.Client
	inspector *asynq.Inspector
	latest    map[string]string // by queue, the ID of the last enqueued task
}

func startAsynq(t *testing.T, addrs []string) client {
	rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: slices.Clone(addrs), ClusterStateReloadInterval: reloadInterval})
	t.Cleanup(func() { _ = rdb.Close() })
	queues := map[string]int{}
	for _, tag := range hashTags {
		queues[tag] = 1
	}
	worker := asynq.NewServerFromRedisClient(rdb, asynq.Config{Queues: queues, TaskCheckInterval: 20 * time.Millisecond, LogLevel: asynq.FatalLevel})
	require.NoError(t, worker.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error { return nil })))
	t.Cleanup(worker.Shutdown)
	a := &asynqClient{asynq.NewClientFromRedisClient(rdb), asynq.NewInspectorFromRedisClient(rdb), map[string]string{}}
	return client{"asynq", a.call}
}

// call waits until the worker has taken the previous task of a queue, and enqueues another.
func (a *asynqClient) call(queue string) (err error) {
	var task *asynq.TaskInfo
	if id := a.latest[queue]; id != "" {
		taken := poll(func() bool {
			task, err = a.inspector.GetTaskInfo(queue, id)
			return err != nil || task.State != asynq.TaskStatePending
		})
		switch {
		case !taken:
			return errors.New("the worker takes no tasks")
		case errors.Is(err, asynq.ErrTaskNotFound):
			delete(a.latest, queue)
			return errLost
		case err != nil:
			return err
		}
	}
	if task, err = a.producer.Enqueue(asynq.NewTask("test", nil), asynq.Queue(queue), asynq.Retention(time.Hour)); err == nil {
		a.latest[queue] = task.ID
	}
	return err
}
