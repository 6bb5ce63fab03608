package command_test

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

// notCompared are commands that random lines leave out, with the reason.
var notCompared = map[string]string{
	"memory":          "what a value weighs is each server's own",
	"memory|usage":    "what a value weighs is each server's own",
	"dbsize":          "a key whose time has come is counted until somebody looks; state looks first",
	"object|idletime": "the clocks of access tick for themselves",
	"pfselftest":      "it takes a real server seconds",
	"object|refcount": "Redis shares small integers",
}

// unordered are commands whose elements come in no order.
var unordered = strings.Fields("smembers sinter sunion sdiff hgetall hkeys hvals keys")

// random are commands that pick at random: only kind and number are compared.
var random = strings.Fields("spop srandmember hrandfield zrandmember randomkey")

// clocked are commands that tell a time.
var clocked = strings.Fields("ttl pttl expiretime pexpiretime")

// equivalentReplies reports whether two replies to a line, the oracle's first, say the same.
func equivalentReplies(line []string, oracle, subject oracle.Value) bool {
	if oracle.String() == subject.String() || deviates(line, oracle, subject) {
		return true
	}
	name := strings.ToLower(line[0])
	switch {
	case slices.Contains(unordered, name):
		oracle, subject = sortedReply(name, oracle), sortedReply(name, subject)
	case strings.HasSuffix(name, "scan") && len(oracle.Kids) == 2 && len(subject.Kids) == 2:
		return equivalentPages(name, oracle, subject)
	case slices.Contains(random, name), unsorted(line):
		return oracle.Kind != '-' && oracle.Kind == subject.Kind && len(oracle.Kids) == len(subject.Kids)
	case name == "xinfo" || name == "xpending":
		return equalReply(withoutTimes(oracle), withoutTimes(subject))
	case slices.Contains(clocked, name) && oracle.Kind == ':' && subject.Kind == ':':
		return near(oracle.Text, subject.Text)
	}
	return equalReply(oracle, subject)
}

// unsorted reports whether the line asks SORT for no order: that of a set is each
// server's own.
func unsorted(line []string) bool {
	by := slices.IndexFunc(line, func(w string) bool { return strings.EqualFold(w, "BY") })
	return strings.HasPrefix(strings.ToLower(line[0]), "sort") && 0 < by && by < len(line)-1 && (!strings.Contains(line[by+1], "*") || hasArg(line, "ALPHA"))
}

// hasArg reports whether the line has a word, in any case.
func hasArg(line []string, word string) bool {
	return slices.ContainsFunc(line, func(w string) bool { return strings.EqualFold(w, word) })
}

// equivalentPages compares what a scan returns when both servers need one step only.
func equivalentPages(name string, oracle, subject oracle.Value) bool {
	if oracle.Kids[0].Text != "0" || subject.Kids[0].Text != "0" {
		return true
	}
	if name == "scan" || name == "sscan" {
		return equalReply(oracle.Kids[1].Sorted(), subject.Kids[1].Sorted())
	}
	return equalReply(inPairs(oracle.Kids[1]).Sorted(), inPairs(subject.Kids[1]).Sorted())
}

func sortedReply(name string, v oracle.Value) oracle.Value {
	if name == "hgetall" && v.Kind == '*' {
		v = inPairs(v)
	}
	return v.Sorted()
}

// inPairs takes the elements of an array as keys and values of a map.
func inPairs(v oracle.Value) oracle.Value {
	if len(v.Kids)%2 == 0 {
		v.Kind = '%'
	}
	return v
}

// timeFields are times in what is told of groups, some of which came with 7.2.
var timeFields = strings.Fields("seen-time active-time idle inactive")

// withoutTimes is a reply that tells of groups without its times.
func withoutTimes(v oracle.Value) oracle.Value {
	kids := v.Kids
	v.Kids = nil
	if len(kids) >= 3 && kids[0].Kind == '$' && kids[len(kids)-2].Kind == ':' && kids[len(kids)-1].Kind == ':' {
		v.Kids = append(slices.Clone(kids[:len(kids)-2]), kids[len(kids)-1]) // a pending entry: when, and how often it was given
		return v
	}
	for i := 0; i < len(kids); i++ {
		if slices.Contains(timeFields, kids[i].Text) {
			i++
			continue
		}
		v.Kids = append(v.Kids, withoutTimes(kids[i]))
	}
	return v
}

// near reports whether two times are a moment apart.
func near(a, b string) bool {
	x, _ := strconv.ParseInt(a, 10, 64)
	y, _ := strconv.ParseInt(b, 10, 64)
	return x > 0 && y > 0 && math.Abs(float64(x-y)) < 5000
}

