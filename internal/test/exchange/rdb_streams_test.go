package exchange

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// fillGroups creates streams with consumer groups, including streams with many blocks, with deleted entries, with
// no entries, and with pending entries that were deleted. Errors from commands that the server's version lacks are
// ignored.
func fillGroups(t testing.TB, c *oracle.Client) {
	add := func(key string, n int) {
		for i := range n {
			do(t, c, "XADD", key, fmt.Sprintf("%d-%d", 1000+i/3, i%3), "field", fmt.Sprint("value ", i), fmt.Sprint("f", i%5), strings.Repeat("v", i%90))
		}
	}
	read := func(key, group, consumer, n string) {
		do(t, c, "XREADGROUP", "GROUP", group, consumer, "COUNT", n, "STREAMS", key, ">")
	}
	add("groups", 730)
	for i := 250; i < 420; i++ {
		do(t, c, "XDEL", "groups", fmt.Sprintf("%d-%d", 1000+i/3, i%3))
	}
	do(t, c, "XGROUP", "CREATE", "groups", "all", "0")
	do(t, c, "XGROUP", "CREATE", "groups", "none", "$")
	do(t, c, "XGROUP", "CREATE", "groups", "told", "1010-1", "ENTRIESREAD", "32")
	read("groups", "all", "alice", "130")
	read("groups", "all", "bob", "70")
	read("groups", "all", "alice", "300")
	read("groups", "told", "a consumer whose name is no number", "3")
	do(t, c, "XACK", "groups", "all", "1000-0", "1000-2", "1020-1")
	do(t, c, "XCLAIM", "groups", "all", "carol", "0", "1001-0", "1001-1", "1002-0", "TIME", "1700000000123", "RETRYCOUNT", "17")
	do(t, c, "XDEL", "groups", "1001-0", "1030-0")
	do(t, c, "XGROUP", "CREATECONSUMER", "groups", "all", "idle")
	read("groups", "none", "dave", "1") // returns no entries

	add("trimmed", 500)
	do(t, c, "XTRIM", "trimmed", "MAXLEN", "155")
	do(t, c, "XGROUP", "CREATE", "trimmed", "g", "0")
	read("trimmed", "g", "c", "20")

	add("emptied", 5)
	do(t, c, "XGROUP", "CREATE", "emptied", "g", "0")
	read("emptied", "g", "c", "5")
	do(t, c, "XTRIM", "emptied", "MAXLEN", "0")

	do(t, c, "XGROUP", "CREATE", "never", "g", "$", "MKSTREAM")
	add("whole", 90)
	for at := range 4 {
		do(t, c, "XGROUP", "CREATE", "whole", fmt.Sprint("g", at), []string{"0", "1000-0", "1011-1", "$"}[at])
	}
	add("set", 3)
	do(t, c, "XSETID", "set", "18446744073709551615-18446744073709551614", "ENTRIESADDED", "7000000000", "MAXDELETEDID", "18446744073709551615-5")
	do(t, c, "PEXPIREAT", "set", "4000000000000")
}

// streamsOf returns the XINFO STREAM FULL output for every key at addr, split into words, omitting the fields named
// in but.
func streamsOf(t testing.TB, addr string, but ...string) (all []string) {
	c, err := oracle.Dial(addr, 3)
	require.NoError(t, err)
	defer c.Close()
	for _, k := range do(t, c, "KEYS", "*").Sorted().Elems {
		told := without(do(t, c, "XINFO", "STREAM", k.Text, "FULL", "COUNT", "0"), but)
		all = append(append(all, k.Text), strings.Fields(told.String())...)
	}
	return all
}

// without returns v with the given names removed from all its maps.
func without(v oracle.Value, names []string) oracle.Value {
	var kids []oracle.Value
	for i := 0; i < len(v.Elems); i++ {
		if v.Kind == '%' && slices.Contains(names, v.Elems[i].Text) {
			i++
			continue
		}
		kids = append(kids, without(v.Elems[i], names))
	}
	v.Elems = kids
	return v
}

// redis8Fields lists the XINFO STREAM fields that Redis 8.6 and 8.8 have added.
var redis8Fields = []string{"idmp-duration", "idmp-maxsize", "pids-tracked", "iids-tracked", "iids-added", "iids-duplicates", "nacked-count"}

// unknown lists the XINFO STREAM fields that either the store or the named server does not report.
var unknown = map[string][]string{
	"redis-6.0":    {"max-deleted-entry-id", "entries-added", "recorded-first-entry-id", "entries-read", "lag", "active-time"},
	"redis-server": {"active-time"},
	"redis-8.6":    redis8Fields,
	"redis-8.8":    redis8Fields,
	"redis-8.10":   append([]string{"radix-tree-nodes"}, redis8Fields...), // its tree has fewer nodes
	"redis-8.12":   append([]string{"radix-tree-nodes"}, redis8Fields...),
}

