package exchange

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// A loader is a real server that loads exports.
type loader struct {
	name    string
	version int // the newest of Redis's format versions that it loads and that Reside writes

	// compact is true for the releases that read an element of 16,383 bytes only with a compact backlen. The others
	// read the usual one. See packed.WithBacklens.
	compact bool

	dir, addr string
	c         *oracle.Client
}

var (
	// mainLoaders has the oracle, a server for each form of backlen, and the strictest one.
	mainLoaders = []loader{
		{name: "redis-server", version: 10}, {name: "redis-8.0", version: 12}, {name: "redis-8.8", version: 14},
		{name: "redis-8.12", version: 14},
	}
	allLoaders = slices.Concat(mainLoaders, []loader{
		{name: "redis-6.0", version: 9}, {name: "redis-6.2", version: 9}, {name: "redis-7.2", version: 11},
		{name: "redis-8.6", version: 13}, {name: "redis-8.10", version: 14}, {name: "valkey-8.1", version: 11},
		{name: "valkey-9.1", version: 11}, {name: "valkey-9.2", version: 11},
	})
)

// ambiguous is a string whose listpack element has 16,383 bytes.
var ambiguous = strings.Repeat("x", 16378)

// startLoaders starts the installed servers of list, with their strictest validation.
func startLoaders(t *testing.T, list []loader) (started []*loader) {
	for _, l := range list {
		if l.name != "redis-server" && oracle.OtherPath(t, l.name) == "" {
			continue
		}
		l.dir = t.TempDir()
		args := []string{"--dir", l.dir, "--logfile", "log"}
		if l.name == "redis-server" {
			args = append(args, "--enable-debug-command", "yes")
		}
		l.addr = startAny(t, l.name, args...)
		l.c = dial(t, l.addr)
		t.Cleanup(func() {
			log, err := os.ReadFile(filepath.Join(l.dir, "log"))
			require.NoError(t, err)
			require.Empty(t, complaints.FindAllString(string(log), 5), l.name)
		})
		do(t, l.c, "CONFIG", "SET", "sanitize-dump-payload", "yes") // Redis 6.0 lacks it
		do(t, l.c, "XADD", "probe", "1-1", "f", ambiguous)
		do(t, l.c, "CONFIG", "SET", "rdbcompression", "no")
		l.compact = strings.Contains(do(t, l.c, "DUMP", "probe").Text, "x\x7f\xff")
		started = append(started, &l)
	}
	return started
}

// complaints matches the lines in a server's log that tell why it has stopped.
var complaints = regexp.MustCompile(`(?i).*(internal error|assertion|==>|crashed|failed loading).*\n`)

// TestRandomExportsLoad checks that each server loads the files and payloads of random histories that are meant for
// it, and then has the store's data.
func TestRandomExportsLoad(t *testing.T) {
	testenv.Slow(t)
	loaders := startLoaders(t, testenv.Long(allLoaders, mainLoaders))
	for round := range testenv.Long(24, testenv.Short(8, 4)) {
		ok := t.Run(fmt.Sprint(round), func(t *testing.T) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			addr := serveWith(t, s, resp.Options{Debug: true})
			h := history{
				txGenerator: txGenerator{Rand: testenv.Rand(t, round), eng: bridge.Engine(s), newer: round%4 == 1},
				large:       round%2 == 0,
			}
			for range 3 {
				h.importFrom(t, s, dial(t, addr), loaders[h.IntN(len(loaders))])
				for range 30 {
					h.transaction(t)
				}
				h.runCommands(t, dial(t, addr), 150)
			}
			h.restoreAltered(t, dial(t, addr))
			want := inspect(t, dial(t, addr))
			for _, l := range loaders {
				for _, version := range []int{0, l.version, 9 + h.IntN(l.version-8)} {
					l.checkExport(t, s, store.ExportOptions{Version: version, Compress: h.IntN(2) == 0}, want)
				}
				l.checkPayloads(t, want)
			}
			loaders[round%len(loaders)].checkFullSync(t, addr, want)
		})
		if !ok {
			return // a server may have stopped
		}
	}
}

