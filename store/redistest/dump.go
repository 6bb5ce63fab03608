package redistest

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Dump returns the contents of s as deterministic, readable text, suitable for golden files. The text is a script
// of commands that recreates the data, which [Server.Load] can run:
//
//	SET greeting "hello world"
//	PEXPIRE greeting 60000
//	RPUSH queue first
//	RPUSH queue second
//	ZADD scores 1.5 ada
//	SELECT 1
//	HSET user:1 name "Ada Lovelace"
//	HSET user:1 session abc
//	HPEXPIRE user:1 1000 FIELDS 1 session
//	SADD visitors ada
//
// The command shows the type of the key, and each element has its own line. Databases and keys are sorted, as are
// the lines of a set or hash; lists and sorted sets keep their order. Arguments are quoted where necessary, and
// unprintable bytes are written as \xHH.
//
// A TTL is written as the milliseconds remaining on the store's clock, so a golden file with TTLs needs a frozen
// clock or a testing/synctest bubble.
//
// Dump takes O(n) time for n elements and locks the whole store while it runs.
func Dump(s *store.Store) string {
	var b strings.Builder
	db := 0
	for _, k := range dumpKeys(s, remaining) {
		if k.db != db {
			db = k.db
			b.WriteString(formatCommand([]string{"SELECT", strconv.Itoa(db)}) + "\n")
		}
		for _, l := range k.lines {
			b.WriteString(l + "\n")
		}
	}
	return b.String()
}

// A dumpedKey is a key with the command lines that recreate it.
type dumpedKey struct {
	db    int
	name  string
	lines []string
}

// An expiryFormat returns the command and argument that express an expiration time. For hash fields, the caller
// prefixes the command with H.
type expiryFormat func(deadline, now int64) (command, millis string)

// remaining expresses an expiration time as a PEXPIRE command with the remaining milliseconds.
func remaining(deadline, now int64) (command, millis string) {
	return "PEXPIRE", strconv.FormatInt(deadline-now, 10)
}

// absolute expresses an expiration time as a PEXPIREAT command with a Unix time in milliseconds.
func absolute(deadline, _ int64) (command, millis string) {
	return "PEXPIREAT", strconv.FormatInt(deadline, 10)
}

// dumpKeys reads all keys of s atomically and returns their command lines, sorted by database and key.
func dumpKeys(s *store.Store, e expiryFormat) []dumpedKey {
	var all []dumpedKey
	eachEntry(s, func(db int, now int64, entry *engine.Entry) {
		key := string(entry.Key())
		all = append(all, dumpedKey{db, key, append(elements(entry, key, now, e), expiryLines(entry, key, now, e)...)})
	})
	slices.SortFunc(all, func(a, b dumpedKey) int {
		if a.db != b.db {
			return a.db - b.db
		}
		return strings.Compare(a.name, b.name)
	})
	return all
}

// eachEntry calls f for every key in s, inside a single transaction.
func eachEntry(s *store.Store, f func(db int, now int64, e *engine.Entry)) {
	eng := bridge.Engine(s)
	tx, _ := eng.BeginKeyless(context.Background(), true) // the context is never done
	defer tx.Commit()
	for db := range eng.Databases() {
		_ = tx.EachEntry(db, func(e *engine.Entry) error {
			f(db, tx.Now(), e)
			return nil
		})
	}
}

// A dumper formats the elements of one key as commands.
type dumper struct {
	key string
	now int64
	expiryFormat
	iterator int // of the last BF.LOADCHUNK
}

// A dumpFormat describes how values of one type are dumped. lines formats one element, and sorted is set for
// unordered types, whose lines must be sorted.
type dumpFormat struct {
	lines  func(t *dumper, parts [][]byte) []string
	sorted bool
}

var dumpFormats = map[engine.Kind]dumpFormat{
	engine.String: {dumpWith("SET"), false},
	engine.List:   {dumpWith("RPUSH"), false},
	engine.Set:    {dumpWith("SADD"), true},
	engine.ZSet:   {(*dumper).member, false},
	engine.Hash:   {(*dumper).field, true},
	engine.Stream: {(*dumper).entries, false},
	engine.JSON:   {(*dumper).document, false},
	engine.Bloom:  {(*dumper).chunk, false},
}

