//go:build unix

package remote_test

import (
	"cmp"
	"context"
	"errors"
	"net"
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
)

// TestMatrix checks every kind of call (callKinds) under every kind of disruption (disruptions), on real servers.
func TestMatrix(t *testing.T) {
	testenv.SkipShort(t, "starts dozens of servers")
	t.Parallel()
	versions := []string{"valkey-9.1"}
	if oracle.OtherPath(t, versions[0]) == "" {
		versions[0] = "redis-7.0"
	}
	for _, version := range testenv.Long([]string{"redis-7.0", "redis-8.0", "redis-8.8", "valkey-9.1"}, versions) {
		t.Run(version, func(t *testing.T) {
			var all sync.WaitGroup
			turns := make(chan struct{}, 4) // the servers mostly wait, so more run at once than t.Parallel would allow
			for name, setup := range disruptions {
				all.Go(func() {
					turns <- struct{}{}
					defer func() { <-turns }()
					t.Run(name, func(t *testing.T) { setup(deploy(t, version)).run() })
				})
			}
			all.Wait()
		})
	}
}

// A disruption is a failure or reconfiguration of a deployment. All kinds of call run through it concurrently, each
// with its own store.
type disruption struct {
	*deployment
	adjust func(*cell, *remote.Options) // changes the options of a cell's store; optional
	begin  func()                       // starts the disruption, before the calls continue
	end    func()                       // ends the disruption, while the calls run; optional

	unknown    bool // a write in flight may fail with ErrUnknown
	losesReply bool // the write may fail even though it has run
	denied     bool // calls fail with NOPERM until the disruption ends
	readOnly   bool // a script that ran on the demoted server fails with ErrReplica

	cells []*cell
	over  chan struct{} // closed after end
}

var disruptions = map[string]func(d *deployment) *disruption{
	"MOVED": func(d *deployment) *disruption { return &disruption{deployment: d.cluster(1), begin: d.moveSlot} },
	"ASK":   func(d *deployment) *disruption { return &disruption{deployment: d.cluster(1), begin: d.migrate} },
	"TLS": func(d *deployment) *disruption {
		return &disruption{deployment: d.withTLS().cluster(1), begin: d.moveSlot}
	},

	"cluster failover":  func(d *deployment) *disruption { return failover(d.cluster(2), (*process).kill, 0) },
	"sentinel failover": func(d *deployment) *disruption { return failover(d.standalone(2).withSentinel(), (*process).kill, 0) },
	"frozen in cluster": func(d *deployment) *disruption { return failover(d.cluster(2), (*process).freeze, 3*time.Second) },
	"frozen with sentinel": func(d *deployment) *disruption {
		return failover(d.standalone(2).withSentinel(), (*process).freeze, 3*time.Second)
	},

	"READONLY": func(d *deployment) *disruption {
		var endpoint atomic.Pointer[process] // simulates a DNS name that follows the primary
		endpoint.Store(d.standalone(1).primary)
		d.options.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, endpoint.Load().addr())
		}
		return &disruption{deployment: d, readOnly: true, begin: func() {
			d.primary.Must("FAILOVER")
			d.primary, d.replicas[0] = d.replicas[0], d.primary
			d.sync()
			endpoint.Store(d.primary)
		}}
	},
	"dropped connection": func(d *deployment) *disruption {
		tr := behindProxies(d)
		tr.losesReply, tr.begin = true, tr.each(func(c *cell) { c.proxy.CutAfter(0) })
		return tr
	},
	"balancer without a server": func(d *deployment) *disruption {
		tr := behindProxies(d)
		tr.begin = tr.each(func(c *cell) { c.proxy.Route("") })
		tr.end = tr.each(func(c *cell) {
			until(d.t, func() bool { return c.met.Load() || c.store.Stats().Remote.DialFailures > 0 })
			c.proxy.Route(d.primary.addr())
		})
		return tr
	},
	"optional commands denied": func(d *deployment) *disruption {
		tr := asUser(d, "+@all -@dangerous -ping")
		tr.begin = func() {}
		return tr
	},
	"all commands denied": func(d *deployment) *disruption {
		tr := asUser(d, "+@all")
		tr.denied, tr.begin = true, func() { d.primary.Must("ACL SETUSER app -@all resetchannels") }
		tr.end = func() {
			tr.each(func(c *cell) { until(d.t, c.met.Load) })()
			d.primary.Must("ACL SETUSER app +@all allchannels")
		}
		return tr
	},
}

