package redistest

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Dump is everything that the store holds as text that always comes out the same, for
// golden files and for people. It is a script of the commands that would make it,
// which Load reads:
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
// The command tells the type. Databases and keys are in order; so are the elements of
// a list or a sorted set, in their own, and the lines of a set or a hash. Each has
// a line of its own. A time to live is what is left of it, in milliseconds, on the store's
// clock: a golden file with one needs a clock that stands still, or a bubble of
// testing/synctest. What is no plain word is quoted; bytes that are no text are
// \xHH. It takes O(n) for n elements, and the whole store waits meanwhile.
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

// dumpedKey is a key as lines of commands.
type dumpedKey struct {
	db    int
	name  string
	lines []string
}

// expiryFormat says how a deadline is told: the command without its HP or P, and its
// number.
type expiryFormat func(deadline, now int64) (command, millis string)

// remaining tells how long something still lives.
func remaining(deadline, now int64) (command, millis string) {
	return "PEXPIRE", strconv.FormatInt(deadline-now, 10)
}

// absolute tells when something ends.
func absolute(deadline, _ int64) (command, millis string) {
	return "PEXPIREAT", strconv.FormatInt(deadline, 10)
}

// dumpKeys reads all keys at one time, in order.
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

// eachEntry goes through all keys at one time.
func eachEntry(s *store.Store, f func(db int, now int64, e *engine.Entry)) {
	eng := bridge.Engine(s)
	tx := eng.Begin(nil, true, false)
	defer tx.Commit()
	for db := range eng.Databases() {
		_ = tx.EachEntry(db, func(e *engine.Entry) error {
			f(db, tx.Now(), e)
			return nil
		})
	}
}

// dumper tells the elements of a key.
type dumper struct {
	key string
	now int64
	expiryFormat
}

// dumpFormat is how values of a kind are told: the lines of an element, which are sorted where
// elements have no order.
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
}

// elements are the lines of a value.
func elements(entry *engine.Entry, key string, now int64, e expiryFormat) []string {
	how, ok := dumpFormats[entry.Kind()]
	if !ok {
		panic(fmt.Sprintf("redistest: a value of kind %v", entry.Kind()))
	}
	t, all := dumper{key, now, e}, [][]string(nil)
	entry.Each(func(parts ...[]byte) { all = append(all, how.lines(&t, parts)) })
	if entry.Kind() == engine.Stream {
		all = append(all, t.state(entry.Stream()), t.groups(entry.Stream()))
	}
	if how.sorted {
		slices.SortFunc(all, slices.Compare)
	}
	return slices.Concat(all...)
}

// dumpWith tells an element by a command that takes it as it is.
func dumpWith(command string) func(*dumper, [][]byte) []string {
	return func(t *dumper, parts [][]byte) []string {
		return []string{formatCommand([]string{command, t.key, string(parts[0])})}
	}
}

func (t *dumper) member(parts [][]byte) []string {
	return []string{formatCommand([]string{"ZADD", t.key, score(parts[1]), string(parts[0])})}
}

// field tells one, and when it ends.
func (t *dumper) field(parts [][]byte) []string {
	lines := []string{formatCommand([]string{"HSET", t.key, string(parts[0]), string(parts[1])})}
	if at := int64(binary.BigEndian.Uint64(parts[2])); at != 0 {
		command, millis := t.expiryFormat(at, t.now)
		lines = append(lines, formatCommand([]string{"H" + command, t.key, millis, "FIELDS", "1", string(parts[0])}))
	}
	return lines
}

// entries tells those of a piece of a stream.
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

// state tells what a stream remembers, if its entries do not say it. One without an entry had one.
func (t *dumper) state(s *stream.Stream) (lines []string) {
	state, last := s.State(), stream.ID{}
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

// groups tells those of a stream, with their consumers and what is pending, but not when it was delivered.
// Load leaves out what is pending of entries that are gone, as XCLAIM does.
func (t *dumper) groups(s *stream.Stream) (lines []string) {
	for _, g := range s.Groups() {
		lines = append(lines, formatCommand([]string{"XGROUP", "CREATE", t.key, g.Name, g.Last.String(), "ENTRIESREAD", strconv.FormatInt(g.Read, 10)}))
		for _, c := range g.Consumers() {
			lines = append(lines, formatCommand([]string{"XGROUP", "CREATECONSUMER", t.key, g.Name, c.Name}))
		}
		g.Each(stream.ID{}, func(p stream.Pending) bool {
			lines = append(lines, formatCommand([]string{"XCLAIM", t.key, g.Name, g.Owner(p).Name, "0", p.ID.String(), "RETRYCOUNT", strconv.FormatInt(p.Count, 10), "FORCE", "JUSTID"}))
			return true
		})
	}
	return lines
}

// expiryLines is the line about when a key ends.
func expiryLines(entry *engine.Entry, key string, now int64, e expiryFormat) []string {
	if entry.Deadline() == 0 {
		return nil
	}
	command, millis := e(entry.Deadline(), now)
	return []string{formatCommand([]string{command, key, millis})}
}

// score is a score as ZADD reads it.
func score(bits []byte) string {
	f := math.Float64frombits(binary.BigEndian.Uint64(bits))
	return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'g', -1, 64), "+")) // inf, as ZSCORE has it
}

// formatCommand joins words so that splitargs.Words takes them apart again.
func formatCommand(words []string) string {
	quotes := make([]string, len(words))
	for i, w := range words {
		quotes[i] = quoted(w)
	}
	return strings.Join(quotes, " ")
}

// quoted is a word as redis-cli reads it.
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
		case r == utf8.RuneError && n == 1 || !unicode.IsPrint(r):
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

// escape writes bytes that are no text.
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