// startAny starts redis-server, or one of oracle.OtherVersions.
func startAny(t testing.TB, name string, args ...string) (addr string) {
	if name == "redis-server" {
		return oracle.StartRedis(t, args...)
	}
	return oracle.StartOther(t, name, args...)
}

// copyStreams copies all streams between two servers with DUMP and RESTORE. It returns the keys that the target
// rejects.
func copyStreams(t testing.TB, from, to string) (refused []string) {
	a, b := dial(t, from), dial(t, to)
	do(t, b, "FLUSHALL")
	for _, k := range do(t, a, "KEYS", "*").Elems {
		if do(t, b, "RESTORE", k.Text, "0", do(t, a, "DUMP", k.Text).Text).Kind == '-' {
			refused = append(refused, k.Text)
		}
	}
	return refused
}

// TestStreamsFromOtherServers checks that a stream loaded from a file or a DUMP payload has the same XINFO output
// as on the server that wrote it. A stream from Redis 6.0 must be upgraded as Redis 7.0 upgrades it.
func TestStreamsFromOtherServers(t *testing.T) {
	testenv.Slow(t)
	for _, name := range append([]string{"redis-server"}, oracle.OtherVersions()...) {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			other := startAny(t, name, "--dir", dir)
			c := dial(t, other)
			fillGroups(t, c)
			require.Equal(t, "OK", do(t, c, "SAVE").Text)
			b, err := os.ReadFile(filepath.Join(dir, rdb.FileName))
			require.NoError(t, err)
			s, err := openFile(t, b)
			require.NoError(t, err)
			own, want := serve(t, s), streamsOf(t, other, unknown[name]...)
			require.Len(t, do(t, c, "KEYS", "*").Elems, 6)
			require.Equal(t, want, streamsOf(t, own, unknown[name]...))
			if name == "redis-6.0" {
				later := []string{"active-time", "recorded-first-entry-id"} // 7.0 reports the maximum ID for an empty stream
				require.Equal(t, streamsOf(t, oracle.StartRedis(t, "--dir", dir), later...), streamsOf(t, own, later...))
			}
			require.Empty(t, copyStreams(t, other, own))
			require.Equal(t, want, streamsOf(t, own, unknown[name]...))
		})
	}
}

// TestStreamsToOtherServers checks that every server reports the same XINFO output for exported streams as the
// store. Servers before 7.2 need a file of their own RDB version, and reject payloads of groups with consumers.
func TestStreamsToOtherServers(t *testing.T) {
	testenv.Slow(t)
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	own := serve(t, s)
	fillGroups(t, dial(t, own))
	for _, name := range append([]string{"redis-server"}, oracle.OtherVersions()...) {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			f, err := os.Create(filepath.Join(dir, rdb.FileName))
			require.NoError(t, err)
			_, err = s.Export(t.Context(), f, store.ExportOptions{Version: map[string]int{"redis-6.0": 9, "redis-server": 10}[name]})
			require.NoError(t, err)
			require.NoError(t, f.Close())
			other, want := startAny(t, name, "--dir", dir), streamsOf(t, own, unknown[name]...)
			require.Equal(t, want, streamsOf(t, other, unknown[name]...))
			refused := copyStreams(t, own, other)
			switch name {
			case "redis-6.0":
				require.Len(t, refused, 6)
			case "redis-server":
				require.ElementsMatch(t, []string{"groups", "trimmed", "emptied"}, refused)
			default:
				require.Empty(t, refused)
				require.Equal(t, want, streamsOf(t, other, unknown[name]...))
			}
		})
	}
}

// TestStreamsSurviveReopen checks that a store persisted in dump.rdb recovers all its streams.
func TestStreamsSurviveReopen(t *testing.T) {
	d, err := rdb.At(t.TempDir(), rdb.Options{})
	require.NoError(t, err)
	o := store.Options{Durability: store.Durability{Snapshots: d, Save: []store.SaveRule{}}}
	s, err := store.OpenBackend(t.Context(), o)
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	fillGroups(t, dial(t, serve(t, s)))
	require.NoError(t, s.Save(t.Context()))
	again, err := store.OpenBackend(t.Context(), o)
	require.NoError(t, err)
	defer func() { _ = again.Close() }()
	require.Equal(t, digest(t, s), digest(t, again))
}
