package zset

// searchKey is a place in the order: by score, then by the member's bytes, or with an
// edge before (-1) or behind (1) all members of the score.
type searchKey struct {
	score  float64
	member []byte
	edge   int
}

// search is how many entries of a run stand before a spot, or, with orAt, not
// behind it. Members are looked at only where scores are equal.
func (t *tree) search(r *node, s searchKey, inclusive bool) int {
	scores := r.scores(int(r.n))
	hi := upperBound(scores, s.score)
	if hi == 0 || scores[hi-1] != s.score {
		return hi
	}
	return t.searchTies(r, hi, s, inclusive)
}

// searchTies is before for a spot whose score is that of the entry before a place.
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
		if c := t.compare(r, mid, s.member); c < 0 || c == 0 && inclusive {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// find is the place of an entry that is there.
func (t *tree) find(l *node, s searchKey) int {
	scores := l.scores(int(l.n))
	if i := upperBound(scores, s.score) - 1; i == 0 || scores[i-1] != s.score {
		return i // the only one with its score
	}
	return t.search(l, s, false)
}

// child is the child of a branch that a spot belongs to.
func (t *tree) child(b *branch, s *searchKey) int {
	scores := b.scores(int(b.n))
	i := upperBound(scores, s.score)
	if i > 0 && scores[i-1] == s.score {
		i = t.searchTies(&b.node, i, *s, true)
	}
	return max(i-1, 0)
}

// scoresPerLine is how many scores stand in a line of the processor's cache.
const scoresPerLine = 8

// upperBound is how many of some sorted scores are not greater than one. It looks at one
// score of each line of the cache, and then at those of one line. The processor guesses
// that both go on, and so waits for several lines at a time, which it does not where no
// guess is needed.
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

// lowerBound is how many of some sorted scores are less than one.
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
