package commands

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

var (
	differLines = flag.Int("differ.lines", testenv.Long(30000, 15000), "command lines that TestDiffer sends to both servers")
	differSeed  = flag.Uint64("differ.seed", 0, "seed of TestDiffer, in place of RESIDE_SEED")
)

// TestDiffer sends the same random commands to Reside and to a real redis-server. It compares every reply and,
// after each round, all stored data. Pass the printed seed to -differ.seed to reproduce a run.
func TestDiffer(t *testing.T) {
	testenv.SkipShort(t, "is slow")
	seed := testenv.SeedOr(t, *differSeed)
	redis, s := oracle.StartRedis(t), newSubject(t)
	d := &differ{t: t, rows: differDefs(), lines: commandGen{Rand: rand.New(rand.NewPCG(seed, 0))}}
	for sent := 0; sent < *differLines && d.failed < 10; sent += d.sent {
		proto := 2 + d.lines.IntN(2)
		d.round(dial(t, redis, proto), dial(t, s.addr, proto))
		s.checkReplay(t)
	}
}

func dial(t testing.TB, addr string, proto int) *oracle.Client {
	c, err := oracle.Dial(addr, proto)
	require.NoError(t, err)
	return c
}

// differDefs returns the weighted definitions of the commands that can be compared with the oracle.
func differDefs() []*command.Named {
	return weightedDefs(func(m *command.Info) bool {
		return notCompared[m.Name] == "" && m.Since < "7.4"
	})
}

// builders lists the commands that grow values. They run often so that the other commands have data to work on.
var builders = strings.Fields("lpush rpush sadd zadd hset geoadd xadd xgroup|create xreadgroup json.set bf.madd")

// weightedDefs returns the command definitions that satisfy want, each repeated by its weight. Builders are
// frequent; generic and whole-store commands, which may delete data, are rare.
func weightedDefs(want func(*command.Info) bool) (rows []*command.Named) {
	for _, n := range command.NewTable(command.Defs()).All() {
		m, times := n.Meta(), 4
		switch {
		case !want(m):
			continue
		case slices.Contains(builders, m.Name):
			times = 60
		case m.Flags.Has(command.WholeStore) || m.Group == "generic":
			times = 1
		}
		rows = append(rows, slices.Repeat([]*command.Named{n}, times)...)
	}
	return rows
}

// differ sends each command to Redis and then to Reside, and compares the replies.
type differ struct {
	t      *testing.T
	rows   []*command.Named
	lines  commandGen
	conns  [2]*oracle.Client
	log    []string // commands of this round
	sent   int      // number of commands sent in this round
	failed int
	bad    bool // the round has failed
	over   bool // the round cannot continue
	sorts  bool // SORT may have turned a sorted set of the real server into a skiplist
}

const roundLines = 300

// round flushes both servers and compares about roundLines random commands, then the stored data.
func (d *differ) round(redis, subject *oracle.Client) {
	defer redis.Close()
	defer subject.Close()
	d.conns, d.log, d.sent, d.bad, d.over, d.sorts = [2]*oracle.Client{redis, subject}, nil, 0, false, false, false
	d.same("FLUSHALL")
	size := fmt.Sprint(pick(&d.lines, []int{2, 5, 128}))
	d.same("CONFIG", "SET", "hash-max-listpack-entries", size, "zset-max-listpack-entries", size, "set-max-intset-entries", size, "stream-node-max-entries", size)
	for !d.bad && !d.over && d.sent < roundLines {
		if d.lines.chance(4) {
			d.transaction()
		} else {
			d.step()
		}
	}
	for db := 0; db < 2 && !d.bad && !d.over; db++ {
		d.same("SELECT", fmt.Sprint(db))
		d.state()
	}
	if d.bad {
		d.failed++
	}
}

// step compares one random command outside a transaction. It then deletes keys that may legitimately differ: the
// set after SPOP, and stored distances, whose last digits may vary.
func (d *differ) step() {
	n := pick(&d.lines, d.rows)
	line := d.lines.make(n)
	for n.Meta().Flags.Has(command.Blocking) && (n.Meta().Group != "stream" || hasArg(line, "BLOCK")) {
		n = pick(&d.lines, d.rows)
		line = d.lines.make(n)
	}
	if n.Meta().Name == "zremrangebylex" {
		d.same(d.lines.equalScores()...)
	}
	if skipReason(line) != "" || d.dependsOnSkiplist(line) {
		return
	}
	for _, join := range createConsumers(line) {
		d.same(join...)
	}
	if d.lines.chance(10) && len(line) > 1 && !findsOtherKeys(line) { // 7.2 accepts a command without arguments
		d.same(append([]string{"COMMAND", "GETKEYSANDFLAGS"}, line...)...)
	}
	d.same(line...)
	if n.Meta().Name == "spop" && len(line) > 1 {
		d.same("DEL", line[1])
	}
	if key := storeDistKey(line); key != "" {
		d.same("DEL", key)
	}
}

