package exchange

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
)

// This file tests the formats and commands of Redis 8.10 and 8.12, and of Valkey 9.2. For each sample, testdata has the
// files that the real server wrote, so that they are also tested where it is not installed:
//
//	dump.rdb        its dump
//	log.aof         the commands that it propagated
//	base.aof        its AOF after a rewrite
//	contents.txt    its supported keys, as it listed them

var recordSamples = flag.Bool("record.samples", false, "make TestCurrentServers rewrite testdata")

// A sample is a history of writes on one server. The names of the keys that end up unsupported begin with "out:".
type sample struct {
	name, server string
	config       string // for CONFIG SET
	writes       string // separated by semicolons or newlines
	feature      string // of the unsupported keys
}

const smallEncodings = "aof-use-rdb-preamble no set-max-listpack-entries 4 hash-max-listpack-value 20"

func samples() []sample {
	return []sample{
		{"redis-8.10", "redis-8.10", smallEncodings, templateWrites + listMoves(), ""},
		{"redis-8.12", "redis-8.12", smallEncodings, templateWrites + zsetMoves() + bitmapWrites + flagWrites, ""},
		{"member-ttls", "redis-8.12", smallEncodings, memberTTLWrites, "a set with a member that has a TTL"},
		{"valkey-9.2", "valkey-9.2", "aof-use-rdb-preamble no", valkeyWrites, "a path hash"},
		{"lz4", "valkey-9.2", "rdbcompression lz4", repetitiveWrites(), ""},
		{"zstd", "valkey-9.2", "rdbcompression zstd", repetitiveWrites(), ""},
	}
}

// The long names and values select the encodings without a listpack.
const templateWrites = `HIMPORT PREPARE short name 7 age; HIMPORT PREPARE long a-field-name-of-over-20-bytes b
	HIMPORT SET h1 short ada seven 36; HIMPORT SET h2 short -1 a-value-of-more-than-20-bytes 0
	HIMPORT SET h3 long 1 x; HIMPORT SET h4 long a-value-of-more-than-20-bytes y
	HIMPORT SET h5 short a b c; HSET h5 more d; HDEL h5 7; PEXPIREAT h5 4102444800000; HIMPORT SET h1 short bob 7 1;`

func listMoves() (writes string) {
	n := 0
	for _, ends := range []string{"LEFT LEFT", "LEFT RIGHT", "RIGHT LEFT", "RIGHT RIGHT"} {
		for _, options := range []string{"", "COUNT 3 OBO", "EXACTLY 2 BULK", "COUNT 9 BULK"} {
			n++
			writes += fmt.Sprintf(`RPUSH a%[1]d 1 2 3 4 5; RPUSH b%[1]d x; LMOVEM a%[1]d b%[1]d %[2]s %[3]s
				RPUSH c%[1]d 1 2 3 4; PEXPIREAT c%[1]d 4102444800000
				LMOVEM c%[1]d c%[1]d %[2]s %[3]s;`, n, ends, options)
		}
	}
	return writes + "RPUSH d 1 2 3; BLMOVEM d e LEFT LEFT 0 COUNT 2 BULK;"
}

func zsetMoves() (writes string) {
	for i, move := range []string{
		"ZMOVE %s MIN", "ZMOVE %s MAX COUNT 2", "ZMOVE %s MIN COUNT 9", "BZMOVE %s MAX 0", "BZMOVE %s MIN 0 COUNT 2",
		"ZMOVE %s BYSCORE (0.1 +inf", "ZMOVE %s BYSCORE -inf 3 COUNT 2", "ZMOVEMEMBER %s MEMBERS 4 a b a none",
		"ZMOVEMEMBER %s NX MEMBERS 3 a b members", "ZMOVEMEMBER %s MEMBERS 2 a b XX",
	} {
		writes += fmt.Sprintf("ZADD y%[1]d 0.1 a 0.30000000000000004 b 3 members inf d; ZADD z%[1]d 7 b 8 e;", i)
		writes += fmt.Sprintf(move+";", fmt.Sprintf("y%[1]d z%[1]d", i))
	}
	return writes
}

// These bitmaps have each kind of container, with and without a table of their positions.
var bitmapWrites = `SET dense ` + strings.Repeat("Ut", 600) + `; CONFIG SET bitmap-default-roaring yes; SETBIT dense 0 1
	SETBIT sparse 3 1; SETBIT sparse 70000 1; SETBIT sparse 200001 1; SETBIT sparse 600000 0
	BITFIELD fields SET u8 13 201 INCRBY i5 100 -3; PEXPIREAT fields 4102444800000
	BITOP NOT runs sparse; BITOP NOT run fields; BITOP XOR mixed dense sparse; BITOP AND both dense fields
	SET text abc; BITOP NOT inverted text;`

