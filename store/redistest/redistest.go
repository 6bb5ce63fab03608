// Package redistest is Redis for unit tests: a real client, no server to start, no
// port, no sleeping. What net/http/httptest is to HTTP it is to Redis.
//
//	func TestVisits(t *testing.T) {
//		fake := redistest.New(t, redistest.Options{})
//		client := redis.NewClient(&redis.Options{Addr: ":0", Dialer: fake.Dial}) // go-redis
//		defer client.Close()
//		n, err := Visit(t.Context(), client)                      // the code under test
//		...
//	}
//
// The fake is a store.Store behind a resp.Server, the same that programs use, so
// commands and replies are those that Reside gives anywhere. Store is the way
// past the client: to prepare keys with typed handles and to look at them.
//
// # Connections
//
// Dial makes a connection in memory, for go-redis (Options.Dialer), for redigo
// (DialContextFunc) and, as DialCtx, for rueidis (ClientOption.DialCtxFn). Addr is
// a real port on loopback, for what cannot be given a dialer; it is opened when it
// is first asked for. The client's side of a connection in memory never waits, so
// a pipeline may be as long as it likes. What it does not read is kept: 256 KiB by
// the connection, and behind that by the server, whose limits (resp.Options.OutputHard
// and its kin) begin to count there.
//
// # Time
//
// Inside a bubble of testing/synctest, make the fake and its clients there and dial
// in memory: keys expire and blocking commands end in virtual time, and a day of
// time.Sleep takes no time. A real port is no part of a bubble: whoever waits for
// it stops the bubble's clock, so Addr ends the test there and says so. go-redis looks up
// the host in its Addr, localhost if there is none, whoever dials. That works in one bubble
// after another; parallel ones need ":0", an address without a host, as Go's resolver
// shares a lookup among all who ask at the same time. Outside of a bubble a test moves the
// fake's Clock on, which runs otherwise, or has one that stands still.
//
// # Snapshots and the log
//
// A fake has places for both in memory, so SAVE, BGSAVE, LASTSAVE, DEBUG RELOAD,
// BGREWRITEAOF, WAITAOF and CONFIG SET appendonly do what they do on a server. As on one
// that was told --save "" and --appendonly no, nothing is saved unless a client asks for
// it. Options.Store.Durability has other places and rules, such as a log that fails.
//
// # When Redis fails
//
// Fault makes things go wrong by rule: an error as Redis gives it while it loads or on
// a replica, a slow reply, a connection that ends in the middle of one, a connect
// that is refused. Rules choose by command, key and client, by count, or by
// chance that repeats itself.
//
// # What a test prepares and looks at
//
// Load runs a script of commands before the test begins, and Dump writes such a script
// of all that the store holds, for golden files. Equal holds two stores together.
// Commands tells what clients have sent, Saw asserts it, and a test that fails shows
// the last of them. Passwords are not among what is shown.
//
// # What a big server or a cluster would not forgive
//
// Lint finds mistakes that do no harm in a test: keys that a script has not declared, keys in
// several slots, commands that hold a big server up, keys without a time to live.
//
// # A cluster
//
// NewCluster makes several fakes that share the slots, for clients of a cluster. A slot moves, a primary
// is lost or a shard is down at the line where the test says so.
//
// # The end of the test
//
// When the test ends, the fake closes itself and checks that nothing is left: no
// goroutine of its own, no caller that waits for a key, and keys that add up to the
// memory that the store accounts for. Clients that are still open are cut off. A
// test fails if something is wrong.
package redistest

