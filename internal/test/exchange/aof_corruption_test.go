package exchange

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/store"
)

// TestCorruptionIsLocated checks that corruption is reported at its offset, whatever follows it, and that nothing
// is imported.
func TestCorruptionIsLocated(t *testing.T) {
	before := aoftest.Command("SET", "a", "1")
	for _, d := range aoftest.CorruptInputs {
		t.Run(d.Name, func(t *testing.T) {
			for _, after := range []string{"", aoftest.Command("SET", "b", "2")} {
				dir := writeFiles(t, map[string]string{"x": before + d.Text + after})
				s := newStore(t)
				_, err := s.ImportAOF(t.Context(), filepath.Join(dir, "x"), store.AOFOptions{})
				requireCorruption(t, err, "x", int64(len(before))+d.Offset)
				require.Empty(t, storeContents(t, s))
			}
		})
	}
}

// TestRedisRejectsSameCorruption checks that redis-check-aof rejects aoftest.CorruptInputs at the same command, or that
// redis-server rejects the inputs that the tool does not detect.
func TestRedisRejectsSameCorruption(t *testing.T) {
	bin := oracle.LookPath(t, "redis-check-aof")
	before := aoftest.Command("SET", "a", "1")
	valid := regexp.MustCompile(`ok_up_to=(\d+)`)
	for _, d := range aoftest.CorruptInputs {
		if strings.HasPrefix(d.Name, "annotation") { // redis-check-aof reads annotations 127 bytes at a time
			continue
		}
		dir := writeFiles(t, map[string]string{"x": before + d.Text})
		out, err := exec.Command(bin, filepath.Join(dir, "x")).CombinedOutput()
		if err == nil {
			require.NoError(t, os.Rename(filepath.Join(dir, "x"), filepath.Join(dir, "appendonly.aof")))
			require.Contains(t, redisStartupError(t, dir), "Bad file format")
			continue
		}
		require.Equal(t, strconv.Itoa(len(before)), valid.FindStringSubmatch(string(out))[1], "%s: %s", d.Name, out)
	}
}

// TestDeclaredLengthsDoNotAllocate checks that a short file with huge length fields uses little memory.
func TestDeclaredLengthsDoNotAllocate(t *testing.T) {
	dir := writeFiles(t, map[string]string{"words": "*2147483647\r\n$1\r\na\r\n", "bytes": "*1\r\n$536870912\r\na"})
	for _, name := range []string{"words", "bytes"} {
		var m0, m1 runtime.MemStats
		runtime.ReadMemStats(&m0)
		r, err := aof.Open(filepath.Join(dir, name), aof.Options{Strict: true})
		require.NoError(t, err)
		_, err = r.Next()
		requireCorruption(t, err, name, 0)
		require.NoError(t, r.Close())
		runtime.ReadMemStats(&m1)
		require.Less(t, m1.TotalAlloc-m0.TotalAlloc, uint64(1<<20))
	}
}