func failover(d *deployment, stop func(*process), timeout time.Duration) *disruption {
	d.options.Timeout = timeout
	return &disruption{deployment: d, unknown: true, begin: func() { stop(d.primary) }, end: d.promote}
}

func behindProxies(d *deployment) *disruption {
	return &disruption{deployment: d.standalone(1), unknown: true, adjust: func(c *cell, o *remote.Options) {
		c.proxy = oracle.StartProxy(d.t, d.primary.addr())
		o.Addresses = []string{c.proxy.Addr}
	}}
}

func asUser(d *deployment, rules string) *disruption {
	d.standalone(1).primary.Must("ACL SETUSER app on >secret allkeys allchannels " + rules)
	return &disruption{deployment: d, adjust: func(_ *cell, o *remote.Options) { o.Username, o.Password = "app", "secret" }}
}

func (tr *disruption) each(f func(*cell)) func() {
	return func() {
		for _, c := range tr.cells {
			f(c)
		}
	}
}

// run prepares a cell for each kind of call, begins the disruption, and then runs the cells concurrently.
func (tr *disruption) run() {
	t := tr.t
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	tr.over = make(chan struct{})
	tr.options.Timeout, tr.options.RetryTimeout = cmp.Or(tr.options.Timeout, 10*time.Second), 2*time.Minute
	direct, blocked := open(t, tr.options, tr.options.Addresses...), 0
	var steps []func(*testing.T)
	for _, kind := range callKinds {
		c, o := &cell{disruption: tr, ctx: ctx, key: tag + kind.name, direct: direct}, tr.options
		if o.Wait, o.Near.Patterns = kind.wait, kind.near; tr.adjust != nil {
			tr.adjust(c, &o)
		}
		c.store = open(t, o, o.Addresses...)
		tr.cells, steps, blocked = append(tr.cells, c), append(steps, kind.prepare(c)), blocked+kind.blocks
	}
	until(t, func() bool { return must(tr.primary.Blocked()) >= blocked })
	tr.sync()
	tr.begin()
	for i, step := range steps {
		running.Go(func() {
			defer tr.cells[i].met.Store(true)
			t.Run(callKinds[i].name, step)
		})
	}
	if tr.end != nil {
		tr.end()
	}
	close(tr.over)
	running.Wait()
}

// A cell is one kind of call under one kind of disruption.
type cell struct {
	*disruption
	ctx    context.Context
	key    string       // also the prefix of further keys
	store  *store.Store // under test
	direct *store.Store // without proxy and ACL rules, for other clients' writes and for checks
	proxy  *oracle.Proxy
	met    atomic.Bool // the call has encountered the disruption, or does not need to
}

// tolerates reports whether err is expected under the disruption.
func (c *cell) tolerates(err error) bool {
	c.met.Store(true)
	return c.unknown && errors.Is(err, remote.ErrUnknown) || c.denied && strings.Contains(err.Error(), "no permissions")
}

// repeat calls f until it succeeds, and returns how often its outcome was unknown. An unexpected error fails the
// test.
func (c *cell) repeat(t *testing.T, f func() error) (unknown int64) {
	for err := f(); err != nil; err = f() {
		require.True(t, c.tolerates(err), "%v", err)
		if errors.Is(err, remote.ErrUnknown) {
			unknown++
		}
		c.awaitEnd(t)
	}
	return unknown
}

// awaitEnd waits until the disruption has ended and the direct store has found the primary.
func (c *cell) awaitEnd(t *testing.T) {
	select {
	case <-c.over:
	case <-c.ctx.Done():
	}
	_, err := c.direct.Type(c.ctx, c.key)
	require.NoError(t, err)
}