// equalReply compares replies; Redis 7.2 writes doubles with as few digits as
// they need, 7.0 with 17.
func equalReply(a, b oracle.Value) bool {
	if a.Kind != b.Kind || len(a.Kids) != len(b.Kids) {
		return false
	}
	for i := range a.Kids {
		if !equalReply(a.Kids[i], b.Kids[i]) {
			return false
		}
	}
	return a.Text == b.Text || (a.Kind == '$' || a.Kind == ',') && sameDouble(a.Text, b.Text)
}

func sameDouble(oracle, subject string) bool {
	if oracle == "-0" && subject == "0" {
		return true // SORT made a skiplist of the sorted set, which keeps the sign
	}
	x, err := strconv.ParseFloat(oracle, 64)
	return err == nil && oracle == strconv.FormatFloat(x, 'g', 17, 64) && subject == string(wire.AppendDouble(nil, x))
}

// deviates reports whether Redis 7.2, which is right, is known to reply other than
// the oracle, 7.0.15.
func deviates(line []string, oracle, subject oracle.Value) bool {
	if oracle.Text == "ERR timeout is negative" && subject.Text == "ERR timeout is out of range" {
		return true // 7.0 lets it overflow
	}
	if hasArg(line[:min(2, len(line))], "GETKEYSANDFLAGS") && oracle.Kind == '*' && len(oracle.Kids[0].Kids[1].Kids) == 0 {
		return true // of "1.5 keys" it finds one, and does not know its flags
	}
	if name := strings.ToLower(line[0]); (name == "xinfo" || name == "xgroup" || name == "pubsub") && oracle.Kind == '-' && strings.EqualFold(oracle.Text, subject.Text) {
		return true // it names the subcommand as the client wrote it
	}
	if strings.ToLower(line[0]) != "object" || subject.Text != "listpack" {
		return false
	}
	list := oracle.Text == "quicklist"        // 7.2 packs short lists
	return list || oracle.Text == "hashtable" // and small sets
}

// skipReason says why two servers may reply to a line as they like, and do as they
// like with it: it is not sent.
func skipReason(line []string) string {
	name := strings.ToLower(line[0])
	switch at := slices.Index([]string{"scan", "hscan", "sscan", "zscan"}, name); {
	case setsShortTTL(line):
		return "a time to live that ends while the test runs"
	case hasArg(line, "STORE") && unsorted(line):
		return "what is alike by the pattern is in no order"
	case name == "lpos" && slices.Contains(line, "-9223372036854775808"):
		return "7.0 takes a rank that cannot be negated"
	case (name == "zrank" || name == "zrevrank") && len(line) > 3:
		return "7.2 has WITHSCORE"
	case strings.HasPrefix(name, "bitfield") && slices.ContainsFunc(line, overflows):
		return "an offset whose product with the width does not fit is any other one"
	case name == "xadd" && slices.Contains(line, "*"):
		return "an ID that may be the time"
	case name == "xautoclaim" && hasArg(line, "4294967296"):
		return "Redis asks for memory for so many IDs"
	case name == "hscan" && hasArg(line, "NOVALUES"):
		return "an option of 7.4"
	case at == 0 && len(line) > 1 && opaque(line[1]), at > 0 && len(line) > 2 && opaque(line[2]):
		return "a cursor means something only to the server that gave it"
	}
	return ""
}

// overflows reports whether a word counts integers that no string has room for.
func overflows(w string) bool {
	n, err := strconv.ParseInt(strings.TrimPrefix(w, "#"), 10, 64)
	return strings.HasPrefix(w, "#") && err == nil && (n > math.MaxInt64/64 || n < math.MinInt64/64)
}

// mixedScoreLexKey is the sorted set of which a line wants a range of members although their scores
// may differ, "" for none. What a skiplist finds there depends on chance.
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

// storeDistKey is the key where a line stores distances, "" for none.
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

// opaque reports whether a word is a cursor in the midst of a scan.
func opaque(cursor string) bool {
	_, err := strconv.ParseUint(strings.TrimLeft(cursor, "+-"), 10, 64)
	return err == nil && strings.Trim(cursor, "+-0") != ""
}

// setsShortTTL reports whether the line may give a key or a field moments to live.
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

// timed are commands whose second argument is a time to live.
var timed = strings.Fields("expire pexpire setex psetex hexpire hpexpire")

// isShortTTL reports whether a word may be a time to live of moments.
func isShortTTL(w string) bool {
	n, err := strconv.Atoi(w)
	return err == nil && 0 < n && n < 100000
}
