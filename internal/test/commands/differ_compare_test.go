package commands

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

// notCompared maps the commands that are excluded from the random comparison with Redis to the reason.
var notCompared = map[string]string{
	"memory":          "memory usage differs between implementations",
	"memory|usage":    "memory usage differs between implementations",
	"dbsize":          "expired keys are counted until they are accessed, and comparing the state accesses them",
	"object|idletime": "the servers' access clocks are independent",
	"pfselftest":      "takes seconds on a real server",
	"object|refcount": "Redis shares small integers",
}

// unordered lists the commands whose reply order is unspecified.
var unordered = strings.Fields("smembers sinter sunion sdiff hgetall hkeys hvals keys")

// random lists the commands that pick at random. Only the type and length of their replies are compared.
var random = strings.Fields("spop srandmember hrandfield zrandmember randomkey")

// clocked lists the commands that return a TTL or an expiration time.
var clocked = strings.Fields("ttl pttl expiretime pexpiretime")

// equivalentReplies reports whether the oracle's and Reside's replies to the command line are equivalent.
func equivalentReplies(line []string, oracle, subject oracle.Value) bool {
	if oracle.String() == subject.String() || deviates(line, oracle, subject) {
		return true
	}
	name := strings.ToLower(line[0])
	switch {
	case slices.Contains(unordered, name):
		oracle, subject = sortedReply(name, oracle), sortedReply(name, subject)
	case strings.HasSuffix(name, "scan") && len(oracle.Elems) == 2 && len(subject.Elems) == 2:
		return equivalentPages(name, oracle, subject)
	case slices.Contains(random, name), unsorted(line):
		return oracle.Kind != '-' && oracle.Kind == subject.Kind && len(oracle.Elems) == len(subject.Elems)
	case name == "xinfo" && hasArg(line, "GROUPS"): // unlike XINFO STREAM, it does not show whether entries were removed
		return equalReply(withoutLag(oracle), withoutLag(subject))
	case name == "xinfo" || name == "xpending":
		return equalReply(withoutTimes(oracle), withoutTimes(subject))
	case slices.Contains(clocked, name) && oracle.Kind == ':' && subject.Kind == ':':
		return near(oracle.Text, subject.Text)
	}
	return equalReply(oracle, subject)
}

// unsorted reports whether line is a SORT whose result order may differ between servers.
func unsorted(line []string) bool {
	by := slices.IndexFunc(line, func(w string) bool { return strings.EqualFold(w, "BY") })
	return strings.HasPrefix(strings.ToLower(line[0]), "sort") && 0 < by && by < len(line)-1 && (!strings.Contains(line[by+1], "*") || hasArg(line, "ALPHA"))
}

// hasArg reports whether line contains word, ignoring case.
func hasArg(line []string, word string) bool {
	return slices.ContainsFunc(line, func(w string) bool { return strings.EqualFold(w, word) })
}

// equivalentPages compares two scan replies. It reports true unless both scans finished in one call and their
// elements differ.
func equivalentPages(name string, oracle, subject oracle.Value) bool {
	if oracle.Elems[0].Text != "0" || subject.Elems[0].Text != "0" {
		return true
	}
	if name == "scan" || name == "sscan" {
		return equalReply(oracle.Elems[1].Sorted(), subject.Elems[1].Sorted())
	}
	return equalReply(inPairs(oracle.Elems[1]).Sorted(), inPairs(subject.Elems[1]).Sorted())
}

func sortedReply(name string, v oracle.Value) oracle.Value {
	if name == "hgetall" && v.Kind == '*' {
		v = inPairs(v)
	}
	return v.Sorted()
}

// inPairs reinterprets an array of alternating keys and values as a map.
func inPairs(v oracle.Value) oracle.Value {
	if len(v.Elems)%2 == 0 {
		v.Kind = '%'
	}
	return v
}

// timeFields lists the time fields of XINFO replies. Some were added in Redis 7.2.
var timeFields = strings.Fields("seen-time active-time idle inactive")

// withoutTimes returns an XINFO or XPENDING reply with its time fields removed.
func withoutTimes(v oracle.Value) oracle.Value {
	kids := v.Elems
	if len(kids) > 11 && kids[10].Text == "entries-added" && kids[11].Text != kids[1].Text {
		kids = withoutLag(v).Elems
	}
	v.Elems = nil
	if len(kids) >= 3 && kids[0].Kind == '$' && kids[len(kids)-2].Kind == ':' && kids[len(kids)-1].Kind == ':' {
		v.Elems = append(slices.Clone(kids[:len(kids)-2]), kids[len(kids)-1]) // a pending entry: drop the time, keep the delivery count
		return v
	}
	for i := 0; i < len(kids); i++ {
		if slices.Contains(timeFields, kids[i].Text) {
			i++
			continue
		}
		v.Elems = append(v.Elems, withoutTimes(kids[i]))
	}
	return v
}

