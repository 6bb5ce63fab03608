//go:build linux

package handover

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// The environment of a process.
const (
	dirEnv    = "HANDOVER_DIR"
	bucketEnv = "HANDOVER_BUCKET"
	keyEnv    = "HANDOVER_KEY"
)

func TestMain(m *testing.M) {
	logging.Disable()
	if dir := os.Getenv(dirEnv); dir != "" {
		if err := serve(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}
		return
	}
	m.Run()
}

// serve is a release of a service. It increments its key until its input ends, and prints each reply or error.
func serve(dir string) error {
	o := store.Options{Backup: store.Backup{To: bucket.Dir(os.Getenv(bucketEnv))}}
	db, err := resp.Open(dir, o, resp.Options{})
	if err != nil {
		return err
	}
	client := redis.NewClient(&redis.Options{Dialer: db.Dial})
	var stopping atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stopping.Store(true)
	}()
	for !stopping.Load() {
		n, err := client.Incr(context.Background(), os.Getenv(keyEnv)).Result()
		if err != nil {
			fmt.Println(err)
			continue
		}
		fmt.Println(n)
		pace()
	}
	return errors.Join(client.Close(), db.Close())
}

// A process is a running call of serve.
type process struct {
	cmd     *exec.Cmd
	input   io.Closer
	counter *counter
	ended   chan struct{} // closed at the end of its output
}

// start starts a process, and returns when its first call has succeeded.
func (r *run) start() *process {
	p := &process{counter: r.newCounter("process"), ended: make(chan struct{})}
	p.cmd = exec.Command(os.Args[0])
	p.cmd.Env = append(os.Environ(), dirEnv+"="+r.dir, bucketEnv+"="+r.bucket, keyEnv+"="+p.counter.key)
	p.cmd.Stderr = os.Stderr
	var err error
	p.input, err = p.cmd.StdinPipe()
	require.NoError(r, err)
	output, err := p.cmd.StdoutPipe()
	require.NoError(r, err)
	require.NoError(r, p.cmd.Start())
	r.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.ended
		_ = p.cmd.Wait()
	})

	go func() {
		defer close(p.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			p.counter.observe(strconv.ParseInt(lines.Text(), 10, 64))
		}
	}()
	r.until(func() bool { return p.counter.last.Load() > 0 })
	return p
}

// close makes the process close its DB and exit.
func (r *run) close(p *process) {
	require.NoError(r, p.input.Close())
	<-p.ended
	require.NoError(r, p.cmd.Wait())
}

func (r *run) kill(p *process) {
	require.NoError(r, p.cmd.Process.Kill())
	<-p.ended
	require.True(r, testenv.Killed(p.cmd.Wait()))
}

// ownerID returns the process ID of the directory's owner.
func (r *run) ownerID(client *redis.Client) int {
	info, err := client.InfoMap(r.Context(), "server").Result()
	require.NoError(r, err)
	id, err := strconv.Atoi(strings.TrimSpace(info["Server"]["process_id"]))
	require.NoError(r, err)
	return id
}
