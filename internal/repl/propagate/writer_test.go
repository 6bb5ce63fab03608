package propagate

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// record builds the encoded effects of a record. Its method and takes the arguments of effect.Append.
type record []byte

func (r record) and(op effect.Op, db int, key string, ints []int64, blobs ...string) record {
	parts := make([][]byte, len(blobs))
	for i, b := range blobs {
		parts[i] = []byte(b)
	}
	return effect.Append(slices.Clip(r), false, op, db, []byte(key), ints, parts)
}

func numbers(all ...int64) []int64 { return all }

// formatCommands decodes the RESP commands in b and returns them one per line.
func formatCommands(t testing.TB, b []byte) string {
	var lines []string
	for _, words := range commands(t, b) {
		lines = append(lines, strings.Join(words, " "))
	}
	return strings.Join(lines, "\n")
}

func commands(t testing.TB, b []byte) (all [][]string) {
	in := bytes.NewReader(b)
	for r := bufio.NewReader(in); ; {
		if _, err := r.Peek(1); err != nil {
			return all
		}
		v, err := oracle.ReadValue(r)
		require.NoError(t, err)
		words := make([]string, len(v.Elems))
		for i, k := range v.Elems {
			words[i] = k.Text
		}
		all = append(all, words)
	}
}

func TestAppendEncodesCommands(t *testing.T) {
	put := record(nil).and(effect.StringPut, 0, "k", numbers(0, 0), "v")
	until := record(nil).and(effect.StringPut, 0, "k", numbers(5000, 0), "v")
	given := record(nil).and(effect.StreamGive, 0, "s", numbers(2, 0, 7, 99, 1, 0, 2, 0), "g", "c")
	pi := numbers(int64(math.Float64bits(math.Pi)), int64(math.Float64bits(math.Inf(-1))))
	for _, c := range []struct {
		name string
		v    redisver.Version
		rec  record
		want string
	}{
		{"one command", Redis60, put, "SET k v"},
		{"nothing", Redis60, nil, ""},
		{"two effects", Redis60, put.and(effect.Delete, 0, "l", nil), "MULTI|SET k v|UNLINK l|EXEC"},
		{"of two databases", Redis60, put.and(effect.Delete, 3, "l", nil), "MULTI|SET k v|SELECT 3|UNLINK l|EXEC"},
		{"a TTL for 6.0", Redis60, until, "MULTI|SET k v|PEXPIREAT k 5000|EXEC"},
		{"a deadline", Redis62, until, "SET k v PXAT 5000"},
		{"scores", Redis60, record(nil).and(effect.ZSetPut, 0, "z", pi, "a", "b"), "ZADD z 3.141592653589793 a -inf b"},
		{"a read for 6.0", Redis60, given, "MULTI|XREADGROUP GROUP g c COUNT 2 NOACK STREAMS s >|XCLAIM s g c 0 1-0 2-0 TIME 99 RETRYCOUNT 1 FORCE JUSTID|EXEC"},
		{"a new group", Redis60, record(nil).and(effect.StreamGroup, 0, "s", numbers(2, 0, -1), "g", ""), "XGROUP CREATE s g 2-0 MKSTREAM"},
		{"a group's counter for 6.0", Redis60, record(nil).and(effect.StreamGroup, 0, "s", numbers(2, 0, 7), "g"),
			"MULTI|XGROUP SETID s g 2-0|PING " + string(AppendCommand(nil, "XGROUP", "SETID", "s", "g", "2-0", "ENTRIESREAD", "7")) + "|EXEC"},
		{"a trim for 6.0", Redis60, record(nil).and(effect.StreamTrim, 0, "s", numbers(2, 0), "5"), "XTRIM s MAXLEN 5"},
		{"an insert", Redis60, record(nil).and(effect.ListInsert, 0, "l", numbers(3), "new", "AFTER", "pivot"), "LINSERT l AFTER pivot new"},
		{"a read", Redis70, given, "MULTI|XCLAIM s g c 0 1-0 2-0 TIME 99 RETRYCOUNT 1 FORCE JUSTID|XGROUP SETID s g 2-0 ENTRIESREAD 7|EXEC"},
		{"an empty list", Redis60, record(nil).and(effect.ListTrim, 0, "l", numbers(1, 0)), "UNLINK l"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := Writer{Version: c.v}
			b, err := w.Append(nil, record(nil).and(effect.Delete, 0, "before", nil))
			require.NoError(t, err)
			require.Equal(t, "SELECT 0\nUNLINK before", formatCommands(t, b))
			b, err = w.Append(b[:0], c.rec)
			require.NoError(t, err)
			require.Equal(t, strings.ReplaceAll(c.want, "|", "\n"), formatCommands(t, b))
		})
	}
}