const flagWrites = `SET blessed v; BLESS SET blessed NO-EVICT; SET cleared v; BLESS SET cleared NO-EVICT
	BLESS CLEAR cleared NO-EVICT; SADDEX plain MNX MEMBERS 2 ex members; SADDEX plain MEMBERS 1 px KEEPTTL;`

const memberTTLWrites = `SET other 1; SADD out:small a b; SPEXPIREAT out:small 4102444800000 MEMBERS 1 a
	SADD out:small c; SREM out:small b; SADDEX out:large EX 2000000000 MEMBERS 6 a b c d e f
	SADD out:first x; SMOVE out:large out:first a; SADD giver x y; SMOVE giver out:large x
	COPY out:small out:copy; SADD out:copy z; SET out:renamed x; RENAME out:copy out:renamed; SADD out:renamed y
	SADD out:copy x; DEL out:copy
	SADDEX out:moved PXAT 4102444800000 MEMBERS 1 a; MOVE out:moved 1; SWAPDB 1 2; SELECT 2; SADD out:moved b
	SELECT 3; SADDEX flushed PXAT 4102444800000 MEMBERS 1 a; FLUSHDB; SADD flushed b; SELECT 0
	SADDEX deleted PXAT 4102444800000 MEMBERS 1 a; MULTI; DEL deleted; SADD deleted b; SADD locked b; EXEC
	SADDEX stored PXAT 4102444800000 MEMBERS 1 a; SUNIONSTORE stored giver; SADD stored c
	SADDEX replaced PXAT 4102444800000 MEMBERS 1 a; SET replaced v; RENAME replaced string;`

const valkeyWrites = `PHSET out:paths a FIELDS 2 f 1 g 2; PHSET out:paths b FIELDS 1 f 3; PHDEL out:paths a FIELDS 1 f
	PHSET out:paths c FIELDS 1 f 3; PHPATHDEL out:paths c
	SELECT 1; SET k old; SELECT 0; SET k new PXAT 4102444800000; MOVE k 1 REPLACE
	SET a 1; SET a 2 IFNE 3; SET b 1; DELEX b IFEQ 1; INCREX n BYINT 5 PXAT 4102444800000; INCREX n
	HSETEX h PXAT 4102444800000 FIELDS 1 f v; XADD s 1-1 f v; XADD s 2-1 f v; XDELEX s IDS 1 1-1;`

// repetitiveWrites returns writes whose dump spans several blocks of a compressed file, but compresses well.
func repetitiveWrites() string {
	writes := "SET k "
	for i := range 40 {
		writes += fmt.Sprintf("%x", sha256.Sum256([]byte{byte(i)}))
	}
	for i := range 150 {
		writes += fmt.Sprint(";COPY k k", i)
	}
	return writes
}

// listing returns oracle.Contents with long lines shortened.
func listing(contents string) (short string) {
	for line := range strings.SplitSeq(contents, "\n") {
		if len(line) > 100 {
			line = fmt.Sprintf("%.60s... %.8x", line, sha256.Sum256([]byte(line)))
		}
		short += line + "\n"
	}
	return short
}

// requireImports imports the files of a sample from dir.
func (s sample) requireImports(t *testing.T, dir string) {
	want, err := os.ReadFile(filepath.Join(dir, "contents.txt"))
	require.NoError(t, err)
	for _, name := range []string{"dump.rdb", "log.aof", "base.aof"} {
		load := func(skip bool, selection store.Selection) (*store.Store, error) {
			to := newStore(t)
			path := filepath.Join(dir, name)
			if name != "dump.rdb" {
				o := store.AOFOptions{Options: aof.Options{Skip: skip}, Selection: selection}
				_, err := to.ImportAOF(t.Context(), path, o)
				return to, err
			}
			f, err := os.Open(path)
			require.NoError(t, err)
			defer func() { require.NoError(t, f.Close()) }()
			_, err = to.Import(t.Context(), f, store.ImportOptions{Skip: skip, Selection: selection})
			return to, err
		}
		to, err := load(s.feature != "", store.Selection{})
		require.NoError(t, err, name)
		require.Equal(t, string(want), listing(storeContents(t, to)), name)
		if s.feature == "" {
			continue
		}

		_, err = load(false, store.Selection{Types: []store.Type{store.HashType}})
		require.NoError(t, err, name)
		_, err = load(false, store.Selection{})
		if s.feature == "a path hash" && name != "dump.rdb" {
			require.ErrorIs(t, err, aof.ErrUnknown, name)
			continue
		}
		require.ErrorIs(t, err, rdb.ErrUnsupported, name)
		require.ErrorContains(t, err, s.feature, name)
		require.ErrorContains(t, err, `the key "out:`, name)
	}
}

