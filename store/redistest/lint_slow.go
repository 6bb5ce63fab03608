package redistest

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// checkSlow finds commands that a big server is busy with for long.
func (s *Server) checkSlow(c *lintCall) {
	s.t.Helper()
	if s.allows(c, "") {
		return
	}
	if instead := slowAlways[c.Name]; instead != "" && c.optionIndex("ASYNC") == 0 {
		s.reportLint("slow", c, "%s takes long on a big server, which serves nobody else meanwhile: use %s", displayName(c.Name), instead)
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
		s.reportLint("slow", c, "%s may go through %d elements, and the server serves nobody else meanwhile: use %s", displayName(c.Name), n, long.instead)
	}
}

// slowAlways has the commands that take the longer the more keys there are, and what is better.
var slowAlways = map[string]string{
	"keys":     "SCAN",
	"flushall": "FLUSHALL ASYNC",
	"flushdb":  "FLUSHDB ASYNC",
	"save":     "BGSAVE",
}

// slowCommand is that of a command which goes through the elements of its keys.
type slowCommand struct {
	span    func(c *lintCall, sizes []int) int // how many elements it may go through, where the keys have so many
	instead string
}

const (
	inParts   = "ranges of fewer elements"
	inProgram = "smaller sets, or put them together in the program"
	sorted    = "a sorted set"
	unsorted  = "a set or a sorted set"
)

// slowIfBig has the commands that take the longer the more elements their keys have.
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

// minSize is the size of the smallest key, but for the one that the result goes to.
func minSize(c *lintCall, sizes []int) int {
	if strings.HasSuffix(c.Name, "store") {
		sizes = sizes[1:]
	}
	return slices.Min(sizes)
}

// indexRangeSize is how many elements are from one place to another, as of LRANGE.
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

// valueRangeSize is how many elements ZRANGEBYSCORE and its kin go through if nothing bounds them, and 0 if
// something does.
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

// optionIndex is where one of the words stands among the arguments, 0 if none does.
func (c *lintCall) optionIndex(names ...string) int {
	return max(slices.IndexFunc(c.Args, func(a []byte) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, string(a)) })
	}), 0)
}
