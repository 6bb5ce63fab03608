package remote

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pipe"
	"github.com/residedb/reside/internal/transport"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// servers are those of a store. It is the command.Far of its handles.
type servers struct {
	o      Options
	bad    error // what is wrong with the options
	copies *engine.Engine
	near   *near // nil for none
	life   context.Context
	end    context.CancelFunc
	own    *resp.Server // of a store in the process, nil for others

	count   counters
	calls   atomic.Int32           // that are in pipelines
	usual   atomic.Pointer[client] // of the options' database
	mu      sync.Mutex
	clients map[route]*client
}

// route is what a client is for.
type route struct {
	db   int
	node string // the address of the one server that it speaks to, "" for all
	use  use
}

type use uint8

const (
	calling  use = iota // in RESP2, where maps keep their order
	hearing             // in RESP3, for what servers send by themselves
	tracking            // the same, for the near cache
)

// client is one of rueidis.
type client struct {
	rueidis.Client
	cluster bool
	made    chan struct{} // closed when there is one, or err
	err     error
}

func newServers(o Options) *servers {
	s := &servers{o: o.withDefaults(), bad: o.check(), clients: map[route]*client{}}
	s.life, s.end = context.WithCancel(context.Background())
	s.copies = engine.New(engine.Options{Replica: true, Databases: max(o.Database+1, 16)})
	s.copies.KeepPart(func(db int, key []byte) bool { return s.near != nil && s.near.knownMissing(db, key) })
	if len(o.Near.Patterns) > 0 {
		s.near = newNear(s)
	}
	return s
}

// serversOf are those of a store of this package, nil for another one.
func serversOf(s *store.Store) *servers {
	far, _ := store.At(s).Far.(*servers)
	return far
}

// reach are the servers of any store, until release: one in the process gets a server that nobody else can reach.
func reach(st *store.Store) (s *servers, release func()) {
	if s = serversOf(st); s != nil {
		return s, func() {}
	}
	own, addr := resp.NewServer(st, resp.Options{}), &net.TCPAddr{IP: net.IPv6loopback}
	s = newServers(Options{Addresses: []string{"process"}, Patience: -1, Timeout: time.Minute, Dial: func(context.Context, string, string) (net.Conn, error) {
		here, there := pipe.New(pipe.Options{Client: addr, Server: addr})
		own.ServeConn(there)
		return here, nil
	}})
	s.own = own
	return s, s.Close
}

func (s *servers) String() string { return strings.Join(s.o.Addresses, ", ") }

// client is that of a route; whoever asks first has it connect.
func (s *servers) client(ctx context.Context, r route) (*client, error) {
	if c := s.usual.Load(); c != nil && r == (route{db: s.o.Database}) {
		return c, nil
	}
	if s.bad != nil {
		return nil, s.bad
	}
	s.mu.Lock()
	c := s.clients[r]
	if c == nil {
		c = &client{made: make(chan struct{})}
		s.clients[r] = c
		go s.connect(c, r)
	}
	s.mu.Unlock()
	select {
	case <-c.made:
		return c, c.err
	case <-ctx.Done():
		return nil, unsentError{ctx.Err()}
	}
}

func (s *servers) connect(c *client, r route) {
	defer close(c.made)
	made, err := rueidis.NewClient(s.options(r))
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && s.life.Err() != nil:
		c.err = store.ErrClosed
	case err == nil && r.db != 0 && made.Mode() == rueidis.ClientModeCluster:
		c.err = store.ErrDB
	case err == nil:
		if c.Client, c.cluster = made, made.Mode() == rueidis.ClientModeCluster; r == (route{db: s.o.Database}) {
			s.usual.Store(c)
		}
		return
	default:
		_, c.err = failureOf(err)
		c.err = unsentError{c.err}
	}
	if delete(s.clients, r); made != nil {
		made.Close()
	}
}

func (s *servers) options(r route) rueidis.ClientOption {
	o := rueidis.ClientOption{
		InitAddress: slices.Clone(s.o.Addresses), Username: s.o.Username, Password: s.o.Password, SelectDB: r.db, DialCtxFn: s.dial,
		Dialer: net.Dialer{Timeout: s.o.Timeout, KeepAlive: min(s.o.Timeout/4, time.Second)}, ConnWriteTimeout: s.o.Timeout,
		DisableRetry: true, DisableCache: r.use != tracking, AlwaysRESP2: r.use == calling,
		ReadBufferEachConn: 64 << 10, WriteBufferEachConn: 64 << 10, BlockingPoolCleanup: time.Minute,
		PipelineMultiplex: -1, // one connection a server makes the longest pipelines
	}
	if r.node != "" {
		o.InitAddress, o.ForceSingleClient = []string{r.node}, true
		return o
	}
	o.Sentinel = rueidis.SentinelOption{MasterSet: s.o.Sentinel, Username: s.o.SentinelUsername, Password: s.o.SentinelPassword, Dialer: o.Dialer}
	if s.o.ReadFromReplicas && r.use == calling {
		o.SendToReplicas = func(c rueidis.Completed) bool { return c.IsReadOnly() }
		for i := 0; s.o.Sentinel == "" && i < len(o.InitAddress); i++ {
			o.InitAddress[i] += seed
		}
	}
	if r.use == tracking {
		s.near.configure(&o)
	}
	return o
}

// seed behind an address keeps rueidis from using its first connection to a replica for reads: that has not said READONLY.
const seed = "/seed"

func (s *servers) dial(ctx context.Context, address string, _ *net.Dialer, _ *tls.Config) (net.Conn, error) {
	if s.life.Err() != nil {
		return nil, unsentError{store.ErrClosed}
	}
	ctx, cancel := context.WithTimeout(ctx, s.o.Timeout)
	defer cancel()
	address = strings.TrimSuffix(address, seed)
	nc, err := s.o.Dial(ctx, "tcp", address)
	if err == nil && s.o.TLS != nil {
		nc, err = transport.Secure(ctx, nc, address, s.o.TLS)
	}
	if err != nil {
		return nil, unsentError{err}
	}
	return batching{nc, &s.calls}, nil
}

// batching is a connection whose writer lets callers go first after each write, when there are many: their commands
// share the next system call then.
type batching struct {
	net.Conn
	calls *atomic.Int32
}

func (c batching) Write(b []byte) (int, error) {
	const many = 8
	n, err := c.Conn.Write(b)
	if c.calls.Load() >= many {
		runtime.Gosched()
	}
	return n, err
}

func (s *servers) Close() {
	s.end()
	s.copies.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usual.Store(nil)
	for r, c := range s.clients {
		if delete(s.clients, r); c.Client != nil {
			c.Close()
		}
	}
	if s.own != nil {
		_ = s.own.Close()
	}
}
