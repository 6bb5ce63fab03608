package commands

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// TestScripts runs every script over the wire in both protocols. After each case
// the effects so far are replayed into a second engine, which must be equal.
func TestScripts(t *testing.T) {
	testenv.Sequential(t)
	replayed(t, "../../command/testdata/*.script")
}

// TestReplayOfLua is like TestScripts for the EVAL and FCALL scripts.
func TestReplayOfLua(t *testing.T) {
	replayed(t, "../../server/testdata/eval*.script")
	replayed(t, "../../server/testdata/function*.script")
}

func replayed(t *testing.T, pattern string) {
	oracle.RunAll(t, pattern, func(t *testing.T) (string, func(*testing.T)) {
		s := newSubject(t)
		return s.addr, s.checkReplay
	})
}

// subject is the system under test: a store, its server and its journal records.
type subject struct {
	addr    string
	store   *store.Store
	eng     *engine.Engine
	mu      sync.Mutex
	records []engine.Record // not yet applied to replica
	replica *engine.Engine
}

func newSubject(t testing.TB) *subject {
	st := store.New(store.Options{})
	srv := resp.NewServer(st, resp.Options{Debug: true})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := &subject{addr: l.Addr().String(), store: st, eng: bridge.Engine(st)}
	s.replica = engine.New(engine.Options{Replica: true})
	t.Cleanup(func() { s.replica.Close() })
	s.eng.Attach(s.eng.Tap(func(r engine.Record) {
		r.Effects = append([]byte(nil), r.Effects...)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.records = append(s.records, r)
	}))
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, resp.ErrServerClosed)
		require.NoError(t, st.Close())
	})
	return s
}

// checkReplay applies the new records to the replica, which must then equal the store.
func (s *subject) checkReplay(t *testing.T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		require.NoError(t, s.replica.Apply(r))
	}
	s.records = nil
	require.Equal(t, unsigned(s.eng.Dump()), unsigned(s.replica.Dump()))
	counted, accounted := s.eng.Recount()
	require.Equal(t, counted, accounted, "the accounted memory must match a recount")
}

// unsigned returns dump with scores of -0 replaced by 0. A sorted set loses that sign when it is packed, and a copy
// is packed anew.
func unsigned(dump string) string {
	return strings.ReplaceAll(dump, `\b\x80\x00\x00\x00\x00\x00\x00\x00"`, `\b\x00\x00\x00\x00\x00\x00\x00\x00"`)
}