// A dataset is what a loader must have after it has loaded a store's data.
type dataset struct {
	contents string // see oracle.Contents
	keys     []storedKey

	ambiguous bool // a stream has an element of 16,383 bytes
	released  bool // a stream has entries that XNACK has released, which older versions give to a consumer
	timed     bool // a hash has field TTLs
}

// A storedKey is a key with the replies that describe it.
type storedKey struct {
	payload
	kind, expires string

	digest, reversed oracle.Value
	fields, groups   string // see inspector
}

func inspect(t *testing.T, c *oracle.Client) (d dataset) {
	d.contents = oracle.Contents(t, c)
	for _, p := range payloadsOf(t, c) {
		do(t, c, "SELECT", p.db)
		k := storedKey{payload: p, kind: do(t, c, "TYPE", p.key).Text, digest: do(t, c, "DEBUG", "DIGEST-VALUE", p.key)}
		k.expires = strings.Replace(do(t, c, "PEXPIRETIME", p.key).Text, "-1", "0", 1)
		switch k.kind {
		case "hash":
			k.fields = inspector{t, c}.fields(p.key)
		case "stream":
			k.reversed = do(t, c, "XREVRANGE", p.key, "+", "-")
			k.groups = inspector{t, c}.stream(p.key)
		}
		d.ambiguous = d.ambiguous || p.isAmbiguous()
		d.released = d.released || p.version() == 14
		d.timed = d.timed || k.fields != ""
		d.keys = append(d.keys, k)
	}
	return d
}

// misreads reports whether l is one of the releases that cannot read a stream in the given format version.
func (l *loader) misreads(version int, isAmbiguous bool) bool {
	return isAmbiguous && l.compact && version < 14
}

// checkExport checks that l loads an export of s, unless the export needs another server.
func (l *loader) checkExport(t *testing.T, s *store.Store, o store.ExportOptions, want dataset) {
	var file bytes.Buffer
	report, err := s.Export(t.Context(), &file, o)
	if want.timed && o.Version != 0 && o.Version < 12 {
		require.ErrorIs(t, err, rdb.ErrTooOld)
		return
	}
	require.NoError(t, err)
	if o.Version != 0 {
		require.Equal(t, o.Version, report.MinVersion)
	}
	if report.MinVersion > l.version || l.misreads(report.Version, want.ambiguous) {
		return
	}
	about := fmt.Sprintf("%s with version %d", l.name, o.Version)
	require.NoError(t, os.WriteFile(filepath.Join(l.dir, rdb.FileName), file.Bytes(), 0o600))
	reply, err := l.c.Do("DEBUG", "RELOAD", "NOSAVE")
	require.NoError(t, err, about)
	require.Equal(t, "OK", reply.Text, about)
	l.checkDataset(t, want, report.MinVersion, about)
}

// checkFullSync checks that l can become a replica of the store at addr, unless its data needs another server.
func (l *loader) checkFullSync(t *testing.T, addr string, want dataset) {
	release := map[int]string{9: "6.0", 10: "7.0", 11: "7.2", 12: "7.4", 13: "8.6", 14: "8.8"}[l.version]
	tooOld := want.timed && l.version < 12 || strings.Contains(want.contents, "\nlibrary ") && l.version < 10
	if tooOld || l.misreads(l.version, want.ambiguous) {
		return
	}
	primary := oracle.NodeAt(t, addr)
	primary.Must("CONFIG SET repl-diskless-sync-delay 0 repl-replica-version", release)
	replica := oracle.NodeAt(t, l.addr)
	replica.Follow(addr)
	replica.CatchUp(primary)
	replica.Must("REPLICAOF NO ONE")
	l.checkDataset(t, want, l.version, l.name+" as a replica")
}