func TestFilesOfCurrentServers(t *testing.T) {
	for _, s := range samples() {
		t.Run(s.name, func(t *testing.T) { s.requireImports(t, filepath.Join("testdata", s.name)) })
	}
}

// TestCurrentServers runs each sample on its server, and checks its files, a replica that has followed the writes, and
// one that has made a full sync after them.
func TestCurrentServers(t *testing.T) {
	testenv.Slow(t)
	for _, s := range testenv.Short(samples(), samples()[1:2]) {
		t.Run(s.name, func(t *testing.T) {
			dir := t.TempDir()
			p := oracle.NodeAt(t, oracle.StartOther(t, s.server, "--dir", dir, "--appendonly", "yes",
				"--appendfsync", "no", "--repl-diskless-sync-delay", "0"))
			if reply := p.Ask("CONFIG SET " + s.config); reply != "+OK" {
				require.Equal(t, "zstd", s.name, reply)
				t.Skip("this build of Valkey lacks Zstandard")
			}
			out := t.TempDir()
			if *recordSamples {
				out = filepath.Join("testdata", s.name)
				require.NoError(t, os.MkdirAll(out, 0o750))
			}
			save := func(name, pattern string) {
				paths, err := filepath.Glob(filepath.Join(dir, pattern))
				require.NoError(t, err)
				b, err := os.ReadFile(paths[len(paths)-1])
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(filepath.Join(out, name), b, 0o600))
			}

			early := s.follow(t, p)
			for line := range strings.FieldsFuncSeq(s.writes, func(r rune) bool { return r == ';' || r == '\n' }) {
				p.Must(line)
			}
			early.CatchUp(p)
			require.Equal(t, 1, p.Number("sync_full"))
			p.Must("CONFIG SET repl-diskless-sync no") // the dump on disk is the one that Valkey compresses
			late := s.follow(t, p)
			copies := []string{oracle.Contents(t, early.Client), oracle.Contents(t, late.Client)}

			p.Must("SAVE")
			save("dump.rdb", "dump.rdb")
			save("log.aof", "appendonlydir/*.incr.aof")
			rewrite(t, p.Client)
			save("base.aof", "appendonlydir/*.base.*")
			whole := newStore(t)
			_, err := whole.ImportAOF(t.Context(), filepath.Join(dir, "appendonlydir"),
				store.AOFOptions{Options: aof.Options{Skip: s.feature != ""}})
			require.NoError(t, err)

			want := supportedContents(t, p)
			for _, got := range append(copies, storeContents(t, whole)) {
				require.Equal(t, want, listing(got))
			}
			require.NoError(t, os.WriteFile(filepath.Join(out, "contents.txt"), []byte(want), 0o600))
			s.requireImports(t, out)
		})
	}
}

// follow returns a client of a new replica of p that has caught up.
func (s sample) follow(t *testing.T, p *oracle.Node) *oracle.Node {
	replica := store.New(store.Options{Follower: true, Logger: slog.New(slog.DiscardHandler)})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- psync.Follow(ctx, replica, psync.Options{Address: p.Addr, Skip: s.feature != ""}) }()
	t.Cleanup(func() {
		stop()
		require.ErrorIs(t, <-ended, context.Canceled)
		require.NoError(t, replica.Close())
	})
	n := oracle.NodeAt(t, serve(t, replica))
	n.CatchUp(p)
	return n
}

// supportedContents deletes the unsupported keys of p, turns its Roaring bitmaps into strings, and lists its contents.
func supportedContents(t *testing.T, p *oracle.Node) string {
	for _, db := range []string{"2", "0"} {
		p.Must("SELECT", db)
		for _, k := range do(t, p.Client, "KEYS", "*").Elems {
			if strings.HasPrefix(k.Text, "out:") {
				p.Must("DEL", k.Text)
			} else if p.Must("TYPE", k.Text) == "bitmap" {
				p.Must("SET", k.Text, bitmapBytes(t, p, k.Text), "KEEPTTL")
			}
		}
	}
	return listing(oracle.Contents(t, p.Client))
}

