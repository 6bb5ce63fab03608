package exchange

import (
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// source is a store whose records are propagated to replicas.
type source struct {
	addr     string
	eng      *engine.Engine
	replicas []*replica

	mu    sync.Mutex
	count map[effect.Op]int

	skipped int // comparisons skipped because the replica's version is too old

	released bool // XNACK has run, for which older replicas have a stand-in consumer
}

// A target is a server, and the version for which commands are propagated to it.
type target struct {
	name string
	v    redisver.Version
}

var (
	// mainTargets has the oldest Redis, the oracle, the newest Redis, and Valkey.
	mainTargets = []target{
		{"redis", propagate.Redis70},
		{"redis-6.0", propagate.Redis60},
		{"redis-8.8", propagate.Redis88},
		{"valkey-8.1", propagate.Redis72},
	}
	// allTargets adds the versions in between. Some servers also run with an older target version.
	allTargets = slices.Concat(mainTargets, []target{
		{"redis", propagate.Redis62},
		{"redis", propagate.Redis60},
		{"redis-8.0", propagate.Redis80},
		{"redis-8.0", propagate.Redis74},
		{"redis-8.6", propagate.Redis80},
		{"redis-8.8", propagate.Redis80},
	})
)

// startReplicas starts a replica for each target whose server is installed.
func startReplicas(t testing.TB, targets []target) (all []*replica) {
	for _, o := range targets {
		if o.name == "redis" || oracle.OtherPath(t, o.name) != "" {
			all = append(all, startReplica(t, o.name, o.v))
		}
	}
	return all
}

// newest returns the replicas that support every effect.
func newest(replicas []*replica) []*replica {
	return slices.DeleteFunc(slices.Clone(replicas), func(r *replica) bool { return r.w.Version < propagate.Redis74 })
}

func newSource(t testing.TB, replicas []*replica) *source {
	st := store.New(store.Options{})
	srv := resp.NewServer(st, resp.Options{Debug: true})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := &source{addr: l.Addr().String(), eng: bridge.Engine(st), replicas: replicas, count: map[effect.Op]int{}}
	for _, r := range replicas {
		r.clear(t)
	}
	s.eng.Attach(s.eng.Tap(func(rec engine.Record) { s.propagate(t, rec) }))
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, resp.ErrServerClosed)
		require.NoError(t, st.Close())
	})
	return s
}

func (s *source) propagate(t testing.TB, rec engine.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := effect.NewReader(rec.Effects)
	for ef, ok := in.Next(); ok; ef, ok = in.Next() {
		s.count[ef.Op]++
		s.released = s.released || ef.Op == effect.StreamRelease
	}
	for _, r := range s.replicas {
		r.propagate(t, rec)
	}
}

// compare checks that every replica has the same data as the source.
func (s *source) compare(t testing.TB) {
	t.Helper()
	want := contents(t, s.addr, propagate.Redis74)
	s.mu.Lock()
	released := s.released
	s.released = false
	s.mu.Unlock()
	for _, r := range s.replicas {
		if r.isBehind() || released && r.w.Version < propagate.Redis88 || clampsEntriesRead(t, r) {
			r.clear(t)
			s.skipped++
			continue
		}
		v := r.w.Version
		r.awaitAck(t)
		expected, got := want.forVersion(v), contents(t, r.addr, v).forVersion(v)
		for end := time.Now().Add(testTimeout / 10); got != expected && time.Now().Before(end); {
			want = contents(t, s.addr, propagate.Redis74) // a key may have expired
			r.awaitAck(t)
			expected, got = want.forVersion(v), contents(t, r.addr, v).forVersion(v)
		}
		require.Equal(t, expected, got, "replica %s, version %s", r.name, v)
	}
}

// clampsEntriesRead reports whether t gives a group an ENTRIESREAD above the stream's entries-added, which r lowers.
func clampsEntriesRead(t testing.TB, r *replica) bool {
	return (r.name == "redis-8.6" || r.name == "redis-8.8") && strings.HasSuffix(t.Name(), "to_have_read_more_than_there_is")
}
