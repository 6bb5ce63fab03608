package aof_test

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

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/store"
)

// corruptInputs lists texts to append to a valid command, with the offset of the corruption within the text.
var corruptInputs = []struct {
	name, text string
	at         int64
}{
	{"no mark", "SET a b\r\n", 0},
	{"another mark", "+OK\r\n", 0},
	{"unexpected zero bytes between commands", "\x00\x00\x00\x00+", 0},
	{"no words", "*0\r\n", 0},
	{"no number", "*\r\n", 0},
	{"negative", "*-1\r\n", 0},
	{"letters", "*1a\r\n", 0},
	{"too many words", "*99999999999\r\n", 0},
	{"word without a mark", "*1\r\nPING\r\n", 4},
	{"word of a negative length", "*1\r\n$-1\r\n", 4},
	{"word of length is out of range", "*1\r\n$99999999999\r\n", 4},
	{"word that is longer", "*1\r\n$4\r\nFLUSHALL\r\n", 12},
	{"line without CR", "*11\n$4\r\nPING\r\n", 0},
	{"line that is too long", "*" + strings.Repeat("0", 5000) + "1\r\n", 0},
	{"annotation that is too long", "#" + strings.Repeat("0", 100_000) + "\r\n", 0},
	{"second preamble", "REDIS0009\xff", 0},
}

// TestCorruptionIsLocated checks that corruption is reported at its offset, whatever follows it, and that nothing
// is imported.
func TestCorruptionIsLocated(t *testing.T) {
	before := respCommand("SET", "a", "1")
	for _, d := range corruptInputs {
		t.Run(d.name, func(t *testing.T) {
			for _, after := range []string{"", respCommand("SET", "b", "2")} {
				dir := write(t, map[string]string{"x": before + d.text + after})
				s := newStore(t)
				_, err := s.ImportAOF(t.Context(), filepath.Join(dir, "x"), store.AOFOptions{})
				requireCorruption(t, err, "x", int64(len(before))+d.at)
				require.Empty(t, contents(t, s))
			}
		})
	}
}

// TestRedisRejectsSameCorruption checks that redis-check-aof rejects corruptInputs at the same command, or that
// redis-server rejects the inputs that the tool does not detect.
func TestRedisRejectsSameCorruption(t *testing.T) {
	bin := oracle.LookPath(t, "redis-check-aof")
	before := respCommand("SET", "a", "1")
	valid := regexp.MustCompile(`ok_up_to=(\d+)`)
	for _, d := range corruptInputs {
		if strings.HasPrefix(d.name, "annotation") { // redis-check-aof reads annotations 127 bytes at a time
			continue
		}
		dir := write(t, map[string]string{"x": before + d.text})
		out, err := exec.Command(bin, filepath.Join(dir, "x")).CombinedOutput()
		if err == nil {
			require.NoError(t, os.Rename(filepath.Join(dir, "x"), filepath.Join(dir, "appendonly.aof")))
			require.Contains(t, redisStartupError(t, dir), "Bad file format")
			continue
		}
		require.Equal(t, strconv.Itoa(len(before)), valid.FindStringSubmatch(string(out))[1], "%s: %s", d.name, out)
	}
}

// TestDeclaredLengthsDoNotAllocate checks that a short file with huge length fields uses little memory.
func TestDeclaredLengthsDoNotAllocate(t *testing.T) {
	dir := write(t, map[string]string{"words": "*2147483647\r\n$1\r\na\r\n", "bytes": "*1\r\n$536870912\r\na"})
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