// checkPayloads checks that l restores the payloads that need no other server.
func (l *loader) checkPayloads(t *testing.T, want dataset) {
	for _, k := range want.keys {
		if k.version() > l.version || l.misreads(k.version(), k.isAmbiguous()) {
			continue
		}
		do(t, l.c, "SELECT", k.db)
		reply := do(t, l.c, "RESTORE", k.key, k.expires, k.data, "ABSTTL", "REPLACE")
		require.Equal(t, "OK", reply.Text, "%s with the payload of %s", l.name, k.key)
		l.checkKey(t, k, k.version(), l.name+" with a payload")
	}
}

// checkDataset checks all data of l, which has loaded it in the encodings of the given version.
func (l *loader) checkDataset(t *testing.T, want dataset, version int, about string) {
	got := oracle.Contents(t, l.c)
	if version == 9 {
		want.contents = oracle.WithoutTTLs(want.contents)
		got = oracle.WithoutTTLs(got)
	}
	if want.released && version < 14 {
		want.contents = pendingOwners.ReplaceAllString(want.contents, "$1")
		got = pendingOwners.ReplaceAllString(got, "$1")
	}
	shorten := strings.NewReplacer(ambiguous[:1000], "<1000 x>").Replace
	require.Equal(t, shorten(want.contents), shorten(got), about)
	for _, k := range want.keys {
		l.checkKey(t, k, version, about)
	}
}

// pendingOwners matches the consumers in a summary of XPENDING, and captures the count and the IDs before them.
var pendingOwners = regexp.MustCompile(`(: \[:\d+ "\d+-\d+" "\d+-\d+") (\[\]|\[\[.*?"\]\])`)

// checkKey checks a key of l, which has loaded it in the encodings of the given version.
func (l *loader) checkKey(t *testing.T, k storedKey, version int, about string) {
	about += ", key " + k.key + " in database " + k.db
	do(t, l.c, "SELECT", k.db)

	// Reside digests as Redis 7.0 does, which has another text for scores, and no field TTLs.
	if k.kind != "zset" && k.fields == "" {
		require.Equal(t, k.digest, do(t, l.c, "DEBUG", "DIGEST-VALUE", k.key), about)
	}
	if k.kind == "hash" && l.version >= 12 {
		require.Equal(t, k.fields, inspector{t, l.c}.fields(k.key), about)
	}
	if k.kind != "stream" {
		return
	}
	require.Equal(t, k.reversed.String(), do(t, l.c, "XREVRANGE", k.key, "+", "-").String(), about)
	require.NotEqual(t, byte('-'), do(t, l.c, "XINFO", "STREAM", k.key, "FULL", "COUNT", "0").Kind, about)

	want := withValidCounters(k.groups)
	got := inspector{t, l.c}.stream(k.key)
	if version < 10 {
		want = counts.ReplaceAllString(want, "")
		got = counts.ReplaceAllString(got, "")
	}
	if hasStandIn := k.version() == 14 && version < 14; !hasStandIn {
		require.Equal(t, want, got, about)
	}
}

var (
	streamCounters = regexp.MustCompile(`entries-added=:(-?\d+) .*? length=:(\d+)`)
	anyCounter     = regexp.MustCompile(`entries-(added|read)=:-?\d+`)
)

// withValidCounters moves the counters in a result of inspector.stream into the ranges that Redis 8.12 requires.
func withValidCounters(text string) string {
	match := streamCounters.FindStringSubmatch(text)
	if match == nil {
		return text
	}
	number := func(text string) uint64 {
		n, _ := strconv.ParseInt(text, 10, 64) // the patterns match only numbers
		return uint64(n)
	}
	added := min(max(number(match[1]), number(match[2])), math.MaxInt64)
	return anyCounter.ReplaceAllStringFunc(text, func(field string) string {
		name, value, _ := strings.Cut(field, "=:")
		if name == "entries-added" {
			return fmt.Sprint(name, "=:", added)
		}
		return fmt.Sprint(name, "=:", min(number(value), added))
	})
}