func bitmapBytes(t *testing.T, p *oracle.Node, key string) string {
	size, err := strconv.Atoi(p.Must("BITOP NOT scratch", key))
	require.NoError(t, err)
	p.Must("DEL scratch")
	words := []string{"BITFIELD_RO", key}
	for offset := 0; offset < 8*size; offset += 64 {
		words = append(words, "GET", "i64", strconv.Itoa(offset))
	}
	var b []byte
	for _, word := range mustDo(t, p.Client, words...).Elems {
		n, err := strconv.ParseInt(word.Text, 10, 64)
		require.NoError(t, err)
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return string(b[:size])
}

func TestNoEvictFlagIsReported(t *testing.T) {
	dump, err := os.ReadFile("testdata/redis-8.12/dump.rdb")
	require.NoError(t, err)
	report, err := read(dump, rdb.Options{})
	require.NoError(t, err)
	require.False(t, report.Newer)
	require.Len(t, report.Skipped, 1)
	require.Equal(t, "the NO-EVICT flag of a key: blessed", report.Skipped[0].What+": "+report.Skipped[0].Key)

	log, err := newStore(t).ImportAOF(t.Context(), "testdata/redis-8.12/base.aof", store.AOFOptions{})
	require.NoError(t, err)
	require.Len(t, log.Skipped, 1)
	require.Equal(t, "BLESS|SET", log.Skipped[0].Name)
}

func TestValueComputedFromOmittedSetIsOmitted(t *testing.T) {
	const start = "SADD plain a; SET result old; SADDEX timed PXAT 4102444800000 MEMBERS 1 b;"
	for _, line := range []string{
		"SUNIONSTORE result plain timed", "ZUNIONSTORE result 1 timed", "SORT timed ALPHA STORE result",
	} {
		report, err := importLines(t, start+line+"; SADD result c", store.AOFOptions{Options: aof.Options{Skip: true}})
		require.NoError(t, err, line)
		require.EqualValues(t, 1, report.Keys, line)
		require.Len(t, report.Skipped, 3, line)

		_, err = importLines(t, start+line, store.AOFOptions{Selection: store.Selection{Match: "result"}})
		require.ErrorIs(t, err, rdb.ErrUnsupported, line)
	}
	_, err := importLines(t, start, store.AOFOptions{Selection: store.Selection{Types: []store.Type{store.SetType}}})
	require.ErrorIs(t, err, rdb.ErrUnsupported)
}

func TestMalformedMovesLoseNoElements(t *testing.T) {
	for _, line := range []string{
		"LMOVEM list zset LEFT LEFT", "LMOVEM list b UP LEFT", "LMOVEM list b LEFT", "LMOVEM list",
		"LMOVEM list b LEFT LEFT COUNT x OBO",
		"ZMOVE zset list MIN", "ZMOVE zset b BYSCORE 1", "ZMOVE zset b BYSCORE x y", "ZMOVE zset b MID",
		"ZMOVEMEMBER zset list MEMBERS 1 a", "ZMOVEMEMBER zset b MEMBERS 2 a", "ZMOVEMEMBER zset b GT MEMBERS 1 a",
		"SADDEX b MEMBERS", "BLESS", "BITCONVERT list", "BITROAROP AND",
	} {
		lines := "RPUSH list a; ZADD zset 1 a;" + line
		report, err := importLines(t, lines, store.AOFOptions{Options: aof.Options{Skip: true}})
		require.NoError(t, err, line)
		require.EqualValues(t, 2, report.Keys, line)
		require.Len(t, report.Skipped, 1, line)
	}
}

func TestOmittedBitmapIsNotCreatedAgain(t *testing.T) {
	zeros := strings.Repeat("\x00", 8)
	gibibyte := "\x21\x80\x40\x00\x00\x00" + "\x08" + zeros + "\x11\x00" + zeros // no bits are set, and it has no CRC
	text := aoftest.Command("RESTORE", "k", "0", gibibyte) + aoftest.Command("SETBIT", "k", "1", "1")
	_, err := importText(t, newStore(t), text, store.AOFOptions{})
	require.ErrorContains(t, err, `the key "k" of database 0 is a Roaring bitmap`)
	report, err := importText(t, newStore(t), text, store.AOFOptions{Options: aof.Options{Skip: true}})
	require.NoError(t, err)
	require.Zero(t, report.Keys)
}
