package exchange

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// newNode returns an empty store and a client of it.
func newNode(t *testing.T) (*store.Store, *oracle.Node) {
	s := store.New(store.Options{})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s, oracle.NodeAt(t, serve(t, s))
}

func exportOf(t *testing.T, s *store.Store, version int) []byte {
	var file bytes.Buffer
	_, err := s.Export(t.Context(), &file, store.ExportOptions{Version: version})
	require.NoError(t, err)
	return file.Bytes()
}

// streamPayload returns a payload of Redis 8.8, without a checksum, for a stream whose only entry is 1-1 with the
// field f and a value whose listpack element is given. Its group g has delivered nothing.
func streamPayload(element string, added, read uint64) string {
	number := func(n uint64) string { return string(binary.BigEndian.AppendUint64([]byte{0x81}, n)) }
	const master = "\x01\x01" + "\x00\x01" + "\x01\x01" + "\x81f\x02" + "\x00\x01" // one entry, none deleted, one field
	elements := master + "\x02\x01" + "\x00\x01" + "\x00\x01" + element + "\x04\x01"
	listpack := string(binary.LittleEndian.AppendUint32(nil, uint32(len(elements)+7))) + "\x0a\x00" + elements + "\xff"
	id := strings.Repeat("\x00\x00\x00\x00\x00\x00\x00\x01", 2)
	return "\x13\x01" + "\x10" + id + number(uint64(len(listpack))) + listpack +
		"\x01" + "\x01\x01" + "\x01\x01" + "\x00\x00" + number(added) + // length; last, first and deleted ID
		"\x01" + "\x01g" + "\x00\x00" + number(read) + "\x00\x00" + // no pending entries or consumers
		"\x0e\x00" + strings.Repeat("\x00", 8)
}

// fullSyncOf returns the RDB file that the server at addr sends to a client after the given commands.
func fullSyncOf(t *testing.T, addr string, lines ...string) string {
	n := oracle.NodeAt(t, addr)
	n.Must("CONFIG SET repl-diskless-sync no")
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	require.NoError(t, conn.SetDeadline(time.Now().Add(testTimeout)))
	in := bufio.NewReader(conn)
	var reply string
	for _, line := range append(lines, "SYNC") {
		_, err = io.WriteString(conn, line+"\r\n")
		require.NoError(t, err)
		for reply = "\n"; reply == "\n"; { // a primary sends newlines while it prepares the file
			reply, err = in.ReadString('\n')
			require.NoError(t, err)
		}
	}
	size, err := strconv.Atoi(strings.TrimSpace(reply[1:]))
	require.NoError(t, err, reply)
	file := make([]byte, size)
	_, err = io.ReadFull(in, file)
	require.NoError(t, err)
	return string(file)
}

func TestExportHasBacklenOfItsVersion(t *testing.T) {
	const usual, compact = "x\x00\xff\xff\x04", "x\x7f\xff\x04"
	for name, backlen := range map[string]string{"usual": "\x00\xff\xff", "compact": "\x7f\xff"} {
		t.Run(name, func(t *testing.T) {
			s, own := newNode(t)
			own.Must("RESTORE s 0", streamPayload("\xf0\xfa\x3f\x00\x00"+ambiguous+backlen, 1, 0))
			has := func(data, form, what string) {
				require.True(t, strings.Contains(data, form), "%s must have the bytes %x", what, form)
			}
			has(own.Must("DUMP s"), usual, "a payload")
			has(string(exportOf(t, s, 0)), usual, "a file")
			has(string(exportOf(t, s, 13)), usual, "a file of version 13")
			has(string(exportOf(t, s, 14)), compact, "a file of version 14")
			has(fullSyncOf(t, own.Addr), usual, "a full sync")
			own.Must("CONFIG SET repl-replica-version 8.8")
			has(fullSyncOf(t, own.Addr), compact, "a full sync for Redis 8.8")
			has(fullSyncOf(t, own.Addr, "REPLCONF rdb-only 1"), usual, "the file for redis-cli --rdb")

			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, rdb.FileName), exportOf(t, s, 0), 0o600))
			own.Must("XNACK s g FAIL IDS 1 1-1 FORCE")
			has(own.Must("DUMP s"), compact, "a payload of version 14")

			redis := oracle.NodeAt(t, oracle.StartRedis(t, "--dir", dir))
			require.Equal(t, own.Ask("XRANGE s - +"), redis.Ask("XRANGE s - +"))
			require.Equal(t, own.Ask("XREVRANGE s + -"), redis.Ask("XREVRANGE s + -"))
		})
	}
}

// TestExportHasConsistentCounters checks the ranges without which Redis 8.12 refuses a file.
func TestExportHasConsistentCounters(t *testing.T) {
	const value = "\x81v\x02"
	const most = "9223372036854775807"
	for name, c := range map[string]struct {
		added, read         uint64
		commands            string
		wantAdded, wantRead string
	}{
		"consistent":           {7, 3, "PING", "7", ":3"},
		"unknown":              {1, 0, "XGROUP SETID s g 0", "1", "nil"},
		"ENTRIESREAD":          {1, 0, "XGROUP SETID s g 0 ENTRIESREAD 5", "1", ":1"},
		"XSETID":               {7, 7, "XSETID s 1-1 ENTRIESADDED 2", "2", ":2"},
		"read twice":           {1, 1, "XREADGROUP GROUP g c STREAMS s >", "1", ":1"},
		"too many added":       {math.MaxInt64, 0, "XADD s 2-1 f v", most, ":0"},
		"too few added":        {0, 1, "PING", "1", ":1"},
		"an overflow in Redis": {1, math.MaxInt64 + 1, "PING", "1", "nil"},
	} {
		t.Run(name, func(t *testing.T) {
			s, own := newNode(t)
			own.Must("RESTORE s 0", streamPayload(value, c.added, c.read))
			own.Must(c.commands)
			counters := func(n *oracle.Node) string { return inspector{t, n.Client}.stream("s") }
			exact := counters(own)
			check := func(n *oracle.Node) {
				require.Contains(t, counters(n), "entries-added=:"+c.wantAdded+" ")
				require.Contains(t, counters(n), "entries-read="+c.wantRead+" ")
			}

			other, copied := newNode(t)
			copied.Must("RESTORE s 0", own.Must("DUMP s"))
			check(copied)
			own.Must("CONFIG SET repl-replica-version 7.2")
			for _, file := range []string{string(exportOf(t, s, 0)), fullSyncOf(t, own.Addr)} {
				_, err := other.Import(t.Context(), strings.NewReader(file), store.ImportOptions{Replace: true})
				require.NoError(t, err)
				check(copied)
			}

			copied.Follow(own.Addr)
			copied.CatchUp(own)
			require.Equal(t, exact, counters(copied), "a Reside replica must have the exact counters")
			require.Equal(t, exact, counters(own))
		})
	}
}
