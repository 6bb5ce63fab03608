package queue

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"html"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types/queue"
)

var pause = flag.Duration("pause", 0, "how long TestDeployment keeps its debug pages open at the end")

// TestDeployment runs jobs on three processes, through a rolling deployment that changes the jobs' type. Some jobs
// hang, some crash their process and some always fail. Only those may become dead letters.
func TestDeployment(t *testing.T) {
	if !testenv.Long(true, false) {
		t.Skip("waits minutes for leases and retries; set RESIDE_LONG=1")
	}
	t.Parallel()
	// The subtests mostly wait for leases and retries, so they do not use t.Parallel, which is limited by GOMAXPROCS.
	var subtests sync.WaitGroup
	for _, kind := range []string{"directory", "redis", "cluster"} {
		subtests.Go(func() { t.Run(kind, func(t *testing.T) { testDeployment(t, kind) }) })
	}
	subtests.Wait()
}

func testDeployment(t *testing.T, kind string) {
	// An instance must restart within a lease, or the outages use up the attempts of healthy jobs. With the race
	// detector, only a short log is replayed in that time.
	jobs := testenv.Race(min(*killJobs, 3000), *killJobs)
	d := newDeployment(t, kind, jobs)
	d.add(0, jobs*2/5, d.instances)
	for i, in := range d.instances {
		in.upgrade()
		d.add(jobs*(2+i)/5, jobs*(3+i)/5, d.instances[:i+1]) // the old instances cannot decode these
	}
	var status serviceStatus
	require.Eventually(t, func() bool {
		status = serviceStatus{}
		body, err := d.instances[0].get("/status")
		return err == nil && json.Unmarshal([]byte(body), &status) == nil &&
			status.Stats == queue.Stats{Dead: int64(len(status.Dead))} && status.Keys == 1
	}, 5*hangTimeout, 200*time.Millisecond, "only the key of the dead letters should remain")

	dead := map[int]bool{}
	for _, n := range status.Dead {
		require.NotEmpty(t, faultOf(n, jobs), "the healthy job %d is a dead letter", n)
		dead[n] = true
	}
	for n := range jobs {
		if !d.done[n].Load() && !dead[n] {
			t.Fatalf("job %d is lost", n)
		}
	}
	require.Less(t, d.peakHeap.Load(), int64(256), "the peak heap of a process, in MiB, is too large")
	d.requireExplained(status.Dead)
	log := d.log()
	require.Contains(t, log, "cannot decode", "an old worker should have claimed a new job")
	t.Logf("%d jobs, %d dead letters, %d crashes, at most %d MiB of heap; debug page: http://%s/debug/",
		jobs, len(status.Dead), d.crashes.Load(), d.peakHeap.Load(), d.instances[0].config.HTTP)
	time.Sleep(*pause)
}

// requireExplained checks that the debug page shows each dead letter with its cause, and that the log has each cause.
func (d *deployment) requireExplained(dead map[string]int) {
	link := regexp.MustCompile(`href="(\?page=[^"]*)"[^>]*>[^/]*mail`)
	var page string
	require.Eventually(d.t, func() bool {
		queues, _ := d.instances[0].get("/debug/?page=queues")
		m := link.FindStringSubmatch(queues)
		if m != nil {
			page, _ = d.instances[0].get("/debug/" + html.UnescapeString(m[1]) + "&state=dead")
		}
		return strings.Contains(page, "crash")
	}, hangTimeout, 100*time.Millisecond)
	log := d.log()
	for id, n := range dead {
		cause := map[string]string{
			"hang": "timed out after 1s", "crash": "lease expired", "fail": "server refused the login",
		}[faultOf(n, len(d.done))]
		_, row, found := strings.Cut(page, id)
		require.True(d.t, found, "the page should list the dead letter %s", id)
		row, _, _ = strings.Cut(row, "</tr>")
		require.Regexp(d.t, cause+"|lease expired", row) // its last attempt may have run during another job's crash
		require.Regexp(d.t, "queue=mail .*"+cause, log)
	}
}

// A deployment is the instances of a service, and the results that they have printed.
type deployment struct {
	t                 *testing.T
	instances         []*instance
	stdout, stderr    *os.File
	done              []atomic.Bool // by the number of the job
	peakHeap, crashes atomic.Int64
}

