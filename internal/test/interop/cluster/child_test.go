//go:build linux

package cluster

import (
	"context"
	"errors"
	"flag"
	"io"
	"log"
	"log/slog"
	"net/rpc"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
)

const (
	// childVariable makes the test binary run as a node. Its value names the node's CPU profile.
	childVariable = "RESIDE_NODE"
	// profilesVariable names the directory for CPU profiles.
	profilesVariable = "RESIDE_NODE_PROFILES"
)

func TestMain(m *testing.M) {
	name := os.Getenv(childVariable)
	if name == "" {
		// The tests mostly wait for elections and for the probation of new nodes, so raise the default of -parallel.
		if err := flag.Set("test.parallel", strconv.Itoa(max(4, runtime.GOMAXPROCS(0)))); err != nil {
			log.Fatal(err)
		}
		os.Exit(m.Run())
	}
	if dir := os.Getenv(profilesVariable); dir != "" {
		f, err := os.Create(dir + "/" + name + ".pprof")
		if err == nil {
			err = pprof.StartCPUProfile(f)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	if err := rpc.RegisterName("child", new(child)); err != nil {
		log.Fatal(err)
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
	pprof.StopCPUProfile()
}

// pipes is the connection between the test and a child process.
type pipes struct {
	io.Reader
	io.WriteCloser
}

// none is the type of an unused argument or result.
type none = struct{}

// A child runs a node in a child process. The test calls its exported methods through net/rpc, starting with Open.
type child struct {
	node    *cluster.Node
	network network
	clock   clock
}

// Config holds the options of a node.
type Config struct {
	Addr, Dir             string
	Peers                 []string
	PeersFile             string // if set, lists the current peers, as DNS does
	Shards                int
	Timeout, ReplaceAfter time.Duration
	Faults                bool // enables Partition and SetClock
}

// Open opens the node and returns its ID.
func (c *child) Open(cfg Config, id *string) (err error) {
	o := cluster.Options{
		Addr: cfg.Addr, Peers: cluster.List(cfg.Peers...), Secret: "the secret of a test cluster", Dir: cfg.Dir,
		Shards: cfg.Shards, Timeout: cfg.Timeout, ReplaceAfter: cfg.ReplaceAfter,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)).With("self", cfg.Addr),
	}
	if cfg.PeersFile != "" {
		o.Peers = func(context.Context) ([]string, error) {
			list, err := os.ReadFile(cfg.PeersFile)
			return strings.Fields(string(list)), err
		}
	}
	if cfg.Faults {
		o.Dial, o.Clock = c.network.dial, &c.clock
	}
	if c.node, err = cluster.Open(context.Background(), o); err != nil {
		return err
	}
	*id = c.node.Status().Self
	return nil
}

func (c *child) Close(none, *none) error { return c.node.Close() }

func (c *child) Leave(none, *none) error { return c.node.Leave(context.Background()) }

func (c *child) Status(_ none, s *cluster.Status) error {
	*s = c.node.Status()
	return c.node.Err()
}

func (c *child) CPUTime(_ none, d *time.Duration) error {
	*d = cpuTime()
	return nil
}

// cpuTime returns the user and system time of the calling process.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// A Request asks for one call through a handle.
type Request struct {
	history.Call
	Timeout time.Duration
	Local   bool // use Node.Local
}

// A Reply is the outcome of a Request.
type Reply struct {
	Result  string
	Err     string // empty if the call succeeded
	Unknown bool   // the call failed, but may take effect
}

// Run makes a call. It reports the errors that an outage may cause in the reply, and returns all others.
func (c *child) Run(r Request, reply *Reply) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), r.Timeout)
	defer cancel()
	reply.Result, err = r.Run(ctx, c.store(r.Local))
	reply.Unknown = errors.Is(err, cluster.ErrUnknown) && r.Kind != r.Read().Kind
	if reply.Unknown || errors.Is(err, cluster.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
		reply.Err = err.Error()
		return nil
	}
	return err
}

func (c *child) store(local bool) *store.Store {
	if local {
		return c.node.Local()
	}
	return c.node.Store()
}

// SetClock sets the difference between the node's clock and the system's.
func (c *child) SetClock(offset time.Duration, _ *none) error {
	c.clock.offset.Store(int64(offset))
	return nil
}

type clock struct{ offset atomic.Int64 }

func (c *clock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (*clock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }
