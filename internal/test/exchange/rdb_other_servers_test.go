package exchange

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// TestExportToOtherServers checks that other Redis and Valkey versions load an exported file with the same
// contents, including hash field TTLs where the server supports them.
func TestExportToOtherServers(t *testing.T) {
	testenv.Slow(t)
	for _, name := range testenv.Short(oracle.OtherVersions(), []string{"redis-8.0"}) {
		t.Run(name, func(t *testing.T) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			own := dial(t, serve(t, s))
			fill(t, own)
			if strings.HasPrefix(name, "redis-8") {
				fillFields(t, own)
			}
			for _, compress := range []bool{false, true} {
				dir := t.TempDir()
				f, err := os.Create(filepath.Join(dir, rdb.FileName))
				require.NoError(t, err)
				_, err = s.Export(t.Context(), f, store.ExportOptions{Compress: compress, Version: map[string]int{"redis-6.0": 9}[name]})
				require.NoError(t, err)
				require.NoError(t, f.Close())
				other := dial(t, oracle.StartOther(t, name, "--dir", dir))
				requireAlike(t, own, other)
				requireStringsAlike(t, own, other)
			}
		})
	}
}

// fillFields creates small and large hashes with field TTLs, including hashes in which every field has a TTL.
func fillFields(t testing.TB, c *oracle.Client) {
	for _, n := range []int{1, 2, 100, 600} {
		key := fmt.Sprint("timed", n)
		for i := range n {
			do(t, c, "HSET", key, fmt.Sprint("f", i), strings.Repeat("v", i%80))
			if n == 2 || i%3 == 0 {
				do(t, c, "HPEXPIREAT", key, fmt.Sprint(4_000_000_000_000-int64(i)*7), "FIELDS", "1", fmt.Sprint("f", i))
			}
		}
	}
}

// requireAlike compares the contents of a store and another server. Expiration times are compared only if the
// server can report them.
func requireAlike(t testing.TB, own, other *oracle.Client) {
	t.Helper()
	want, got := oracle.Contents(t, own), oracle.Contents(t, other)
	if do(t, other, "PEXPIRETIME", "").Kind == '-' {
		want, got = oracle.WithoutTTLs(want), oracle.WithoutTTLs(got)
		require.NotEqual(t, "-1", do(t, other, "PTTL", "hash513").Text)
	}
	require.Equal(t, want, got)
	for _, k := range do(t, own, "KEYS", "timed*").Elems {
		fields := do(t, own, "HKEYS", k.Text).Elems
		ask := []string{"HPEXPIRETIME", k.Text, "FIELDS", fmt.Sprint(len(fields))}
		for _, f := range fields {
			ask = append(ask, f.Text)
		}
		require.Equal(t, do(t, own, ask...), do(t, other, ask...), k.Text)
	}
}

// TestLoadFromOtherServers checks that a store loads files saved by other Redis and Valkey versions.
func TestLoadFromOtherServers(t *testing.T) {
	testenv.Slow(t)
	versions := map[string]int{
		"redis-6.0": 9, "redis-8.0": 12, "redis-8.6": 13, "redis-8.8": 14, "redis-8.10": 15, "redis-8.12": 17,
		"valkey-8.1": 11, "valkey-9.1": 80, "valkey-9.2": 81,
	}
	for _, name := range testenv.Short(oracle.OtherVersions(), []string{"redis-8.0"}) {
		for _, compress := range testenv.Long([]string{"no", "yes"}, []string{"yes"}) {
			t.Run(name+", rdbcompression "+compress, func(t *testing.T) {
				dir := t.TempDir()
				other := dial(t, oracle.StartOther(t, name, "--dir", dir, "--rdbcompression", compress))
				fill(t, other)
				if versions[name] > 11 {
					fillFields(t, other)
				}
				require.Equal(t, "OK", do(t, other, "SAVE").Text)
				b, err := os.ReadFile(filepath.Join(dir, rdb.FileName))
				require.NoError(t, err)
				report, err := read(b, rdb.Options{})
				require.NoError(t, err)
				require.Equal(t, versions[name], report.Version)
				s, err := openFile(t, b)
				require.NoError(t, err)
				own := dial(t, serve(t, s))
				requireAlike(t, own, other)
				requireStringsAlike(t, own, other)
				require.Equal(t, "4000000000123", do(t, own, "PEXPIRETIME", "hash513").Text)
			})
		}
	}
}

// TestPayloadExchangeWithOtherServers checks that a store and another server can RESTORE each other's DUMP
// payloads.
func TestPayloadExchangeWithOtherServers(t *testing.T) {
	testenv.Slow(t)
	for _, name := range testenv.Short(oracle.OtherVersions(), []string{"redis-8.0"}) {
		t.Run(name, func(t *testing.T) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			own, other := dial(t, serve(t, s)), dial(t, oracle.StartOther(t, name))
			exchange(t, own, other)
			directions := map[string][]struct{ from, to *oracle.Client }{
				"redis-8.0":  {{own, other}, {other, own}},
				"redis-8.6":  {{own, other}, {other, own}},
				"redis-8.8":  {{own, other}, {other, own}},
				"redis-8.10": {{own, other}, {other, own}},
				"redis-8.12": {{own, other}, {other, own}},
				"valkey-9.1": {{other, own}}, // Valkey does not accept Redis's field TTL payloads either
				"valkey-9.2": {{other, own}},
			}
			for _, c := range directions[name] {
				do(t, c.from, "FLUSHALL")
				do(t, c.to, "FLUSHALL")
				fillFields(t, c.from)
				for _, k := range do(t, c.from, "KEYS", "*").Elems {
					require.Equal(t, "OK", do(t, c.to, "RESTORE", k.Text, "0", do(t, c.from, "DUMP", k.Text).Text).Text)
				}
				requireAlike(t, own, other)
			}
		})
	}
}

// TestSkipUnsupportedFromOtherServers checks that unsupported values in each server's files cause ErrUnsupported
// or, with Skip, are listed in the report while the other keys are loaded.
func TestSkipUnsupportedFromOtherServers(t *testing.T) {
	for _, name := range append([]string{"redis-server"}, oracle.OtherVersions()...) {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var addr string
			if name == "redis-server" {
				addr = oracle.StartRedis(t, "--dir", dir)
			} else {
				addr = oracle.StartOther(t, name, "--dir", dir)
			}
			c := dial(t, addr)
			for i := range 100 {
				do(t, c, "SET", fmt.Sprint("string", i), "value")
			}
			var want []string
			for i := range 300 {
				do(t, c, "XADD", "stream", "*", "field", strings.Repeat("v", i), "number", fmt.Sprint(i))
			}
			do(t, c, "XGROUP", "CREATE", "stream", "group", "0")
			do(t, c, "XREADGROUP", "GROUP", "group", "consumer", "COUNT", "20", "STREAMS", "stream", ">")
			if do(t, c, "VADD", "vectors", "VALUES", "3", "1", "2", "3", "element").Kind != '-' {
				want = append(want, "a value of a module vectors vectorset")
			}
			if do(t, c, "ARSET", "array", "1000000", "short", "1", "1.5", strings.Repeat("long", 100)).Kind != '-' {
				do(t, c, "ARINSERT", "ring", "x")
				want = append(want, "an array array ", "an array ring ")
			}
			require.Equal(t, "OK", do(t, c, "SAVE").Text)
			b, err := os.ReadFile(filepath.Join(dir, rdb.FileName))
			require.NoError(t, err)
			if _, err = read(b, rdb.Options{}); len(want) > 0 {
				require.ErrorIs(t, err, rdb.ErrUnsupported)
			}
			report, err := read(b, rdb.Options{Skip: true})
			require.NoError(t, err)
			require.EqualValues(t, 101, report.Keys)
			var skipped []string
			for _, s := range report.Skipped {
				skipped = append(skipped, s.What+" "+s.Key+" "+s.Module)
			}
			require.ElementsMatch(t, want, skipped)
		})
	}
}

// TestFarFutureFieldTTLIsClamped checks that a field's expiration time is clamped to the maximum that Redis loads.
// Valkey accepts any year, for example when HEXPIREAT is given milliseconds instead of seconds.
func TestFarFutureFieldTTLIsClamped(t *testing.T) {
	dir := t.TempDir()
	valkey := dial(t, oracle.StartOther(t, "valkey-9.1", "--dir", dir))
	do(t, valkey, "HSET", "h", "f", "v", "g", "w")
	require.Equal(t, "1", do(t, valkey, "HEXPIREAT", "h", "1797568670000", "FIELDS", "1", "f").Elems[0].Text)
	require.Equal(t, "OK", do(t, valkey, "SAVE").Text)
	b, err := os.ReadFile(filepath.Join(dir, rdb.FileName))
	require.NoError(t, err)
	s, err := openFile(t, b)
	require.NoError(t, err)
	own := dial(t, serve(t, s))
	require.Equal(t, strconv.FormatInt(1<<46-1, 10), do(t, own, "HPEXPIRETIME", "h", "FIELDS", "1", "f").Elems[0].Text)
	to := t.TempDir()
	f, err := os.Create(filepath.Join(to, rdb.FileName))
	require.NoError(t, err)
	_, err = s.Export(t.Context(), f, store.ExportOptions{})
	require.NoError(t, err)
	require.NoError(t, f.Close())
	redis := dial(t, oracle.StartOther(t, "redis-8.0", "--dir", to))
	require.Equal(t, do(t, own, "HPEXPIRETIME", "h", "FIELDS", "2", "f", "g"), do(t, redis, "HPEXPIRETIME", "h", "FIELDS", "2", "f", "g"))
}