// TestSelect checks that SELECT is written only when the database changes or is unknown.
func TestSelect(t *testing.T) {
	var w Writer
	say := func(db int) string {
		b, err := w.Append(nil, record(nil).and(effect.Delete, db, "k", nil))
		require.NoError(t, err)
		return formatCommands(t, b)
	}
	require.Equal(t, "SELECT 0\nUNLINK k", say(0))
	require.Equal(t, "UNLINK k", say(0))
	require.Equal(t, "SELECT 7\nUNLINK k", say(7))
	w.ResetDB()
	require.Equal(t, "SELECT 7\nUNLINK k", say(7))
}

// TestAppendRejectsOlderVersion checks that an effect that the replica's version does not support appends nothing
// and returns an error that names the versions.
func TestAppendRejectsOlderVersion(t *testing.T) {
	due := string(binary.BigEndian.AppendUint64(nil, 77))
	for _, c := range []struct {
		v     redisver.Version
		rec   record
		wants string
	}{
		{0, record(nil).and(effect.HashDeadline, 1, "h", numbers(5), "f"), "HPEXPIREAT needs Redis 7.4, but the replica is 6.0"},
		{Redis72, record(nil).and(effect.HashDeadline, 1, "h", numbers(0), "f"), "HPERSIST needs Redis 7.4, but the replica is 7.2"},
		{Redis72, record(nil).and(effect.Replace, 1, "h", numbers(effect.Hash, 0, 1), "f", "v", due), "HPEXPIREAT needs Redis 7.4"},
		{Redis80, record(nil).and(effect.ListInsert, 1, "l", numbers(3), "v"), "ListInsert effect was recorded by an earlier release"},
		{Redis60, record(nil).and(effect.StreamTrim, 1, "s", numbers(3, 0)), "StreamTrim effect was recorded by an earlier release"},
		{Redis62, record(nil).and(effect.Library, 1, "lib", nil), "FUNCTION needs Redis 7.0"},
		{Redis72, record(nil).and(effect.StreamState, 1, "s", numbers(1, 0, 2, 0, 9)), "XSETID before a deleted entry needs Redis 7.0 or older"},
	} {
		w := Writer{Version: c.v}
		b, err := w.Append([]byte("before"), record(nil).and(effect.Delete, 1, "k", nil).and(effect.Delete, 2, "k", nil))
		require.NoError(t, err)
		after, err := w.Append(b, c.rec)
		require.ErrorIs(t, err, ErrVersion)
		require.ErrorContains(t, err, c.wants)
		require.Equal(t, b, after, "a failed Append must not change the buffer")
		b, err = w.Append(nil, record(nil).and(effect.Delete, 2, "k", nil))
		require.NoError(t, err)
		require.Equal(t, "UNLINK k", formatCommands(t, b), "a failed Append must not change the selected database")
	}
}

// TestEveryEffectHasEncoder checks that exactly the ops that can be propagated have an encoder.
func TestEveryEffectHasEncoder(t *testing.T) {
	for op := range effect.Op(255) {
		known := !strings.HasPrefix(op.String(), "Op(") && op != effect.Build && op != effect.Extend && op != effect.SetReplInfo && op != effect.HashUpdate
		require.Equal(t, known, encoderFor(op) != nil, op.String())
	}
}

func TestMalformed(t *testing.T) {
	for name, b := range map[string][]byte{
		"half an effect":      record(nil).and(effect.Delete, 0, "key", nil)[:4],
		"of a snapshot":       record(nil).and(effect.Build, 0, "k", numbers(effect.Set, 0, 0, 1), "m"),
		"unknown":             record(nil).and(255, 0, "k", nil),
		"without its number":  record(nil).and(effect.ListPop, 0, "k", numbers(1)),
		"without its value":   record(nil).and(effect.StringPut, 0, "k", numbers(0, 0)),
		"half a field":        record(nil).and(effect.HashPut, 0, "k", nil, "f", "v", "g"),
		"a score too many":    record(nil).and(effect.ZSetPut, 0, "k", numbers(1, 2), "m"),
		"of no kind":          record(nil).and(effect.Replace, 0, "k", numbers(9, 0, 0), "m"),
		"a stream of nothing": record(nil).and(effect.Replace, 0, "k", numbers(effect.Stream, 0, 0), "x"),
	} {
		var w Writer
		got, err := w.Append(nil, b)
		require.ErrorIs(t, err, effect.ErrMalformed, name)
		require.Empty(t, got, name)
	}
}