// withoutLag returns an XINFO reply without the lag and the entries-read counter of its groups. Redis
// miscounted these after a removal of entries until version 8.0; see stream_8.0.script.
func withoutLag(v oracle.Value) oracle.Value {
	kids := v.Elems
	v.Elems = nil
	for i := 0; i < len(kids); i++ {
		if kids[i].Text == "entries-read" || kids[i].Text == "lag" {
			i++
			continue
		}
		v.Elems = append(v.Elems, withoutLag(kids[i]))
	}
	return v
}

// near reports whether two times are positive and differ by less than 5000.
func near(a, b string) bool {
	x, _ := strconv.ParseInt(a, 10, 64)
	y, _ := strconv.ParseInt(b, 10, 64)
	return x > 0 && y > 0 && math.Abs(float64(x-y)) < 5000
}

// equalReply reports whether two replies are equal, allowing for double formatting: Redis 7.2 writes the shortest
// representation, and 7.0 writes 17 digits.
func equalReply(a, b oracle.Value) bool {
	if a.Kind != b.Kind || len(a.Elems) != len(b.Elems) {
		return false
	}
	for i := range a.Elems {
		if !equalReply(a.Elems[i], b.Elems[i]) {
			return false
		}
	}
	return a.Text == b.Text || (a.Kind == '$' || a.Kind == ',') && sameDouble(a.Text, b.Text)
}

func sameDouble(oracle, subject string) bool {
	if oracle == "-0" && subject == "0" {
		return true // SORT converted the sorted set to a skiplist, which preserves the sign
	}
	x, err := strconv.ParseFloat(oracle, 64)
	return err == nil && oracle == strconv.FormatFloat(x, 'g', 17, 64) && subject == string(wire.AppendDouble(nil, x))
}

// deviates reports whether the replies show a known difference between Redis 7.2, which Reside follows, and the
// oracle, 7.0.15.
func deviates(line []string, oracle, subject oracle.Value) bool {
	if oracle.Text == "ERR timeout is negative" && subject.Text == "ERR timeout is out of range" {
		return true // 7.0 lets it overflow
	}
	if hasArg(line[:min(2, len(line))], "GETKEYSANDFLAGS") && oracle.Kind == '*' && len(oracle.Elems[0].Elems[1].Elems) == 0 {
		return true // with numkeys "1.5", 7.0 finds one key but no flags for it
	}
	if strings.HasPrefix(oracle.Text, "ERR Unbalanced XREAD") && strings.HasPrefix(subject.Text, "ERR Unbalanced 'x") {
		return true // 7.2 names the command
	}
	if name := strings.ToLower(line[0]); (name == "xinfo" || name == "xgroup" || name == "pubsub") && oracle.Kind == '-' && strings.EqualFold(oracle.Text, subject.Text) {
		return true // 7.0 echoes the subcommand in the client's case
	}
	if name := strings.ToLower(line[0]); (name == "bitcount" || name == "bitpos") && isArgumentError(subject) {
		// 8.12 checks the arguments before it looks at the key, or finds the range empty.
		return strings.HasPrefix(oracle.Text, "WRONGTYPE") || oracle.Text == "0" || oracle.Text == "-1" || isArgumentError(oracle)
	}
	if strings.ToLower(line[0]) != "object" || subject.Text != "listpack" {
		return false
	}
	list := oracle.Text == "quicklist"        // 7.2 packs short lists
	return list || oracle.Text == "hashtable" // and small sets
}

func isArgumentError(v oracle.Value) bool {
	return v.Text == "ERR syntax error" || v.Text == "ERR value is not an integer or out of range"
}