// createConsumers returns the XGROUP CREATECONSUMER commands to send before line. They are needed because Redis 7.0
// does not create a consumer whose read or claim returns nothing.
func createConsumers(line []string) (lines [][]string) {
	name := strings.ToLower(line[0])
	at := slices.IndexFunc(line, func(w string) bool { return strings.EqualFold(w, "STREAMS") })
	switch {
	case (name == "xclaim" || name == "xautoclaim") && len(line) > 3:
		return [][]string{{"XGROUP", "CREATECONSUMER", line[1], line[2], line[3]}}
	case name != "xreadgroup" || at < 0:
		return nil
	}
	for i, w := range line[:at] {
		for _, key := range line[at+1:] {
			if strings.EqualFold(w, "GROUP") && i+2 < len(line) && len(lines) < 8 {
				lines = append(lines, []string{"XGROUP", "CREATECONSUMER", key, line[i+1], line[i+2]})
			}
		}
	}
	return lines
}

// findsOtherKeys reports whether Reside, which takes the keys from the parsed arguments, may report other keys or flags
// for line than Redis 7.0, which searches for keywords. Redis 8.12 has fixed that for valid commands.
func findsOtherKeys(line []string) bool {
	name := strings.ToLower(line[0])
	hasKeywords := name == "sort" || name == "bitfield" || strings.HasPrefix(name, "georadius") || strings.HasPrefix(name, "xread")
	return hasKeywords || (name == "pfmerge" && len(line) == 2)
}

// dependsOnSkiplist reports whether Redis's reply to line depends on the random shape of a skiplist.
func (d *differ) dependsOnSkiplist(line []string) bool {
	key := mixedScoreLexKey(line)
	if key == "" {
		return false
	}
	v, err := d.conns[0].Do("OBJECT", "ENCODING", key)
	require.NoError(d.t, err)
	return v.Text == "skiplist"
}

// transaction compares random commands inside MULTI and EXEC, where blocking commands do not wait.
func (d *differ) transaction() {
	if d.lines.chance(20) {
		d.same("WATCH", d.lines.keyOf(d.rows))
	}
	if d.lines.chance(30) {
		d.step()
	}
	d.same("MULTI")
	var queue [][]string
	for range 1 + d.lines.IntN(5) {
		n := pick(&d.lines, d.rows)
		if n.Meta().Name == "spop" {
			continue
		}
		line := d.lines.make(n)
		if skipReason(line) != "" || mixedScoreLexKey(line) != "" || storeDistKey(line) != "" {
			continue
		}
		for _, line := range append(createConsumers(line), line) {
			if a, _ := d.send(line); a.Kind != '-' {
				queue = append(queue, line)
			}
		}
	}
	if d.lines.chance(10) {
		d.same("DISCARD")
		return
	}
	d.log = append(d.log, "EXEC")
	a, b := d.replies([]string{"EXEC"})
	if a.Kind != '*' || b.Kind != '*' || len(a.Elems) != len(queue) || len(b.Elems) != len(queue) {
		d.compare([]string{"EXEC"}, a, b)
		return
	}
	for i, line := range queue {
		d.compare(line, a.Elems[i], b.Elems[i])
	}
}

// same sends a command to both servers and compares the replies.
func (d *differ) same(line ...string) { d.send(line) }

func (d *differ) send(line []string) (redis, subject oracle.Value) {
	d.log = append(d.log, quoted(line))
	d.sent++
	redis, subject = d.replies(line)
	if isDump(line) && redis.Kind == '$' && subject.Kind == '$' {
		d.exchange(line[1], redis.Text, subject.Text)
		return redis, subject
	}
	d.compare(line, redis, subject)
	return redis, subject
}

// isDump reports whether line is a DUMP, whose reply depends on the value's encoding.
func isDump(line []string) bool { return strings.EqualFold(line[0], "dump") }

// exchange makes each server restore key from the other's DUMP payload.
func (d *differ) exchange(key, redis, subject string) {
	d.log = append(d.log, quoted([]string{"RESTORE", key, "0", redis, "REPLACE"}))
	const newStream = "\x15" // the stream type of Redis 7.2, which 7.0 cannot load
	for i, payload := range []string{subject, redis} {
		if i == 0 && strings.HasPrefix(payload, newStream) {
			payload = redis // use Redis's own payload, so that its key is replaced too
		}
		v, err := d.conns[i].Do("RESTORE", key, "0", payload, "REPLACE")
		require.NoError(d.t, err)
		require.Equal(d.t, "OK", v.Text, "side %d: %q", i, payload)
	}
}

