package command

import (
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/wire"
)

// A ScoreBound is one end of a score range.
type ScoreBound struct {
	F    float64
	Open bool // the bound is exclusive
}

// A LexBound is one end of a lexicographical range.
type LexBound struct {
	B    []byte
	Open bool // the bound is exclusive
	Inf  int  // -1 for "-", 1 for "+"
}

// SetRanks selects the members with ranks from first to last, inclusive.
func (a *ZRangeArgs) SetRanks(first, last int64) {
	a.By = ByRank
	a.parsed = true
	a.bounds.first = first
	a.bounds.last = last
}

// SetScores selects a range of scores. lo is the lower bound even if a.Rev is set.
func (a *ZRangeArgs) SetScores(lo, hi ScoreBound) {
	a.By = ByScore
	a.parsed = true
	a.bounds.score = [2]ScoreBound{lo, hi}
}

// SetLex selects a lexicographical range. lo is the lower bound even if a.Rev is set.
func (a *ZRangeArgs) SetLex(lo, hi LexBound) {
	a.By = ByLex
	a.parsed = true
	a.bounds.lex = [2]LexBound{lo, hi}
}

// SetAfter selects the n members that sort after (score, member), or before it if a.Rev is set. Iterators use it to
// resume regardless of concurrent insertions and removals. It has no equivalent in Redis's syntax.
func (a *ZRangeArgs) SetAfter(score float64, member []byte, n int64) {
	a.By = byCursor
	a.bounds.cursor = Scored{score, member}
	a.HasLimit = true
	a.Count = n
}

// parseBounds parses a.Start and a.Stop into a.r. Reversed score and lexicographical ranges give the upper bound
// first.
func (a *ZRangeArgs) parseBounds() error {
	lo, hi := a.Start, a.Stop
	if a.Rev && a.By != ByRank {
		lo, hi = hi, lo
	}
	var ok, ok2 bool
	switch a.By {
	case ByRank:
		a.bounds.first, ok = arg.ParseInt(lo)
		a.bounds.last, ok2 = arg.ParseInt(hi)
		if !ok || !ok2 {
			return arg.ErrNotInt
		}
	case ByScore:
		a.bounds.score[0], ok = parseScore(lo)
		a.bounds.score[1], ok2 = parseScore(hi)
		if !ok || !ok2 {
			return arg.Errf("min or max is not a float")
		}
	default:
		a.bounds.lex[0], ok = parseLex(lo)
		a.bounds.lex[1], ok2 = parseLex(hi)
		if !ok || !ok2 {
			return arg.Errf("min or max not valid string range item")
		}
	}
	return nil
}

// formatBounds formats a.bounds into a.Start and a.Stop. It is the inverse of parseBounds.
func (a *ZRangeArgs) formatBounds() {
	var lo, hi []byte
	switch a.By {
	case ByRank:
		lo = strconv.AppendInt(nil, a.bounds.first, 10)
		hi = strconv.AppendInt(nil, a.bounds.last, 10)
	case ByScore:
		lo = a.bounds.score[0].text()
		hi = a.bounds.score[1].text()
	default:
		lo = a.bounds.lex[0].text()
		hi = a.bounds.lex[1].text()
	}
	if a.Rev && a.By != ByRank {
		lo, hi = hi, lo
	}
	a.Start, a.Stop = lo, hi
}

func parseScore(b []byte) (s ScoreBound, ok bool) {
	if len(b) > 0 && b[0] == '(' {
		s.Open = true
		b = b[1:]
	}
	s.F, ok = arg.ParseLoose(b)
	return s, ok
}

func (s ScoreBound) text() []byte {
	if s.Open {
		return wire.AppendDouble([]byte{'('}, s.F)
	}
	return wire.AppendDouble(nil, s.F)
}

func parseLex(b []byte) (l LexBound, ok bool) {
	switch {
	case string(b) == "-":
		return LexBound{Inf: -1}, true
	case string(b) == "+":
		return LexBound{Inf: 1}, true
	case len(b) > 0 && (b[0] == '(' || b[0] == '['):
		return LexBound{B: b[1:], Open: b[0] == '('}, true
	}
	return l, false
}

func (l LexBound) text() []byte {
	switch {
	case l.Inf < 0:
		return []byte{'-'}
	case l.Inf > 0:
		return []byte{'+'}
	case l.Open:
		return slices.Concat([]byte{'('}, l.B)
	}
	return slices.Concat([]byte{'['}, l.B)
}

// ranks returns the first and last ascending rank of the range in z. If the range is empty, first > last.
func (a *ZRangeArgs) ranks(z *zset.ZSet) (first, last int) {
	switch a.By {
	case ByRank:
		return a.byRank(z.Len())
	case ByScore:
		lo, hi := a.bounds.score[0], a.bounds.score[1]
		return z.CountBelow(lo.F, lo.Open), z.CountBelow(hi.F, !hi.Open) - 1
	case byCursor:
		p := a.bounds.cursor
		if a.Rev {
			return 0, z.CountBefore(p.Score, p.Member, false) - 1
		}
		return z.CountBefore(p.Score, p.Member, true), z.Len() - 1
	}
	return a.byLex(z)
}