import (
	"cmp"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// Options of a fake. The zero value is useful: an empty store without limits that
// anybody may use.
type Options struct {
	// Store has the options of the store behind the fake. Its Seed is 1 if 0: what is
	// picked at random is the same in each run of a test.
	Store store.Options
	// Server has the options of the server before it, such as a password.
	Server resp.Options
	// Commands is how many of its clients' last commands the fake remembers, 10,000 if 0.
	Commands int
	// Lint says which mistakes of the clients fail the test, none if it is zero.
	Lint Lint
}

// Server is a fake. Its methods may be called from many goroutines.
type Server struct {
	t           testing.TB
	opt         Options
	store       *store.Store
	resp        *resp.Server
	label       string // of the goroutines that are the fake's own
	sharedStore bool   // the store is that of another node, which closes it
	dialed      atomic.Int64
	started     atomic.Bool // goroutines of its own
	closed      atomic.Bool
	faults      faults
	log         log
	lint        linter

	mu       sync.Mutex
	listener net.Listener // nil until Addr is called
	served   chan error
}

// New makes a fake that closes itself when the test ends. It starts no goroutine and
// opens no port. Options that make no sense end the test.
//
// Where there is no test, as in TestMain, an Example or a program, t is nil, here and in
// all that takes a test: then the caller closes the fake, and what would fail a test
// panics.
//
//	func TestMain(m *testing.M) {
//		fake = redistest.New(nil, redistest.Options{})
//		fake.LoadFile(nil, os.DirFS("testdata"), "users.redis") // each test has a Fork of it
//		code := m.Run()
//		fake.Close()
//		os.Exit(code)
//	}
func New(t testing.TB, o Options) *Server {
	t = orPanicTB(t)
	t.Helper()
	if err := o.Server.Check(); err != nil {
		t.Fatalf("redistest: %v", err)
	}
	if o.Commands < 0 {
		t.Fatalf("redistest: Options.Commands is negative: %d", o.Commands)
	}
	if o.Lint.Big < 0 {
		t.Fatalf("redistest: Options.Lint.Big is negative: %d", o.Lint.Big)
	}
	if o.Store.Clock == nil {
		o.Store.Clock = &Clock{runs: true}
	}
	if o.Store.Seed == 0 {
		o.Store.Seed = 1
	}
	if d := o.Store.Durability; d.Snapshots == nil && d.Log == nil {
		o.Store.Durability = bridge.MemoryBackends(d)
	}
	st, err := store.OpenBackend(t.Context(), bridge.FakeOptions(o.Store))
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	return serve(t, o, st)
}

// Fork makes another fake with a copy of the data, the clock's time, if it is a Clock,
// the seed and the options; it belongs to the given test, a parallel subtest maybe.
// What the one does the other does not see. Clients, faults, the record of commands,
// snapshots and the log are not copied. Values are shared until one of the two changes
// them, so it is O(keys), however big they are. It must not be called inside a transaction.
//
//	fake.Load(t, fixture) // once
//	for _, c := range cases {
//		t.Run(c.name, func(t *testing.T) {
//			t.Parallel()
//			fake := fake.Fork(t)
//			...
//		})
//	}
func (s *Server) Fork(t testing.TB) *Server {
	t = orPanicTB(t)
	t.Helper()
	o := s.opt
	o.Server.Cluster = nil
	if c := s.Clock(); c != nil {
		o.Store.Clock = c.fork()
	}
	o.Store.Durability = bridge.MemoryBackends(o.Store.Durability)
	st, err := bridge.Fork(s.store, o.Store.Clock, o.Store.Durability)
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	f := serve(t, o, st)
	f.lint.allowed = s.lint.exceptions()
	return f
}

// serve makes the fake of a store.
func serve(t testing.TB, o Options, st *store.Store) *Server {
	s := &Server{t: t, opt: o, store: st, log: log{limit: cmp.Or(o.Commands, defaultCommands)}}
	s.resp = resp.NewServer(st, s.withHook(o.Server))
	s.label = labelOf(s)
	if c := s.Clock(); c != nil {
		c.register(s)
	}
	t.Cleanup(s.logOnFailure)
	t.Cleanup(s.Close)
	return s
}

// Clock is the clock that the fake was made with, one that runs if there was none, or a
// fork's own copy of it. It is nil if that is of another type.
func (s *Server) Clock() *Clock {
	c, _ := s.opt.Store.Clock.(*Clock)
	return c
}

// String says that it is a fake, and nothing of its options, which may have a password.
func (s *Server) String() string { return "redistest.Server" }

// Store is what the clients' commands work on.
func (s *Server) Store() *store.Store { return s.store }

// Close cuts every client off, closes the store and checks that nothing is left. The
// end of the test calls it; a test that wants to see what its code does without
// Redis may do so before.
func (s *Server) Close() {
	if s.closed.Swap(true) {
		return
	}
	s.t.Helper()
	if c := s.Clock(); c != nil {
		c.unregister(s)
	}
	s.report(s.resp.Close())
	s.report(s.waitListener())
	if len(s.opt.Lint.TTL) > 0 && !s.sharedStore {
		s.CheckTTL(s.t)
	}
	if !s.sharedStore {
		s.report(s.store.Close())
	}
	s.check()
}

func (s *Server) report(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Errorf("redistest: %v", err)
	}
}