// TestAppendSplitsLargeEffects checks that an effect with many or long elements becomes several commands in one
// transaction.
func TestAppendSplitsLargeEffects(t *testing.T) {
	testenv.SkipShort(t, "has very large inputs")
	short, long := make([]string, 300_000), slices.Repeat([]string{strings.Repeat("x", 25<<20)}, 6)
	for i := range short {
		short[i] = fmt.Sprint(i)
	}
	ids := make([]int64, 2*len(short))
	for name, c := range map[string]struct {
		rec      record
		commands int
	}{
		"members":        {record(nil).and(effect.SetAdd, 0, "k", nil, short...), 5},
		"fields":         {record(nil).and(effect.HashPut, 0, "k", nil, short...), 5},
		"scores":         {record(nil).and(effect.ZSetPut, 0, "k", ids[:len(short)], short...), 5},
		"long elements":  {record(nil).and(effect.ListPush, 0, "k", numbers(1), long...), 2},
		"a whole hash":   {record(nil).and(effect.Replace, 0, "k", numbers(effect.Hash, 0, 0), withoutFieldTTLs(short)...), 6},
		"a read":         {record(nil).and(effect.StreamGive, 0, "k", slices.Concat(numbers(1, 0, 7, 99), ids), "g", "c"), 6},
		"acknowledgment": {record(nil).and(effect.StreamAcknowledge, 0, "k", ids, "g"), 5},
	} {
		w := Writer{}
		b, err := w.Append(nil, c.rec)
		require.NoError(t, err, name)
		all := commands(t, b)
		require.Equal(t, []string{"SELECT", "0"}, all[0])
		require.Equal(t, []string{"MULTI"}, all[1], name)
		require.Equal(t, []string{"EXEC"}, all[len(all)-1], name)
		require.Equal(t, c.commands, len(all)-3, name)
		for _, words := range all {
			require.Less(t, len(words), 1<<18, name)
		}
	}
}

// withoutFieldTTLs returns a copy of words as (field, value, expiration time) triples with empty expiration times.
func withoutFieldTTLs(words []string) []string {
	all := slices.Clone(words)
	for i := 2; i < len(all); i += 3 {
		all[i] = ""
	}
	return all
}

func TestSetAllocatesNothing(t *testing.T) {
	rec := record(nil).and(effect.StringPut, 0, "key:000000012345", numbers(0, 0), "a value of some bytes")
	var w Writer
	buf := make([]byte, 0, 1<<10)
	require.Zero(t, testing.AllocsPerRun(1000, func() { buf, _ = w.Append(buf[:0], rec) }))
	require.NotEmpty(t, buf)
}

func BenchmarkAppend(b *testing.B) {
	for name, rec := range map[string]record{
		"op=set":      record(nil).and(effect.StringPut, 0, "key:000000012345", numbers(0, 0), "a value of some bytes"),
		"op=set_pxat": record(nil).and(effect.StringPut, 0, "key:000000012345", numbers(1_700_000_000_000, 0), "a value of some bytes"),
		"op=hset":     record(nil).and(effect.HashPut, 0, "key:000000012345", nil, "field", "a value of some bytes"),
		"op=zadd":     record(nil).and(effect.ZSetPut, 0, "key:000000012345", numbers(int64(math.Float64bits(12345.678))), "member"),
	} {
		b.Run(name, func(b *testing.B) {
			w := Writer{Version: Redis70}
			buf := make([]byte, 0, 1<<10)
			b.ReportAllocs()
			for b.Loop() {
				buf, _ = w.Append(buf[:0], rec)
			}
		})
	}
}

func TestAppendSharedMatchesAppend(t *testing.T) {
	long := strings.Repeat("x", minGap)
	rec := record(nil).
		and(effect.StringPut, 0, "k", numbers(0, 0), long).
		and(effect.ListPush, 1, "l", numbers(1), long[1:], long+"y", "short").
		and(effect.StreamRemember, 1, "s", numbers(1, 1, 0), "producer", long) // wrapped in a PING
	want, err := new(Writer).Append(nil, rec)
	require.NoError(t, err)

	got, gaps, err := new(Writer).AppendShared(nil, rec)
	require.NoError(t, err)
	require.Len(t, gaps, 2)
	for _, gap := range slices.Backward(gaps) {
		got = slices.Insert(got, gap.Offset, gap.Bytes...)
	}
	require.True(t, bytes.Equal(want, got))
}