func newDeployment(t *testing.T, kind string, jobs int) *deployment {
	address := func() string { return fmt.Sprint("127.0.0.1:", oracle.FreePort(t)) }
	dir, addrs := t.TempDir(), []string{address(), address(), address()}
	if kind == "redis" {
		addrs = backend.Redis(t).Addrs
	}
	r, w, err1 := os.Pipe()
	log, err2 := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, errors.Join(err1, err2))
	d := &deployment{t: t, stdout: w, stderr: log, done: make([]atomic.Bool, jobs)}
	go d.read(r)
	t.Cleanup(func() {
		for _, in := range d.instances {
			in.stop(func(cmd *exec.Cmd, _ io.Closer) { _ = cmd.Process.Kill() })
		}
		if text := d.log(); t.Failed() {
			t.Log(text[max(len(text)-20_000, 0):])
		}
		_ = errors.Join(r.Close(), w.Close(), log.Close())
	})
	for i := range 3 {
		c := serviceConfig{Version: 1, HTTP: address(), Addr: addrs[0]}
		if kind == "cluster" {
			c.Addr, c.Peers = addrs[i], addrs
		}
		if kind == "cluster" || kind == "directory" && i == 0 {
			c.Dir = filepath.Join(dir, fmt.Sprint(i))
		}
		d.instances = append(d.instances, &instance{d: d, config: c})
		d.instances[i].start()
	}
	return d
}

// read records the lines that the instances print.
func (d *deployment) read(r io.Reader) {
	for lines := bufio.NewReader(r); ; {
		var n int
		if _, err := fmt.Fscanln(lines, &n); err != nil {
			return
		}
		if n < 0 {
			d.peakHeap.Store(max(d.peakHeap.Load(), int64(-n)))
		} else {
			d.done[n].Store(true)
		}
	}
}

func (d *deployment) log() string {
	text, _ := os.ReadFile(d.stderr.Name())
	return string(text)
}

// add adds the jobs from first up to end through the given instances, and repeats each request until it succeeds.
func (d *deployment) add(first, end int, through []*instance) {
	var next atomic.Int64
	var clients sync.WaitGroup
	for range 32 {
		clients.Go(func() {
			for n := first + int(next.Add(1)) - 1; n < end && !d.t.Failed(); n = first + int(next.Add(1)) - 1 {
				path, began := fmt.Sprint("/add?n=", n, "&fault=", faultOf(n, len(d.done))), time.Now()
				for try := n; ; try++ {
					if _, err := through[try%len(through)].get(path); err == nil {
						break
					} else if time.Since(began) > hangTimeout {
						d.t.Errorf("add job %d: %v", n, err)
						return
					}
					time.Sleep(20 * time.Millisecond)
				}
			}
		})
	}
	clients.Wait()
}

// An instance is a process of the service, which is started again when a job crashes it.
type instance struct {
	d      *deployment
	config serviceConfig
	quit   chan func(cmd *exec.Cmd, stdin io.Closer) // receives the function that ends the process
	exited sync.WaitGroup
}

func (in *instance) start() {
	config, _ := json.Marshal(in.config)
	in.quit = make(chan func(*exec.Cmd, io.Closer), 1)
	in.exited.Go(func() {
		for in.runOnce(string(config)) {
			in.d.crashes.Add(1)
		}
	})
}

// runOnce runs the process, and reports whether a job has crashed it.
func (in *instance) runOnce(config string) (crashed bool) {
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), serviceEnv+"="+config), in.d.stdout, in.d.stderr
	stdin, err := cmd.StdinPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		in.d.t.Error(err)
		return false
	}
	exit := make(chan error)
	go func() { exit <- cmd.Wait() }()
	select {
	case end := <-in.quit:
		end(cmd, stdin)
		<-exit
		return false
	case err := <-exit:
		if crashed = cmd.ProcessState.ExitCode() == crashStatus; !crashed {
			in.d.t.Errorf("an instance has exited: %v", err)
		}
		return crashed
	}
}

func (in *instance) stop(end func(cmd *exec.Cmd, stdin io.Closer)) {
	in.quit <- end
	in.exited.Wait()
}

// upgrade stops the instance gracefully, and starts it with version 2.
func (in *instance) upgrade() {
	in.stop(func(_ *exec.Cmd, stdin io.Closer) { _ = stdin.Close() })
	in.config.Version = 2
	in.start()
}

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}, Timeout: hangTimeout}

func (in *instance) get(path string) (string, error) {
	r, err := client.Get("http://" + in.config.HTTP + path)
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", r.Status, body)
	}
	return string(body), err
}
