package queue

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

var killJobs = flag.Int("jobs", testenv.Long(100_000, 3000), "the number of jobs in TestKilled and TestDeployment")

// Environment variables that make the test binary run as a child of TestKilled.
const (
	addrEnv = "RESIDE_QUEUE_ADDR" // the server's address
	dirEnv  = "RESIDE_QUEUE_DIR"  // if set, the child is the server of this directory
)

func TestMain(m *testing.M) {
	if addr := os.Getenv(addrEnv); addr != "" {
		log.Fatal(runChild(addr, os.Getenv(dirEnv)))
	}
	if text := os.Getenv(serviceEnv); text != "" {
		var c serviceConfig
		err := json.Unmarshal([]byte(text), &c)
		if err == nil {
			err = runService(c)
		}
		if err != nil {
			log.Fatal(err)
		}
		return
	}
	os.Exit(m.Run())
}

// killQueue returns the queue of TestKilled. A lease that expires too early only causes a duplicate.
func killQueue(s *store.Store) *queue.Queue[int] {
	return queue.New[int](s, "kill", queue.Options{
		Lease: time.Second, MaxAttempts: 1000, Backoff: func(int) time.Duration { return time.Millisecond },
	})
}

// runChild runs jobs and prints the number and attempt of each that succeeds. If dir is not empty, the process is
// also the server, and its workers use the store directly.
func runChild(addr, dir string) (err error) {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // returns if the parent dies
		os.Exit(1)
	}()
	var s *store.Store
	if dir == "" {
		s = remote.New(remote.Options{Addresses: []string{addr}})
	} else if s, err = store.Open(dir, store.Options{}); err != nil {
		return err
	} else {
		go func() { log.Fatal(resp.NewServer(s, resp.Options{}).ListenAndServe(addr)) }()
	}
	return killQueue(s).Run(context.Background(), 16, func(ctx context.Context, job queue.Job[int]) error {
		// The process may be killed during this work.
		if _, err := types.NewCounter(s, "work").Incr(ctx); err != nil {
			return err
		}
		if job.Value%10 == 0 && job.Attempt == 1 {
			return errFailed
		}
		_, err := fmt.Println(job.Value, job.Attempt)
		return err
	})
}

// A process is a child process that can be killed and started again.
type process struct {
	args, env []string
	aof       string // the append-only file, if the process is a redis-server
	cmd       *exec.Cmd
	kills     int
}

func (p *process) start(t *testing.T, stdout *os.File) {
	p.cmd = exec.Command(p.args[0], p.args[1:]...)
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = append(os.Environ(), p.env...), stdout, os.Stderr
	_, err := p.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, p.cmd.Start())
}

func (p *process) kill(t *testing.T) {
	_ = p.cmd.Process.Kill()
	if err := p.cmd.Wait(); p.cmd.ProcessState.Exited() {
		t.Errorf("%s exited before it was killed: %v", p.args[0], err)
	}
}

// repairAOF removes an incomplete transaction from the end of a killed redis-server's append-only file. A kill can
// interrupt a write between two pages. Redis itself then removes only the last command, and at the next restart applies
// the rest of that transaction together with a later one. Half of a claim deletes jobs.
func repairAOF(t *testing.T, path string) {
	cmd := exec.Command(oracle.LookPath(t, "redis-check-aof"), "--fix", path)
	cmd.Stdin = strings.NewReader("y\n")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	if bytes.Contains(out, []byte("truncated")) {
		t.Logf("redis-check-aof: %s", out)
	}
}