// skipReason returns the reason why two servers may legitimately handle line differently, or "" if they must agree.
func skipReason(line []string) string {
	name := strings.ToLower(line[0])
	switch at := slices.Index([]string{"scan", "hscan", "sscan", "zscan"}, name); {
	case setsShortTTL(line):
		return "a TTL that expires during the test"
	case hasArg(line, "STORE") && unsorted(line):
		return "the order of elements with equal sort weights is unspecified"
	case name == "lpos" && slices.Contains(line, "-9223372036854775808"):
		return "7.0 takes a rank that cannot be negated"
	case name == "lrem" && len(line) > 2 && line[2] == "-9223372036854775808":
		return "7.0 takes a count that cannot be negated"
	case (name == "zrank" || name == "zrevrank") && len(line) > 3:
		return "7.2 has WITHSCORE"
	case strings.HasPrefix(name, "bitfield") && slices.ContainsFunc(line, overflows):
		return "an offset that overflows when multiplied by the width"
	case name == "xadd" && slices.Contains(line, "*"):
		return "an ID that may depend on the current time"
	case (name == "xadd" || name == "xtrim" || strings.HasPrefix(name, "xread")) && slices.ContainsFunc(line, isNewerStreamOption):
		return "a stream option of Redis 8"
	case name == "xautoclaim" && hasArg(line, "4294967296"):
		return "Redis allocates memory for that many IDs"
	case name == "hscan" && hasArg(line, "NOVALUES"):
		return "an option of 7.4"
	case name == "set" && (hasArg(line, "IFNE") || hasArg(line, "IFDEQ") || hasArg(line, "IFDNE")),
		name == "bitop" && (hasArg(line, "DIFF") || hasArg(line, "DIFF1") || hasArg(line, "ANDOR") || hasArg(line, "ONE")),
		strings.HasPrefix(name, "z") && hasArg(line, "AGGREGATE") && hasArg(line, "COUNT"):
		return "an option of Redis 8"
	case name == "set" && hasArg(line, "IFEQ"), name == "zscan" && hasArg(line, "NOSCORES"):
		return "an option of Valkey"
	case hasArg(line, "BLOCK") && slices.ContainsFunc(line, exceedsMaxTimeout):
		return "7.0 takes a timeout that overflows"
	case strings.HasPrefix(name, "xread") && slices.Contains(line, "+"):
		return "an ID of 7.4"
	case at == 0 && len(line) > 1 && opaque(line[1]), at > 0 && len(line) > 2 && opaque(line[2]):
		return "a cursor means something only to the server that gave it"
	}
	return ""
}

func isNewerStreamOption(w string) bool {
	return slices.Contains([]string{"KEEPREF", "DELREF", "ACKED", "IDMP", "IDMPAUTO", "CLAIM"}, strings.ToUpper(w))
}

func exceedsMaxTimeout(w string) bool {
	n, err := strconv.ParseInt(w, 10, 64)
	return err == nil && n > arg.MaxTimeout
}

// overflows reports whether w is a BITFIELD "#" offset that may overflow when multiplied by the field width.
func overflows(w string) bool {
	n, err := strconv.ParseInt(strings.TrimPrefix(w, "#"), 10, 64)
	return strings.HasPrefix(w, "#") && err == nil && (n > math.MaxInt64/64 || n < math.MinInt64/64)
}

// mixedScoreLexKey returns the key of a lexicographic range command on a sorted set whose scores may differ, or ""
// for other commands. On a skiplist, the result of such a command depends on the random node levels.
func mixedScoreLexKey(line []string) (key string) {
	name := strings.ToLower(line[0])
	if !strings.Contains(name, "lex") && !hasArg(line, "BYLEX") {
		return ""
	}
	at := 1
	if name == "zrangestore" {
		at = 2
	}
	if len(line) <= at || line[at] == equalKey {
		return ""
	}
	return line[at]
}

// storeDistKey returns the key in which line stores distances (STOREDIST), or "" if there is none.
func storeDistKey(line []string) (key string) {
	for i, w := range line {
		switch {
		case !strings.EqualFold(w, "STOREDIST"):
		case strings.EqualFold(line[0], "geosearchstore"):
			return line[1]
		case i+1 < len(line):
			key = line[i+1]
		}
	}
	return key
}

// opaque reports whether cursor is a nonzero scan cursor, which is meaningful only to the server that returned it.
func opaque(cursor string) bool {
	_, err := strconv.ParseUint(strings.TrimLeft(cursor, "+-"), 10, 64)
	return err == nil && strings.Trim(cursor, "+-0") != ""
}

// setsShortTTL reports whether line may give a key or field a TTL that could end during the test.
func setsShortTTL(line []string) bool {
	if slices.Contains(timed, strings.ToLower(line[0])) && len(line) > 2 && isShortTTL(line[2]) {
		return true
	}
	for i, w := range line[1:] {
		if (strings.EqualFold(w, "EX") || strings.EqualFold(w, "PX")) && i+2 < len(line) && isShortTTL(line[i+2]) {
			return true
		}
	}
	return false
}

// timed lists the commands whose second argument is a TTL.
var timed = strings.Fields("expire pexpire setex psetex hexpire hpexpire")

// isShortTTL reports whether w, read as a TTL, could end during the test.
func isShortTTL(w string) bool {
	n, err := strconv.Atoi(w)
	return err == nil && 0 < n && n < 100000
}
