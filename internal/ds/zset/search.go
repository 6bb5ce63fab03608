package zset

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
	hi := upperBound(scores, s.score)
	if hi == 0 || scores[hi-1] != s.score {
		return hi
	}
	return t.searchTies(r, hi, s, inclusive)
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
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if c := t.compare(r, mid, s.member); c < 0 || (c == 0 && inclusive) {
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
	i := upperBound(scores, s.score)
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