func (d *differ) replies(line []string) (redis, subject oracle.Value) {
	redis, err := d.conns[0].Do(line...)
	require.NoError(d.t, err, "redis-server: %s", quoted(line))
	subject, err = d.conns[1].Do(line...)
	require.NoError(d.t, err, "Reside: %s", quoted(line))
	return redis, subject
}

// compare fails the test if the replies differ for no known reason. The failure includes earlier commands on the
// same keys.
func (d *differ) compare(line []string, redis, subject oracle.Value) {
	d.sorts = d.sorts || strings.HasPrefix(strings.ToLower(line[0]), "sort")
	if strings.HasSuffix(redis.Text, "can't be converted into double") && subject.Kind != '-' {
		d.over = true // Redis reports a stale error from an earlier number conversion
	}
	if strings.HasSuffix(subject.Text, "current max_deleted_entry_id") {
		d.over = true // 7.0 does not check this
	}
	if strings.EqualFold(line[0], "xinfo") && slices.ContainsFunc(d.log, setsGreatestCount) && !equivalentReplies(line, redis, subject) {
		d.over = true // Reside's group counters saturate at 2^63-1; Redis's wrap around
	}
	if d.bad || d.over || isDump(line) && redis.Kind == subject.Kind || equivalentReplies(line, redis, subject) || d.sorts && differsBySkiplist(line, redis, subject) {
		return
	}
	d.bad = true
	d.t.Errorf("%s\n redis %s\nreside %s\n%s\n%s", quoted(line), redis, subject, strings.Join(d.related(line), "\n"), d.values(line))
}

// setsGreatestCount reports whether the logged command sets ENTRIESADDED or ENTRIESREAD to 2^63-1.
func setsGreatestCount(logged string) bool {
	logged = strings.ToLower(logged)
	return strings.Contains(logged, `"entriesadded" "9223372036854775807"`) || strings.Contains(logged, `"entriesread" "9223372036854775807"`)
}

// differsBySkiplist reports whether the replies may differ because only Redis has converted a sorted set to a
// skiplist. That affects OBJECT ENCODING and the order and format of ZSCAN results.
func differsBySkiplist(line []string, redis, subject oracle.Value) bool {
	return redis.Text == "skiplist" && subject.Text == "listpack" ||
		strings.EqualFold(line[0], "zscan") && redis.Kind == '*' && subject.Kind == '*'
}

// values formats the values that Redis holds for the keys in line.
func (d *differ) values(line []string) string {
	var text strings.Builder
	for _, k := range line[1:] {
		typ, err := d.conns[0].Do("TYPE", k)
		require.NoError(d.t, err)
		if typ.Kind == '+' && typ.Text != "none" {
			v, err := d.conns[0].Do(readCommand(typ.Text, k)...)
			require.NoError(d.t, err)
			fmt.Fprintf(&text, "%s: %s %s\n", k, typ.Text, v)
		}
	}
	return text.String()
}

// related returns the last 40 logged commands that contain an argument of line longer than three bytes.
func (d *differ) related(line []string) []string {
	var lines []string
	for i := len(d.log) - 1; i >= 0 && len(lines) < 40; i-- {
		for _, w := range line[1:] {
			if len(w) > 3 && strings.Contains(d.log[i], w) {
				lines = append(lines, d.log[i])
				break
			}
		}
	}
	slices.Reverse(lines)
	return lines
}

// state compares all keys of the selected database.
func (d *differ) state() {
	keys, _ := d.send([]string{"KEYS", "*"})
	d.same("DBSIZE")
	for _, k := range keys.Elems {
		typ, _ := d.send([]string{"TYPE", k.Text})
		d.same(readCommand(typ.Text, k.Text)...)
		d.same("PTTL", k.Text)
		enc, enc2 := d.send([]string{"OBJECT", "ENCODING", k.Text})
		if typ.Text == "hash" && !d.bad {
			require.Equal(d.t, enc, enc2, k.Text)
		}
	}
}

// readCommand returns the command that reads the entire value of key, whose type is kind.
func readCommand(kind, key string) []string {
	switch kind {
	case "string":
		return []string{"GET", key}
	case "list":
		return []string{"LRANGE", key, "0", "-1"}
	case "set":
		return []string{"SMEMBERS", key}
	case "zset":
		return []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}
	}
	if kind == "stream" {
		return []string{"XINFO", "STREAM", key, "FULL", "COUNT", "0"}
	}
	return []string{"HGETALL", key}
}

func (l *commandGen) keyOf(rows []*command.Named) string {
	l.row = pick(l, rows)
	return l.key()
}

func quoted(line []string) string {
	words := make([]string, len(line))
	for i, w := range line {
		words[i] = fmt.Sprintf("%q", w)
	}
	return strings.Join(words, " ")
}
