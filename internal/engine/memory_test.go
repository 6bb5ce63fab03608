package engine

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// ranInChild runs the calling top-level test in a new process with additional environment variables, and reports true.
// In that process it reports false.
func ranInChild(t *testing.T, env ...string) bool {
	const child = "RESIDE_TEST_CHILD"
	if os.Getenv(child) != "" {
		return false
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = slices.Concat(os.Environ(), env, []string{child + "=1"})
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Logf("%s", out)
	return true
}

// heapOf returns the growth of the live heap, in bytes, caused by f.
func heapOf(f func()) int64 {
	before := heapInUse()
	f()
	return heapInUse() - before
}

func heapInUse() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestSmallStores(t *testing.T) {
	t.Run("empty", func(t *testing.T) {
		var e *Engine
		require.Less(t, heapOf(func() { e = New(Options{}) }), int64(256<<10))
		e.Close()
	})
	t.Run("1000 keys", func(t *testing.T) {
		var e *Engine
		require.Less(t, heapOf(func() {
			e = New(Options{})
			for i := range 1000 {
				k := key("key:%d", i)
				tx := e.BeginKey(k)
				_ = tx.PutString(k, []byte("value"), 0)
				tx.Commit()
			}
		}), int64(1<<20))
		e.Close()
	})
}

func TestThousandStores(t *testing.T) {
	testenv.Sequential(t)
	stores := make([]*Engine, 1000)
	heap := heapOf(func() {
		for i := range stores {
			stores[i] = New(Options{})
			putUntil(t, stores[i], "k", stores[i].Now()+time.Hour.Milliseconds())
		}
	})
	require.Less(t, heap, int64(1000*128<<10))
	for _, e := range stores {
		e.Close()
	}
}

func TestRecountWhileKeysExpire(t *testing.T) {
	e := newEngine(t, Options{})
	now := e.Now()
	for i := range 5000 {
		putUntil(t, e, strconv.Itoa(i), now+20+int64(i%50))
	}
	for e.Len(0) > 0 {
		counted, accounted := e.Recount()
		require.Equal(t, counted, accounted)
	}
}
