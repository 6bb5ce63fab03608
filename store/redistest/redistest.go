// Package redistest provides a fake Redis server for unit tests, much as net/http/httptest does for HTTP. Tests use
// a real client, but need no server process, no port and no sleeping.
//
//	func TestVisits(t *testing.T) {
//		fake := redistest.New(t, redistest.Options{})
//		client := redis.NewClient(&redis.Options{Addr: ":0", Dialer: fake.Dial}) // go-redis
//		defer client.Close()
//		n, err := Visit(t.Context(), client)                      // the code under test
//		...
//	}
//
// The fake is a regular [store.Store] served by a regular [resp.Server], so it has the same commands and replies as
// Reside in production. [Server.Store] gives direct access to the data, to set up and inspect keys with typed
// handles.
//
// # Connections
//
// [Server.Dial] creates an in-memory connection for go-redis (Options.Dialer) and redigo (DialContextFunc);
// [Server.DialCtx] does so for rueidis (ClientOption.DialCtxFn). For clients that do not accept a dialer,
// [Server.Addr] opens a loopback TCP port on first use.
//
// An in-memory connection is like one from [resp.Server.Dial], and a pipeline can have any length. The connection
// buffers 256 KiB of unread replies. The server buffers the rest, and only that part counts against limits such as
// [resp.Options.OutputHard].
//
// # Time
//
// With testing/synctest, create the fake and its clients inside the bubble and connect in memory. Keys then expire
// and blocking commands time out in virtual time, so sleeping for a day returns immediately. Waiting on a real
// socket would stop the bubble's clock, so calling Addr in a bubble is a fatal test error.
//
// go-redis resolves the host in its Addr option (localhost by default) even with a custom dialer. That works when
// bubbles run one at a time. Parallel bubbles need the address ":0", which has no host, because Go's resolver
// shares concurrent lookups between goroutines.
//
// Outside a bubble, advance the fake's [Clock]. By default it also follows real time; [NewClock] returns a frozen
// clock.
//
// # Snapshots and the log
//
// A fake stores its snapshots and append-only log in memory, so SAVE, BGSAVE, LASTSAVE, DEBUG RELOAD, BGREWRITEAOF,
// WAITAOF and CONFIG SET appendonly work as on a real server. As with --save "" and --appendonly no, nothing is
// saved unless a client or SyncAlways requests it. Use Options.Store to set other backends and rules, such
// as a log that fails. DEBUG needs Options.Server.Debug.
//
// # Fault injection
//
// [Server.Fault] injects failures: an error such as LOADING or READONLY, a slow reply, a connection that closes in
// the middle of a reply, or a refused connection. A fault selects commands by name, key and client, and fires by
// count or with a seeded probability.
//
// # Fixtures and assertions
//
// [Server.Load] runs a script of commands to set up a test, and [Dump] writes the contents of a store as such a
// script, for golden files. [Equal] compares two stores. [Server.Commands] lists the commands that clients have
// sent, and [Server.Saw] asserts that one was sent. A failing test logs the most recent commands, with passwords
// redacted.
//
// # Lint
//
// [Lint] detects mistakes that are harmless in a test but not on a large server or a cluster: undeclared keys in
// scripts, cross-slot commands, slow commands, and keys without a TTL.
//
// # Versions
//
// [Options.Version] makes the fake report a Redis version and reject newer commands and options, so that a test fails
// if the code needs a newer Redis than production has.
//
// # Clusters and Sentinel
//
// [NewCluster] creates several fakes that share the hash slots, for cluster clients. The test decides exactly when
// a slot migrates, a primary fails or a shard goes down. [NewSentinel] creates a primary, replicas and a Sentinel, for
// failover clients.
//
// # Cleanup
//
// When the test ends, the fake disconnects its remaining clients, closes, and checks for leaks. The test fails if
// one of the fake's goroutines is still running, a caller is still blocked on a key, or the store's memory
// accounting does not match its keys.
package redistest

