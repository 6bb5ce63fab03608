package debug

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file groups dead letters by the causes of their errors.

const maxCauses = 10

// A causesView lists the most frequent causes.
type causesView struct {
	Rows           []causeRow
	Others, Unread int64 // dead letters that Rows omits
}

type causeRow struct {
	Example text
	Jobs    int64
	Link    string
	Retry   *retryForm // or nil
}

// causesView returns the most frequent of the causes that were counted for v, or nil if there are none.
func (h *Handler) causesView(v *jobsView, counts causeCounts) *causesView {
	if len(counts) == 0 {
		return nil
	}
	causes := &causesView{Others: v.Examined}
	if v.Partial {
		causes.Unread = max(v.Dead-v.Examined, 0)
	}
	for _, c := range counts.top() {
		filter := jobFilter{cause: c.id}
		example, _, _ := strings.Cut(h.redact(job{lastError: c.members[0].example}).lastError, "\n")
		causes.Rows = append(causes.Rows, causeRow{
			Example: errorLines(example), Jobs: c.jobs, Link: v.All + filter.query(),
			Retry: v.retryForm(filter, c.jobs),
		})
		causes.Others -= c.jobs
	}
	return causes
}

// causeCounts counts errors by their patterns.
type causeCounts map[causeID]*patternCount

type patternCount struct {
	errorPattern
	example string
	jobs    int64
	order   int // of its first error
}

func (c causeCounts) add(message string) {
	p := patternOf(message)
	id := p.id(0)
	if c[id] == nil {
		c[id] = &patternCount{errorPattern: p, example: message, order: len(c)}
	}
	c[id].jobs++
}

// A cause is all patterns that match an ID.
type cause struct {
	id      causeID
	members []*patternCount // by their order
	jobs    int64
}

// top returns the most frequent causes. They share no pattern, so each has exactly the errors that its ID matches.
func (c causeCounts) top() (top []cause) {
	candidates := c.candidates()
	slices.SortStableFunc(candidates, func(a, b cause) int {
		return cmp.Or(cmp.Compare(b.jobs, a.jobs), cmp.Compare(a.members[0].order, b.members[0].order))
	})
	taken := map[*patternCount]bool{}
	for _, candidate := range candidates {
		if len(top) == maxCauses {
			break
		}
		if slices.ContainsFunc(candidate.members, func(p *patternCount) bool { return taken[p] }) {
			continue
		}
		for _, p := range candidate.members {
			taken[p] = true
		}
		top = append(top, candidate)
	}
	return top
}

// candidates returns a cause for each pattern, and one for each set of patterns that differ only in a name.
func (c causeCounts) candidates() (all []cause) {
	patterns := slices.SortedFunc(maps.Values(c), func(a, b *patternCount) int { return cmp.Compare(a.order, b.order) })
	for position := 0; position <= maxPosition; position++ {
		groups := map[causeID]cause{}
		for _, p := range patterns {
			id := p.id(position)
			groups[id] = cause{id: id, members: append(groups[id].members, p), jobs: groups[id].jobs + p.jobs}
		}
		for _, g := range groups {
			if position == 0 || g.members[0].hasName(position, len(g.members)) {
				all = append(all, g)
			}
		}
		patterns = slices.DeleteFunc(patterns, func(p *patternCount) bool { return len(p.words) == position })
	}
	return all
}

// beforeVerb matches the words that introduce an operation or a state, which is never a name.
var beforeVerb = regexp.MustCompile(`(?i)\b(failed to|unable to|cannot|can't|not|is|was)$`)

// hasName reports whether the word at a position of p is a name, given the number of different words that errors have
// there. Only that variety tells "user alice not found" from "connection refused". A word at either end, or in a short
// message, needs more of it, because it is more often the cause itself.
func (p errorPattern) hasName(position, variants int) bool {
	const minInSentence, minElsewhere = 3, 5
	needed := minElsewhere
	if 1 < position && position < len(p.words) && len(p.words) > 3 {
		needed = minInSentence
	}
	return variants >= needed && p.fixedWords() >= minCauseWords &&
		!beforeVerb.MatchString(strings.Join(p.words[:position-1], " "))
}
