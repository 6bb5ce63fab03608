package remote_test

import (
	"context"
	"flag"
	"iter"
	"log"
	"net"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
)

// TestMain raises the default of -parallel, because many tests only wait for servers and timeouts.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// raceOnlyIn skips the other cases of a slow test in the short form under the race detector. The named cases must run
// the same goroutines as the others.
func raceOnlyIn(t *testing.T, names ...string) {
	t.Helper()
	isThis := func(name string) bool { return path.Base(t.Name()) == strings.ReplaceAll(name, " ", "_") }
	if testenv.Race(true, false) && !slices.ContainsFunc(names, isThis) {
		testenv.SkipShort(t, "runs the same goroutines as another case")
	}
}

func local(t testing.TB) *store.Store {
	s := store.New(store.Options{})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func open(t testing.TB, o remote.Options, addrs ...string) *store.Store {
	o.Addresses = addrs
	s, err := remote.Open(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func served(t testing.TB) (addr string) { return serveStore(t, local(t)) }

func serveStore(t testing.TB, s *store.Store) (addr string) {
	srv := resp.NewServer(s, resp.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	return l.Addr().String()
}

// valkeyOrRedis returns the name of the server for cluster tests: Valkey if it is installed, or "" for the default
// Redis.
func valkeyOrRedis(t testing.TB) string {
	if oracle.OtherPath(t, "valkey-8.1") == "" {
		return ""
	}
	return "valkey-8.1"
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func value[T any](v T, _ bool, err error) T { return must(v, err) }

func until(t testing.TB, so func() bool) {
	t.Helper()
	require.Eventually(t, so, testenv.HangTimeout, 2*time.Millisecond)
}

// pause sleeps briefly between the iterations of a background loop, and reports whether the loop should continue.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(20 * time.Millisecond):
		return true
	case <-ctx.Done():
		return false
	}
}

func firstOf[T any](all iter.Seq2[T, error]) (v T, err error) {
	for v, err = range all {
		break
	}
	return v, err
}
