package table

import (
	"context"
	"fmt"
	"net"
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
	"github.com/residedb/reside/types/table"
)

const (
	batchSize = 256 // the number of records that a table builds, removes or reclaims in one step
	overBatch = batchSize + 44

	shortTTL = time.Millisecond // see awaitExpiry
	longTTL  = 1000 * time.Hour // never elapses
)

// awaitExpiry waits until each shortTTL that has been set has elapsed on the clock of s.
func awaitExpiry(ctx context.Context, s *store.Store) error {
	start, err := s.Now(ctx)
	if err != nil {
		return err
	}
	return poll(ctx, func() (bool, error) {
		now, err := s.Now(ctx)
		return now.Sub(start) > shortTTL, err
	})
}

// poll calls done until it reports true or fails.
func poll(ctx context.Context, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, testenv.HangTimeout)
	defer cancel()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// newerServers are the other servers of the long form.
var newerServers = []string{"redis-8.8", "valkey-9.1"}

// eachRedis calls test in a parallel subtest with the name of each real server, and with the names in more.
func eachRedis(t *testing.T, test func(t *testing.T, server string), more ...string) {
	t.Parallel()
	for _, server := range append(append([]string{"redis"}, more...), testenv.Long(newerServers, nil)...) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			test(t, server)
		})
	}
}

// eachServer is like eachRedis, but includes Reside's server, and passes the address of a new server.
func eachServer(t *testing.T, test func(t *testing.T, addr string)) {
	eachRedis(t, func(t *testing.T, server string) { test(t, startServer(t, server)) }, "reside")
}

// startServer starts the server with the given name. args apply only to real servers.
func startServer(t *testing.T, name string, args ...string) (addr string) {
	if name == "redis" {
		return oracle.StartRedis(t, args...)
	}
	if name != "reside" {
		return oracle.StartOther(t, name, args...)
	}
	l, err := resp.Listen("127.0.0.1:0")
	require.NoError(t, err)
	server := resp.NewServer(closeLater(t, store.New(store.Options{})), resp.Options{})
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().String()
}

func closeLater(t testing.TB, s *store.Store) *store.Store {
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// connect returns a remote store whose timeouts only guard against a hang.
func connect(t *testing.T, o remote.Options, addrs ...string) *store.Store {
	o.Addresses = addrs
	o.Timeout = testenv.HangTimeout
	o.RetryTimeout = testenv.HangTimeout
	return closeLater(t, remote.New(o))
}

// A meter counts the traffic of a store.
type meter struct {
	trips, bytes atomic.Int64
	beforeTrip   func() // may be nil
}

func (m *meter) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &meteredConn{Conn: c, meter: m}, nil
}

// measure returns the round trips and the bytes in both directions that f takes.
func (m *meter) measure(f func()) (trips, bytes int64) {
	trips = m.trips.Load()
	bytes = m.bytes.Load()
	f()
	return m.trips.Load() - trips, m.bytes.Load() - bytes
}

type meteredConn struct {
	net.Conn
	*meter
	waiting atomic.Bool // nothing has been read since the last write
}

func (c *meteredConn) Write(b []byte) (int, error) {
	if !c.waiting.Swap(true) {
		c.trips.Add(1)
		if c.beforeTrip != nil {
			c.beforeTrip()
		}
	}
	c.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.waiting.Store(false)
	c.bytes.Add(int64(n))
	return n, err
}

// A user is a record of the directed tests.
type user struct {
	Email  string
	Team   string
	Visits int
}

type (
	userTable = table.Table[int64, user]
	userRow   = types.Pair[int64, user]
)

var (
	byEmail  = table.NewIndex("email", func(u user) string { return u.Email }).Unique()
	byTeam   = table.NewIndex("team", func(u user) string { return u.Team })
	byVisits = table.NewIndex("visits", func(u user) int { return u.Visits })
)

// newUser returns a user with an email of its own, in one of ten teams.
func newUser(id int64) user {
	return user{Email: fmt.Sprintf("%06d@example.com", id), Team: fmt.Sprint("team", id%10)}
}

// newUsers returns the rows with the keys from first to last.
func newUsers(first, last int64) (rows []userRow) {
	for id := first; id <= last; id++ {
		rows = append(rows, userRow{Key: id, Value: newUser(id)})
	}
	return rows
}

func visit(u *user) error {
	u.Visits++
	return nil
}

func openUsers(t *testing.T, s *store.Store, indexes ...table.Indexer[user]) *userTable {
	t.Helper()
	users, err := table.Open[int64](t.Context(), s, "users", indexes...)
	require.NoError(t, err)
	return users
}

// filledUsers returns a table with the indexes byEmail and byTeam, and the keys from 1 to n.
func filledUsers(t *testing.T, s *store.Store, n int64) *userTable {
	t.Helper()
	users := openUsers(t, s, byEmail, byTeam)
	require.NoError(t, users.InsertMany(t.Context(), newUsers(1, n)...))
	return users
}

// collect returns the rows of q, and stops at the first error.
func collect(ctx context.Context, users *userTable, q table.Query) (rows []userRow, _ error) {
	for r, err := range users.Range(ctx, q) {
		if err != nil {
			return rows, err
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// requireRows checks that Range and Count find the wanted rows for q.
func requireRows(t *testing.T, want []userRow, users *userTable, q table.Query) {
	t.Helper()
	got, err := collect(t.Context(), users, q)
	require.NoError(t, err)
	require.Equal(t, want, got)
	n, err := users.Count(t.Context(), q)
	require.NoError(t, err)
	require.EqualValues(t, len(want), n)
}

// requireUsers checks all kinds of queries on a table that has the rows of newUsers(1, n). n must be at least 7.
func requireUsers(t *testing.T, users *userTable, n int64) {
	t.Helper()
	ctx := t.Context()
	want := newUsers(1, n)
	requireRows(t, want, users, users.ByKey())
	requireRows(t, want, users, byEmail)
	require.Equal(t, n, must(users.Len(ctx)))
	require.Equal(t, want[6].Value, found(users.Get(ctx, 7)))
	require.Equal(t, want[6], found(users.First(ctx, byTeam.Equal("team7"))))
	page, _, err := users.Page(ctx, byEmail.Reverse().Limit(1))
	require.NoError(t, err)
	require.Equal(t, want[n-1:], page)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// found returns v, which is the zero value if ok is false.
func found[T any](v T, _ bool, err error) T { return must(v, err) }

// errOf and errOf2 return the error among the results of a call.
func errOf[T any](_ T, err error) error          { return err }
func errOf2[T, U any](_ T, _ U, err error) error { return err }