// TestKilled kills the workers and the store at random while jobs are added and run, and checks that every job
// succeeds at least once.
func TestKilled(t *testing.T) {
	testenv.SkipShort(t, "kills processes")
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	for _, kind := range []string{"directory", "redis"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			port, dir := strconv.Itoa(oracle.FreePort(t)), t.TempDir()
			addr := "127.0.0.1:" + port
			worker := process{args: []string{self}, env: []string{addrEnv + "=" + addr}}
			server := process{args: worker.args, env: append(worker.env, dirEnv+"="+dir)}
			if kind == "redis" {
				server = process{args: []string{
					oracle.LookPath(t, "redis-server"), "--bind", "127.0.0.1", "--port", port, "--dir", dir,
					"--save", "", "--appendonly", "yes", "--appendfsync", "always", "--logfile", "log",
					"--auto-aof-rewrite-percentage", "0", // a rewrite's child process would survive the kill
				}}
				server.aof = filepath.Join(dir, "appendonlydir", "appendonly.aof.1.incr.aof")
			}
			testKilled(t, addr, []process{server, worker, worker})
		})
	}
}

// testKilled runs the processes, of which the first is the server.
func testKilled(t *testing.T, addr string, processes []process) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _ = errors.Join(r.Close(), w.Close()) }()
	for i := range processes {
		processes[i].start(t, w)
		defer processes[i].kill(t)
	}
	s := remote.New(remote.Options{Addresses: []string{addr}, RetryTimeout: hangTimeout})
	defer func() { _ = s.Close() }()
	q, jobs := killQueue(s), testenv.Short(*killJobs, min(*killJobs, 1200))
	window := make(chan struct{}, 500) // limits the backlog, so that jobs are being added during the kills
	stopAdding := addAll(t, q, jobs, window)
	defer stopAdding()

	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	meanGap := min(jobs/12, 1000)
	var victims []int
	done, lines := make([]bool, jobs), bufio.NewReader(r)
	duplicates, interrupted := 0, 0
	for count, nextKill := 0, meanGap; count < jobs; {
		var job, attempt int
		_ = r.SetReadDeadline(time.Now().Add(hangTimeout))
		if _, err := fmt.Fscanln(lines, &job, &attempt); err != nil {
			t.Fatalf("%d jobs are lost, such as job %d: %v; %+v",
				jobs-count, slices.Index(done, false), err, depth(t, q))
		}
		if attempt > 2 || attempt == 2 && job%10 != 0 {
			interrupted++
		}
		if done[job] {
			duplicates++
			continue
		}
		done[job] = true
		<-window
		if count++; count == nextKill {
			if len(victims) == 0 {
				victims = random.Perm(len(processes))
			}
			p := &processes[victims[0]]
			p.kill(t)
			if p.aof != "" {
				repairAOF(t, p.aof)
			}
			p.start(t, w)
			p.kills++
			victims, nextKill = victims[1:], count+1+random.IntN(2*meanGap)
		}
	}
	go func() { _, _ = io.Copy(io.Discard, r) }()
	stopAdding()
	require.Eventually(t, func() bool {
		stats, err := q.Stats(t.Context())
		return err == nil && stats == queue.Stats{}
	}, hangTimeout, 20*time.Millisecond)
	requireNoKeys(t, s, "kill")
	t.Logf("%d jobs, none lost; store killed %d times, workers %d times; %d jobs interrupted, %d duplicates",
		jobs, processes[0].kills, processes[1].kills+processes[2].kills, interrupted, duplicates)
}

// addAll adds the jobs 0 to n-1 in the background. It sends to window before each, and repeats each until Add
// succeeds.
func addAll(t *testing.T, q *queue.Queue[int], n int, window chan<- struct{}) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var next atomic.Int64
	var producers sync.WaitGroup
	for range 32 {
		producers.Go(func() {
			for job := int(next.Add(1)) - 1; job < n; job = int(next.Add(1)) - 1 {
				select {
				case window <- struct{}{}:
				case <-ctx.Done():
					return
				}
				for ctx.Err() == nil {
					if _, err := q.AddAfter(ctx, job, time.Duration(job%3)*time.Millisecond); err == nil {
						break
					}
				}
			}
		})
	}
	return func() {
		cancel()
		producers.Wait()
	}
}