// A payload is the result of DUMP for a key.
type payload struct{ db, key, data string }

func (p payload) version() int { return int(p.data[len(p.data)-10]) }

// isAmbiguous reports whether the payload, which must not be compressed, has a listpack element of 16,383 bytes.
func (p payload) isAmbiguous() bool { return strings.Contains(p.data, "\xf0\xfa\x3f\x00\x00") }

// payloadsOf returns the payloads of all keys in the databases that txGenerator uses.
func payloadsOf(t *testing.T, c *oracle.Client) (all []payload) {
	for _, db := range []string{"2", "1", "0"} {
		do(t, c, "SELECT", db)
		for _, key := range do(t, c, "KEYS", "*").Sorted().Elems {
			all = append(all, payload{db, key.Text, do(t, c, "DUMP", key.Text).Text})
		}
	}
	return all
}

// A history adds stream commands with all their options, and imports, to the changes of a txGenerator. Its streams
// have other keys, because txGenerator expects that IDs do not overflow.
type history struct {
	txGenerator
	large bool // use elements of about 16,383 bytes
}

// importFrom runs random commands on l, and imports the result into s as a file or, with own, as payloads.
func (h *history) importFrom(t *testing.T, s *store.Store, own *oracle.Client, l *loader) {
	do(t, l.c, "FLUSHALL")
	do(t, l.c, "SELECT", "0")
	do(t, l.c, "FUNCTION", "FLUSH")
	h.runCommands(t, l.c, 80)
	if h.IntN(2) == 0 {
		for _, p := range payloadsOf(t, l.c) {
			_, err := rdb.ReadPayload([]byte(p.data)) // RESTORE does not tell the cause
			require.NoError(t, err, l.name)
			require.Equal(t, "OK", do(t, own, "RESTORE", p.key, "0", p.data, "REPLACE").Text, l.name)
		}
		return
	}
	require.Equal(t, "OK", do(t, l.c, "SAVE").Text)
	file, err := os.ReadFile(filepath.Join(l.dir, rdb.FileName))
	require.NoError(t, err)
	_, err = s.Import(t.Context(), bytes.NewReader(file), store.ImportOptions{})
	require.NoError(t, err, l.name)
}

// restoreAltered changes a byte in payloads of c, and stores those that RESTORE accepts. They have data that no command
// produces.
func (h *history) restoreAltered(t *testing.T, c *oracle.Client) {
	all := payloadsOf(t, c)
	for i := range 40 {
		altered := []byte(all[h.IntN(len(all))].data)
		end := len(altered) - 10
		altered[h.IntN(end)] = []byte{0, 1, 0x7f, 0xff, byte(h.Uint32())}[h.IntN(5)]
		const unchecked = "\x0e\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00" // version 14 needs no checksum
		key := fmt.Sprint("altered", i%12)
		do(t, c, "RESTORE", key, "0", string(altered[:end])+unchecked, "REPLACE")

		// For an entry without fields, Reside replies with a null array, and Redis with an empty one.
		hasNoFields := func(entry oracle.Value) bool { return len(entry.Elems[1].Elems) == 0 }
		if slices.ContainsFunc(do(t, c, "XRANGE", key, "-", "+").Elems, hasNoFields) {
			do(t, c, "DEL", key)
		}
	}
}