// elements returns the command lines that recreate the value of entry, without the key's TTL.
func elements(entry *engine.Entry, key string, now int64, e expiryFormat) []string {
	how, ok := dumpFormats[entry.Kind()]
	if !ok {
		panic(fmt.Sprintf("redistest: cannot dump a value of unknown type %v", entry.Kind()))
	}
	t := dumper{key: key, now: now, expiryFormat: e}
	var all [][]string
	entry.Each(func(parts ...[]byte) { all = append(all, how.lines(&t, parts)) })
	if entry.Kind() == engine.Stream {
		all = append(all, t.state(entry.Stream()), t.groups(entry.Stream()))
	}
	if how.sorted {
		slices.SortFunc(all, slices.Compare)
	}
	return slices.Concat(all...)
}

// dumpWith returns a formatter that writes each element as "command key element".
func dumpWith(command string) func(*dumper, [][]byte) []string {
	return func(t *dumper, parts [][]byte) []string {
		return []string{formatCommand([]string{command, t.key, string(parts[0])})}
	}
}

func (t *dumper) member(parts [][]byte) []string {
	return []string{formatCommand([]string{"ZADD", t.key, score(parts[1]), string(parts[0])})}
}

func (t *dumper) document(parts [][]byte) []string {
	return []string{formatCommand([]string{"JSON.SET", t.key, "$", string(parts[0])})}
}

// chunk returns the BF.LOADCHUNK line for the header of a Bloom filter, or for a page of it that has any bit set.
func (t *dumper) chunk(parts [][]byte) []string {
	if t.iterator == 0 {
		t.iterator = 1
	} else {
		t.iterator += len(parts[0])
		if bloom.IsZero(parts[0]) {
			return nil
		}
	}
	return []string{formatCommand([]string{"BF.LOADCHUNK", t.key, strconv.Itoa(t.iterator), string(parts[0])})}
}

// field returns the HSET line for a hash field, followed by a line for its expiration time if it has one.
func (t *dumper) field(parts [][]byte) []string {
	lines := []string{formatCommand([]string{"HSET", t.key, string(parts[0]), string(parts[1])})}
	if at := int64(binary.BigEndian.Uint64(parts[2])); at != 0 {
		command, millis := t.expiryFormat(at, t.now)
		lines = append(lines, formatCommand([]string{"H" + command, t.key, millis, "FIELDS", "1", string(parts[0])}))
	}
	return lines
}

// entries returns an XADD line for each stream entry in parts[0], which holds a block of entries in their stored
// encoding.
func (t *dumper) entries(parts [][]byte) (lines []string) {
	stream.EachEntry(parts[0], func(e *stream.Entry) {
		words := []string{"XADD", t.key, e.ID.String()}
		fields, _ := e.Append(nil, nil)
		for _, f := range fields {
			words = append(words, string(f))
		}
		lines = append(lines, formatCommand(words))
	})
	return lines
}

// state returns the commands that restore the stream metadata not implied by its entries: an XSETID if needed,
// preceded by an XADD with MAXLEN 0 that creates the stream if it is empty.
func (t *dumper) state(s *stream.Stream) (lines []string) {
	state := s.State()
	last := stream.ID{}
	s.Backward(last, stream.Max, func(e *stream.Entry) bool {
		last = e.ID
		return false
	})
	if s.Entries() == 0 {
		lines = append(lines, formatCommand([]string{"XADD", t.key, "MAXLEN", "0", state.Last.String(), "a", "b"}))
	}
	if (state != stream.State{Last: last, Added: uint64(s.Entries())}) {
		lines = append(lines, formatCommand([]string{"XSETID", t.key, state.Last.String(), "ENTRIESADDED", strconv.FormatUint(state.Added, 10),
			"MAXDELETEDID", state.MaxDeleted.String()}))
	}
	return lines
}

