package exchange

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// pair is the body of a file with the key "a" and the value "b", without the checksum.
const pair = "\xfe\x00\x00\x01a\x01b\xff"

// TestOpenAcceptsRealWorldVariants checks files from other servers and services, and copies with padding, a
// line ending or a replication EOF marker.
func TestOpenAcceptsRealWorldVariants(t *testing.T) {
	zeros := strings.Repeat("\x00", 8)
	mark := strings.Repeat("0123456789abcdef", 3)[:40]
	for name, file := range map[string]string{
		"zeros up to a page":           "REDIS0010" + pair + zeros + strings.Repeat("\x00", 4096),
		"zeros, without checksum":      "REDIS0003" + pair + strings.Repeat("\x00", 500),
		"mark of a transfer":           "REDIS0010" + pair + zeros + mark,
		"mark and zeros":               "REDIS0010" + pair + zeros + mark + strings.Repeat("\x00", 512),
		"newline":                      "REDIS0010" + pair + zeros + "\n",
		"mark and CRLF":                "REDIS0010" + pair + zeros + mark + "\r\n",
		"Redis Enterprise with slots":  "REDIS0012\xfe\x00\xfb\x01\x00y\x7c\x87" + pair[2:] + zeros,
		"Valkey 9":                     "VALKEY080\xfa\x0avalkey-ver\x059.0.1" + pair + zeros,
		"Redis Enterprise":             "REDIS0012\xfe\x00\xfb\x01\x00k\x40\x43" + pair + zeros,
		"expiration in the year 57971": "REDIS0010\xfc\x00\x40\x20\x46\x48\x47\x06\x00" + pair[2:] + zeros,
	} {
		t.Run(name, func(t *testing.T) {
			s, err := openFile(t, []byte(file))
			require.NoError(t, err)
			require.Equal(t, "b", do(t, dial(t, serve(t, s)), "GET", "a").Text)
			report, err := store.New(store.Options{}).Import(t.Context(), strings.NewReader(file), store.ImportOptions{})
			require.NoError(t, err)
			require.EqualValues(t, 1, report.Keys)
			require.True(t, rdbfile.Begins([]byte(file)))
		})
	}
}

// TestOpenDiagnosesNonRDBFile checks that the error identifies files that are commonly mistaken for an RDB file.
func TestOpenDiagnosesNonRDBFile(t *testing.T) {
	mark := strings.Repeat("0123456789abcdef", 3)[:40]
	for name, c := range map[string]struct{ file, says string }{
		"empty":              {"", "file is empty"},
		"gzip":               {"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03", "compressed with gzip"},
		"commands":           {"*1\r\n$4\r\nPING\r\n", "append-only file"},
		"trailing commands":  {"REDIS0010" + pair + "\x00\x00\x00\x00\x00\x00\x00\x00*1\r\n$4\r\nPING\r\n", "append-only file"},
		"trailing timestamp": {"REDIS0010" + pair + strings.Repeat("\x00", 8) + "#TS:1\r\n", "append-only file"},
		"unknown opcode":     {"REDIS0010\x70\x7c\x87" + pair, "offset 9: unknown value type 112"},
		"zeros":              {strings.Repeat("\x00", 100), "zero-filled"},
		"anything":           {"anything else", "not an RDB file"},
		"version 0":          {"REDIS0000\xff", "invalid format version 0"},
		"Valkey 8":           {"VALKEY011\xff", "invalid format version 11"},
		"no version":         {"REDIS00x0\xff", "not an RDB file"},
		"truncated header":   {"REDIS", "unexpected end of file"},
		"trailing data":      {"REDIS0010" + pair + strings.Repeat("\x00", 100) + "x", "unexpected data after the end of the RDB file"},
		"half a mark":        {"REDIS0010" + pair + strings.Repeat("\x00", 8) + mark[:20], "unexpected data after the end of the RDB file"},
	} {
		_, err := openFile(t, []byte(c.file))
		require.ErrorIs(t, err, persist.ErrCorrupt, name)
		require.ErrorContains(t, err, c.says, name)
	}
}

// TestRedisAcceptsTrailingZeros checks that Redis, like this package, loads a dump followed by zeros and rejects an
// empty file rather than start without data.
func TestRedisAcceptsTrailingZeros(t *testing.T) {
	dir := t.TempDir()
	file := append([]byte("REDIS0010"+pair), make([]byte, 512)...)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), file, 0o600))
	require.Equal(t, "b", do(t, dial(t, oracle.StartRedis(t, "--dir", dir)), "GET", "a").Text)
	out, err := exec.Command(oracle.LookPath(t, "redis-check-rdb"), os.DevNull).CombinedOutput()
	require.Error(t, err)
	require.True(t, bytes.Contains(out, []byte("Unexpected EOF")), "%s", out)
}

func TestStoreWarnsOfNewerVersion(t *testing.T) {
	const file = "REDIS0099\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, rdb.FileName), []byte(file), 0o600))
	d, err := rdb.At(dir, rdb.Options{})
	require.NoError(t, err)
	var log oracle.LogBuffer
	s, err := store.OpenBackend(t.Context(), store.Options{Logger: log.Logger(), Durability: store.Durability{Snapshots: d}})
	require.NoError(t, err)
	report, err := s.Import(t.Context(), strings.NewReader(file), store.ImportOptions{})
	require.NoError(t, err)
	require.True(t, report.Newer)
	require.NoError(t, s.RestoreKey(t.Context(), "new", []byte("\x00\x01v\x12\x00\x00\x00\x00\x00\x00\x00\x00\x00"), store.RestoreOptions{}))
	require.NoError(t, s.Close())
	require.Equal(t, 2, log.Count("version=99"), "expected one warning for each load")
	require.Equal(t, 1, log.Count("DUMP payload has a newer RDB version"))
}