// streamCommands has a pattern for each stream command that writes. A word in brackets is optional, with its parts
// joined by commas. One of the alternatives around "|" is chosen, and history.expand replaces words in lower case.
var streamCommands = []string{
	"XADD key next value value [value,value]",
	"XADD key next f value",
	"XADD key next f value",
	"XADD key [NOMKSTREAM] [refs] [IDMP,name,name|IDMPAUTO,name] [trim] * f value",
	"XADD key [trim] id|5-* f value",
	"XTRIM key trim [refs]",
	"XDEL key id [id]",
	"XDELEX key [refs] IDS 2 id id",
	"XSETID key next|id [ENTRIESADDED,count] [MAXDELETEDID,id]",
	"XCFGSET key [IDMP-DURATION,1|IDMP-DURATION,86400] [IDMP-MAXSIZE,1|IDMP-MAXSIZE,10000]",
	"XIDMPRECORD key name name id",
	"XGROUP CREATE key name id|0|$ [MKSTREAM] [ENTRIESREAD,count]",
	"XGROUP SETID key name id|0|$ [ENTRIESREAD,count]",
	"XGROUP CREATECONSUMER,key,name,name|DELCONSUMER,key,name,name|DESTROY,key,name",
	"XREADGROUP GROUP name name [COUNT,2] [NOACK] STREAMS key >|>|0",
	"XREADGROUP GROUP name name [COUNT,2] [CLAIM,0] STREAMS key >",
	"XACK key name id [id]",
	"XACKDEL key name [refs] IDS 2 id id",
	"XNACK key name SILENT|FAIL|FATAL IDS 2 id id [RETRYCOUNT,count] [FORCE]",
	"XCLAIM key name name 0 id id [IDLE,count|TIME,count] [RETRYCOUNT,count] [FORCE] [JUSTID] [LASTID,id]",
	"XAUTOCLAIM key name name 0 id|0 [COUNT,2] [JUSTID]",
	"COPY key key REPLACE",
}

// runCommands sends n random commands to c. Many fail, for example because a server lacks an option.
func (h *history) runCommands(t *testing.T, c *oracle.Client, n int) {
	do(t, c, "CONFIG", "SET", "stream-node-max-entries", h.oneOf("1", "3", "100"))
	do(t, c, "CONFIG", "SET", "stream-node-max-bytes", h.oneOf("0", "4096"))
	var commands [][]string
	for i := range n {
		commands = append(commands, h.expand(streamCommands[h.IntN(len(streamCommands))], i))
	}
	_, err := c.Pipeline(commands)
	require.NoError(t, err)
}

func (h *history) oneOf(words ...string) string { return words[h.IntN(len(words))] }

// expand returns random words for a pattern of streamCommands. IDs grow with step.
func (h *history) expand(pattern string, step int) (words []string) {
	for part := range strings.FieldsSeq(pattern) {
		if part[0] == '[' && h.IntN(2) == 0 {
			continue
		}
		for word := range strings.SplitSeq(h.oneOf(strings.Split(strings.Trim(part, "[]"), "|")...), ",") {
			if word == "trim" {
				words = append(words, h.expand("MAXLEN,~,9,LIMIT,3|MAXLEN,=,count|MINID,~,id|MINID,id", step)...)
				continue
			}
			words = append(words, h.fill(word, step))
		}
	}
	return words
}

// fill returns a random value for a placeholder, or else word.
func (h *history) fill(word string, step int) string {
	switch word {
	case "key":
		return h.oneOf("s0", "s1", "s2", "s3")
	case "name":
		return h.oneOf("a", "a", "7", stream.StandInConsumer)
	case "refs":
		return h.oneOf("KEEPREF", "DELREF", "ACKED")
	case "count":
		return h.oneOf("-1", "0", "1", "3", "20", "9223372036854775806", "9223372036854775807")
	case "id":
		return fmt.Sprint(h.IntN(step/5+2), "-", h.IntN(2))
	case "next":
		if h.IntN(60) == 0 {
			return h.oneOf("9223372036854775808-1", "18446744073709551615-0", stream.Max.String())
		}
		return fmt.Sprint(step/5+1, h.oneOf("-0", "-1", "-*"))
	case "value":
		if h.large && h.IntN(6) == 0 {
			return h.oneOf(ambiguous, ambiguous, ambiguous[1:], ambiguous+"x")
		}
		return h.oneOf(string(h.word()), "-4097", "9223372036854775807", strings.Repeat("v", 124+h.IntN(4)))
	}
	return word
}
