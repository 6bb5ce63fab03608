package redistest

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// checkSlow reports a lint error if c would block a large server for a long time.
func (s *Server) checkSlow(c *lintCall) {
	s.t.Helper()
	if s.allows(c, "") {
		return
	}
	if instead := slowAlways[c.Name]; instead != "" && c.optionIndex("ASYNC") == 0 {
		s.reportLint("slow", c, "%s is slow on a large server and blocks all other clients: use %s", displayName(c.Name), instead)
		return
	}
	long, ok := slowIfBig[c.Name]
	if !ok {
		return
	}
	var sizes []int
	for _, k := range c.Keys() {
		n := 0
		if !s.allows(c, string(k)) {
			n = c.Elements(k)
		}
		sizes = append(sizes, n)
	}
	if n := long.span(c, sizes); n > cmp.Or(s.opt.Lint.Big, defaultBig) {
		s.reportLint("slow", c, "%s may visit %d elements and block all other clients: use %s", displayName(c.Name), n, long.instead)
	}
}

// slowAlways maps each command whose cost grows with the number of keys to a recommended alternative.
var slowAlways = map[string]string{
	"keys":     "SCAN",
	"flushall": "FLUSHALL ASYNC",
	"flushdb":  "FLUSHDB ASYNC",
	"save":     "BGSAVE",
}

// A slowCommand describes a command whose cost grows with the number of elements in its keys.
type slowCommand struct {
	span    func(c *lintCall, sizes []int) int // the number of elements it may visit, given the sizes of its keys
	instead string
}

const (
	inParts   = "smaller ranges"
	inProgram = "smaller sets, or combine them in the application"
	sorted    = "a sorted set"
	unsorted  = "a set or a sorted set"
)

// slowIfBig lists the commands that are slow on large collections.
var slowIfBig = map[string]slowCommand{
	"smembers": {sum, "SSCAN"},
	"hgetall":  {sum, "HSCAN"}, "hkeys": {sum, "HSCAN"}, "hvals": {sum, "HSCAN"},
	"sort": {sum, sorted}, "sort_ro": {sum, sorted},
	"lrem": {sum, unsorted}, "linsert": {sum, unsorted}, "lpos": {sum, unsorted},
	"del":    {sum, "UNLINK"},
	"sunion": {sum, inProgram}, "sunionstore": {sum, inProgram}, "sdiff": {sum, inProgram}, "sdiffstore": {sum, inProgram},
	"zunion": {sum, inProgram}, "zunionstore": {sum, inProgram}, "zdiff": {sum, inProgram}, "zdiffstore": {sum, inProgram},
	"sinter": {minSize, inProgram}, "sinterstore": {minSize, inProgram}, "zinter": {minSize, inProgram}, "zinterstore": {minSize, inProgram},
	"lrange": {indexRangeSize, inParts}, "zrevrange": {indexRangeSize, inParts}, "zrange": {zrangeSize, inParts},
	"zrangebyscore": {valueRangeSize, inParts}, "zrevrangebyscore": {valueRangeSize, inParts}, "zrangebylex": {valueRangeSize, inParts}, "zrevrangebylex": {valueRangeSize, inParts},
	"xrange": {valueRangeSize, inParts}, "xrevrange": {valueRangeSize, inParts},
}

func sum(_ *lintCall, sizes []int) (n int) {
	for _, size := range sizes {
		n += size
	}
	return n
}

// minSize returns the number of elements in the smallest source key of the command c. sizes holds the number of
// elements in each key of c. The destination of a command such as SINTERSTORE is ignored.
func minSize(c *lintCall, sizes []int) int {
	if strings.HasSuffix(c.Name, "store") {
		sizes = sizes[1:]
	}
	return slices.Min(sizes)
}

// indexRangeSize returns the number of elements between the start and stop arguments of a command like LRANGE.
func indexRangeSize(c *lintCall, sizes []int) int {
	from, err := strconv.Atoi(string(c.Args[2]))
	to, err2 := strconv.Atoi(string(c.Args[3]))
	if err != nil || err2 != nil {
		return 0
	}
	n := sizes[0]
	if from < 0 {
		from += n
	}
	if to < 0 {
		to += n
	}
	return min(to, n-1) - max(from, 0) + 1
}

// valueRangeSize estimates the number of elements that a command like ZRANGEBYSCORE visits. sizes holds the number
// of elements in each key of c. If the range is unbounded at both ends and there is no LIMIT or COUNT, the estimate
// is the size of the first key. Otherwise it is 0, so that the command is not reported as slow.
func valueRangeSize(c *lintCall, sizes []int) int {
	if c.optionIndex("LIMIT", "COUNT") > 0 || !isUnbounded(c.Args[2]) || !isUnbounded(c.Args[3]) {
		return 0
	}
	return sizes[0]
}

func isUnbounded(bound []byte) bool {
	return slices.Contains([]string{"-inf", "+inf", "inf", "-", "+"}, strings.ToLower(string(bound)))
}

func zrangeSize(c *lintCall, sizes []int) int {
	if c.optionIndex("BYSCORE", "BYLEX") > 0 {
		return valueRangeSize(c, sizes)
	}
	return indexRangeSize(c, sizes)
}

// optionIndex returns the index of the first argument that equals one of names, ignoring case, or 0 if there is
// none.
func (c *lintCall) optionIndex(names ...string) int {
	return max(slices.IndexFunc(c.Args, func(a []byte) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, string(a)) })
	}), 0)
}