// groups returns the commands that recreate the stream's consumer groups, consumers and pending entries, without
// delivery times. When the dump is loaded, XCLAIM skips pending entries that were deleted from the stream.
func (t *dumper) groups(s *stream.Stream) (lines []string) {
	for _, g := range s.Groups() {
		lines = append(lines, formatCommand([]string{"XGROUP", "CREATE", t.key, g.Name, g.Last.String(), "ENTRIESREAD", strconv.FormatInt(g.Read, 10)}))
		for _, c := range g.Consumers() {
			lines = append(lines, formatCommand([]string{"XGROUP", "CREATECONSUMER", t.key, g.Name, c.Name}))
		}
		g.Each(stream.ID{}, func(p stream.Pending) bool {
			if !p.Released() {
				lines = append(lines, formatCommand([]string{"XCLAIM", t.key, g.Name, g.OwnerName(p), "0", p.ID.String(), "RETRYCOUNT", strconv.FormatInt(p.Count, 10), "FORCE", "JUSTID"}))
			}
			return true
		})
		for _, p := range g.ReleasedEntries() {
			lines = append(lines, formatCommand([]string{"XNACK", t.key, g.Name, "FAIL", "IDS", "1", p.ID.String(), "RETRYCOUNT", strconv.FormatInt(p.Count, 10), "FORCE"}))
		}
	}
	return append(lines, t.idempotence(s)...)
}

// idempotence returns the commands that recreate the stream's idempotent IDs, apart from those of deleted entries.
func (t *dumper) idempotence(s *stream.Stream) []string {
	d := s.Idempotence()
	if d == nil {
		return nil
	}
	lines := []string{formatCommand([]string{"XCFGSET", t.key, "IDMP-DURATION", strconv.FormatInt(d.Duration, 10), "IDMP-MAXSIZE", strconv.FormatInt(d.Size, 10)})}
	d.Each(func(m *stream.Message) {
		if _, ok := s.Find(m.ID); ok {
			lines = append(lines, formatCommand([]string{"XIDMPRECORD", t.key, m.Producer, m.IID, m.ID.String()}))
		}
	})
	return lines
}

// expiryLines returns the command line that sets the expiration time of entry, or nil if it has no TTL.
func expiryLines(entry *engine.Entry, key string, now int64, e expiryFormat) []string {
	if entry.Deadline() == 0 {
		return nil
	}
	command, millis := e(entry.Deadline(), now)
	return []string{formatCommand([]string{command, key, millis})}
}

// score formats a big-endian float64 as a score argument for ZADD.
func score(bits []byte) string {
	f := math.Float64frombits(binary.BigEndian.Uint64(bits))
	return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'g', -1, 64), "+")) // "inf", as in ZSCORE replies
}

// formatCommand joins words into a line, quoting them so that splitargs.Words can split it again.
func formatCommand(words []string) string {
	quotes := make([]string, len(words))
	for i, w := range words {
		quotes[i] = quoted(w)
	}
	return strings.Join(quotes, " ")
}

// quoted returns w as a redis-cli argument, quoted and escaped if necessary.
func quoted(w string) string {
	plain := w != "" && w[0] != '#'
	var b strings.Builder
	for len(w) > 0 {
		r, n := utf8.DecodeRuneInString(w)
		switch {
		case r == '"' || r == '\\':
			plain = false
			b.WriteString(`\` + w[:n])
		case r == '\'' || r == ' ':
			plain = false
			b.WriteString(w[:n])
		case r == utf8.RuneError && n == 1, !unicode.IsPrint(r):
			plain = false
			escape(&b, w[:n])
		default:
			b.WriteString(w[:n])
		}
		w = w[n:]
	}
	if plain {
		return b.String()
	}
	return `"` + b.String() + `"`
}

// escape writes the unprintable bytes in s to b as escape sequences.
func escape(b *strings.Builder, s string) {
	switch s {
	case "\n":
		b.WriteString(`\n`)
	case "\r":
		b.WriteString(`\r`)
	case "\t":
		b.WriteString(`\t`)
	default:
		for i := range len(s) {
			fmt.Fprintf(b, `\x%02x`, s[i])
		}
	}
}
