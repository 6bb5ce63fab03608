package zset

import (
	"math/bits"

	"github.com/residedb/reside/internal/base/prefetch"
)

// searchKey is a position in the sort order: by score, then by member. If edge is -1 or 1, the position is before
// or after all members with that score.
type searchKey struct {
	score  float64
	member []byte
	edge   int
}

// search returns the number of entries of r that are less than s, or less than or equal to s if inclusive is true.
// It compares members only among equal scores.
func (t *tree) search(r *node, s searchKey, inclusive bool) int {
	scores := r.scores(int(r.count))
	if allEqual(scores, s.score) {
		return t.searchTies(r, len(scores), s, inclusive)
	}
	hi := upperBound(scores, s.score)
	if hi == 0 || scores[hi-1] != s.score {
		return hi
	}
	return t.searchTies(r, hi, s, inclusive)
}

// allEqual reports whether the sorted slice scores, which must not be empty, consists only of score. That is the case
// in a set that is ordered by its members.
func allEqual(scores []float64, score float64) bool {
	return scores[0] == score && scores[len(scores)-1] == score
}

// searchTies returns the number of entries of r that are less than s, or less than or equal to s if inclusive is
// true. It is the part of tree.search that handles equal scores, by a binary search on their members. Entry hi-1
// must be the last entry with the same score as s.
func (t *tree) searchTies(r *node, hi int, s searchKey, inclusive bool) int {
	if s.edge > 0 {
		return hi
	}
	lo := lowerBound(r.scores(hi), s.score)
	if s.edge < 0 {
		return lo
	}
	if lo == hi-1 { // the usual case in a set with distinct scores
		if c := t.compare(r, lo, s.member); c < 0 || (c == 0 && inclusive) {
			return hi
		}
		return lo
	}

	// Each step of the search would otherwise wait for its own cache miss. The upper levels are in the cache anyway.
	const namesPerLine = 4
	if r.height <= 1 && hi-lo > namesPerLine {
		prefetch.Range(&r.names(hi)[lo], (hi-lo)*inline)
		prefetch.Value(&r.sizes(hi)[lo])
	}
	return t.searchMembers(r, lo, hi, s.member, headOf(s.member), inclusive)
}

// searchMembers is the binary search of searchTies, among the entries [lo, hi) of r. head must be headOf(member).
func (t *tree) searchMembers(r *node, lo, hi int, member []byte, head uint64, inclusive bool) int {
	// The heads alone usually decide. This search on them has no branch to mispredict.
	names := r.names(hi)
	for n := hi - lo; n > 1; n -= n / 2 {
		_, less := bits.Sub64(names[lo+n/2-1].head(), head, 0)
		lo += n / 2 & -int(less)
	}
	if lo < hi && names[lo].head() < head {
		lo++
	}
	if lo == hi || names[lo].head() != head {
		return lo
	}

	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		c := 1
		if names[mid].head() == head {
			c = t.compare(r, mid, member)
		}
		if c < 0 || (c == 0 && inclusive) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// find returns the index in leaf l of the entry s, which must exist.
func (t *tree) find(l *node, s searchKey) int {
	scores := l.scores(int(l.count))
	if i := upperBound(scores, s.score) - 1; i == 0 || scores[i-1] != s.score {
		return i // the only entry with this score
	}
	return t.search(l, s, false)
}

// child returns the index of the child of b whose range contains s.
func (t *tree) child(b *branch, s *searchKey) int {
	scores := b.scores(int(b.count))
	i := len(scores)
	if !allEqual(scores, s.score) {
		i = upperBound(scores, s.score)
	}
	if i > 0 && scores[i-1] == s.score {
		i = t.searchTies(&b.node, i, *s, true)
	}
	return max(i-1, 0)
}

// scoresPerLine is the number of scores in a CPU cache line.
const scoresPerLine = 8

// upperBound returns the number of elements of the sorted slice scores that are less than or equal to score. It
// examines one score per cache line and then scans one line. Both loops are predictable, so the processor
// speculatively loads several lines at once, which a branchless search would prevent.
func upperBound(scores []float64, score float64) int {
	at := 0
	for i := scoresPerLine - 1; i < len(scores) && scores[i] <= score; i += scoresPerLine {
		at += scoresPerLine
	}
	for at < len(scores) && scores[at] <= score {
		at++
	}
	return at
}

// lowerBound returns the number of elements of the sorted slice scores that are less than score.
func lowerBound(scores []float64, score float64) int {
	at := 0
	for i := scoresPerLine - 1; i < len(scores) && scores[i] < score; i += scoresPerLine {
		at += scoresPerLine
	}
	for at < len(scores) && scores[at] < score {
		at++
	}
	return at
}
