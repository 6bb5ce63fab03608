package bench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// processLoads are workloads that allocate enough for many garbage collections. Each returns its store, so that the
// caller can keep the data alive.
var processLoads = map[string]func() *store.Store{
	"table": func() *store.Store {
		const n = 500_000
		s := store.New(store.Options{})
		t := openAccountsIn(s)
		for i := range 2 * n {
			a := newAccount(i%n, n)
			if i < n || i%4 == 0 {
				t.put(a)
			} else {
				t.page(a.Owner)
			}
		}
		return s
	},
	"evicted strings": func() *store.Store {
		value := make([]byte, 3000)
		return evict(4_000_000, func(s *store.Store, key string, r *rand.Rand) {
			str := types.NewString[[]byte](s, key)
			if _, found, _ := str.Get(background); !found {
				check(str.SetFor(background, value[:100+r.IntN(2900)], time.Hour))
			}
		})
	},
	"evicted hashes": func() *store.Store {
		return evict(3_000_000, func(s *store.Store, key string, r *rand.Rand) {
			hash := types.NewHash[int, string](s, key)
			for field := range 1 + r.IntN(10) {
				noError(hash.Set(background, field, key))
			}
		})
	},
}

// evict calls use with n random keys of a store that has room for only some of them.
func evict(n int, use func(s *store.Store, key string, r *rand.Rand)) *store.Store {
	s := store.New(store.Options{MaxMemory: 160 << 20, Eviction: store.AllKeysLRU})
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		use(s, "key:"+strconv.Itoa(r.IntN(n/10*(1+r.IntN(5)))), r)
	}
	must(noError(s.Len(background)) < int64(n/4))
	return s
}

// TestProcessMemory prints the peak resident memory and the CPU time of processes with several values of GOGC.
func TestProcessMemory(t *testing.T) {
	const loadVariable = "RESIDE_PROCESS_LOAD"
	if name := os.Getenv(loadVariable); name != "" {
		s := processLoads[name]()
		// The peak that wait4 reports would include that of the parent, which may have run other measurements.
		fmt.Println(heap(), procLine("/proc/self/status", "VmHWM"))
		runtime.KeepAlive(s)
		return
	}
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}

	for name := range processLoads {
		peaks, times := map[int][]float64{}, map[int][]float64{}
		for range *turnsFlag {
			for _, gogc := range []int{100, 25} {
				cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestProcessMemory$")
				cmd.Env = append(os.Environ(), loadVariable+"="+name, "GOGC="+strconv.Itoa(gogc))
				out, err := cmd.Output()
				require.NoError(t, err, "%s", out)
				var live, peakKiB float64
				_, err = fmt.Sscan(string(out), &live, &peakKiB)
				require.NoError(t, err)

				peaks[gogc] = append(peaks[gogc], peakKiB*1024/live)
				times[gogc] = append(times[gogc], (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
			}
		}
		t.Logf("%s: the peak is %.2f times the live heap, and %.2f times with GOGC=25, which takes %.2f times the CPU time",
			name, median(peaks[100]), median(peaks[25]), median(times[25])/median(times[100]))
	}
}