import (
	"cmp"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/server/respaccess"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// Options configures a fake. The zero value gives an empty store with no limits and no password.
type Options struct {
	// Store configures the underlying store. Its Seed defaults to 1, which makes random choices repeatable.
	// Without a Logger, it logs only panics.
	Store store.Options
	// Server configures the RESP server, for example with a password or with ACL users.
	Server resp.Options
	// Commands is the number of recent client commands that the fake records. The default is 10,000.
	Commands int
	// Lint selects the client mistakes that fail the test. The default is none.
	Lint Lint
	// Version limits the fake to the features of a version of Redis, such as "6.2" or "7.4.1". It must be 6.0 or later.
	// The fake reports that version, and rejects the commands, subcommands and options that it lacks. A version without
	// a patch number has the commands of its last patch release. The remaining commands behave as they do without
	// Version, with one exception: from 8.0 on, JSON commands read their paths as Redis 8.8 does, and not as RFC 9535
	// specifies. Load and Store are not restricted. By default the fake accepts all commands of Reside, and reports
	// Server.RedisVersion.
	Version string

	member *server.Cluster // replaces Server.Cluster for a node or the sentinel of a simulated cluster
}

// A Server is a fake Redis server. It is safe for concurrent use.
type Server struct {
	t           testing.TB
	opt         Options
	store       *store.Store
	resp        *resp.Server
	server      *server.Server // the implementation of resp
	sharedStore bool           // the store belongs to another cluster node, which closes it
	dialed      atomic.Int64
	closed      atomic.Bool
	faults      faults
	log         log
	lint        linter

	mu       sync.Mutex
	listener net.Listener // nil until Addr is called
	served   chan error
}

// New returns a fake that is closed when the test ends. It starts no goroutine and opens no port. Invalid options
// are a fatal test error.
//
// Outside a test, as in TestMain, an example or a program, pass a nil t to New and to every other function that
// takes a testing.TB. The caller must then close the fake, and failures cause a panic.
//
//	func TestMain(m *testing.M) {
//		fake = redistest.New(nil, redistest.Options{})
//		fake.LoadFile(nil, os.DirFS("testdata"), "users.redis") // each test uses a Fork of it
//		code := m.Run()
//		fake.Close()
//		os.Exit(code)
//	}
func New(t testing.TB, o Options) *Server {
	t = orPanicTB(t)
	t.Helper()
	settleBubble(t)
	return newServer(t, o)
}

// newServer checks opts and returns a fake with a new store.
func newServer(t testing.TB, opts Options) *Server {
	t.Helper()
	if _, err := server.ParseVersionLimit(opts.Version); err != nil {
		t.Fatalf("redistest: Options.Version %q %v", opts.Version, err)
	}
	if opts.Version != "" && opts.Server.RedisVersion != "" {
		t.Fatalf("redistest: Options.Version sets the reported version, so Options.Server.RedisVersion must be empty")
	}
	if opts.Commands < 0 {
		t.Fatalf("redistest: Options.Commands is negative: %d", opts.Commands)
	}
	if opts.Lint.Big < 0 {
		t.Fatalf("redistest: Options.Lint.Big is negative: %d", opts.Lint.Big)
	}
	if opts.Lint.Big > 0 && !opts.Lint.Slow {
		t.Fatalf("redistest: Options.Lint.Big requires Options.Lint.Slow")
	}
	if opts.Store.Clock == nil {
		opts.Store.Clock = &Clock{runs: true}
	}
	if opts.Store.Seed == 0 {
		opts.Store.Seed = 1
	}
	if d := opts.Store.Durability; d.Snapshots == nil && d.Log == nil {
		opts.Store.Durability = withMemoryBackends(d)
	}
	st, err := openStore(t.Context(), opts.Store)
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	return serve(t, opts, st)
}

// Fork returns an independent fake with a copy of the data, seed and options of s, and of its clock if that is a
// *Clock. The fork belongs to t, which may be a parallel subtest. Clients, faults, recorded commands, snapshots and
// the log are not copied. Neither are the script cache and the users from ACL SETUSER: Load them into the fork.
//
// Values are shared copy-on-write, so Fork takes O(keys) time regardless of their size. It must not be called
// inside a transaction.
//
// A fake from outside a testing/synctest bubble can be forked inside one. The fork runs on the bubble's time, and its
// keys and fields keep their remaining TTLs.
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
	settleBubble(t)
	o := s.opt
	var behind int64
	o.Server.Cluster = nil
	o.member = nil
	if c := s.Clock(); c != nil {
		o.Store.Clock, behind = c.fork()
	}
	o.Store.Durability = withMemoryBackends(o.Store.Durability)
	st, err := forkStore(s.store, o.Store.Clock, o.Store.Durability)
	if err == nil && behind > 0 {
		err = bridge.Engine(st).Rewind(behind)
	}
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	f := serve(t, o, st)
	f.lint.allowed = s.lint.exceptions()
	return f
}

// serve returns a fake that serves st, and registers its cleanup with t.
func serve(t testing.TB, o Options, st *store.Store) *Server {
	s := &Server{t: t, opt: o, store: st, log: log{limit: cmp.Or(o.Commands, defaultCommands)}}
	options := s.withHook(o.Server)
	inlineHook := o.Server.Hook == nil && o.Lint.off() // lint rules wait for keys, and call t
	respaccess.SetCustom(&options, respaccess.Custom{New: func(converted server.Options) *server.Server {
		converted.Cluster = cmp.Or(o.member, converted.Cluster)
		s.server = server.New(bridge.Engine(st), bridge.Persistence(st), converted)
		s.server.Fake(inlineHook)
		return s.server
	}})
	s.resp = resp.NewServer(st, options)
	if c := s.Clock(); c != nil {
		c.register(s)
	}
	t.Cleanup(s.logOnFailure)
	t.Cleanup(s.Close)
	if err := s.resp.Err(); err != nil {
		if o.Version != "" { // an ACL rule may name a command that the version lacks
			err = fmt.Errorf("with Options.Version %q: %w", o.Version, err)
		}
		t.Fatalf("redistest: %v", err)
	}
	return s
}

// Clock returns the fake's clock: the one from its options, a running clock if none was given, or for a fork its
// own copy. It returns nil if the options specify a clock of another type.
func (s *Server) Clock() *Clock {
	c, _ := s.opt.Store.Clock.(*Clock)
	return c
}

// String returns "redistest.Server". It omits the options, which may contain a password.
func (s *Server) String() string { return "redistest.Server" }

// Store returns the store that the fake serves.
func (s *Server) Store() *store.Store { return s.store }

// Close disconnects all clients, closes the store and checks for leaks. It is called automatically when the test
// ends. A test can call it earlier to see how its code behaves when Redis is down.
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
