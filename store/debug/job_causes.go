package debug

import (
	"cmp"
	"slices"
	"strings"
)

// This file groups dead letters by their errors. A group's row shows the complete text that its errors have in common.

const (
	maxCauses     = 20
	maxErrorLen   = maxElement // a longer error is not shown completely, so it is in no group
	maxErrorBytes = 16 << 20   // of the distinct errors that one page groups
	fewValues     = 8          // see isCode
)

// A causesView lists the most frequent errors.
type causesView struct {
	Rows           []causeRow
	HasMask        bool
	RetryAll       *retryForm // for all rows, or nil
	Others, Unread int64      // dead letters that Rows omits
}

type causeRow struct {
	Error text
	Jobs  int64
	Link  string
	Retry *retryForm // or nil
}

// causesView returns the most frequent of the errors that were counted for v, or nil if there are none.
func (v *jobsView) causesView(counts *errorCounts, search string) *causesView {
	if v.Found == 0 {
		return nil
	}
	causes := &causesView{Others: v.Found}
	if v.Partial {
		causes.Unread = max(v.Dead-v.Examined, 0)
	}
	all := jobFilter{search: search}
	for _, g := range counts.top() {
		filter := jobFilter{search: search, patterns: []pattern{g.pattern}}
		causes.Rows = append(causes.Rows, causeRow{
			Error: g.text(), Jobs: g.jobs, Link: v.All + filter.query(), Retry: v.retryForm(filter, g.jobs),
		})
		causes.HasMask = causes.HasMask || g.mask != 0
		causes.Others -= g.jobs
		all.patterns = append(all.patterns, g.pattern)
	}
	if len(all.patterns) > 1 {
		causes.RetryAll = v.retryForm(all, v.Found-causes.Others)
	}
	return causes
}

// errorCounts counts the jobs that have each error. The zero value is empty.
type errorCounts struct {
	errors []errorCount   // in the order of their first jobs
	index  map[string]int // into errors
	bytes  int            // of the messages
}

type errorCount struct {
	message string
	jobs    int64
}

func (c *errorCounts) add(message string) {
	if len(message) > maxErrorLen {
		return
	}
	if i, ok := c.index[message]; ok {
		c.errors[i].jobs++
		return
	}
	if c.index == nil {
		c.index = map[string]int{}
	}
	message = strings.Clone(message) // it may share its memory with the job's value
	c.index[message] = len(c.errors)
	c.errors = append(c.errors, errorCount{message, 1})
	c.bytes += len(message)
}

// An errorGroup is the errors that have one pattern.
type errorGroup struct {
	pattern
	errors []errorCount
	jobs   int64
}

// top returns the largest groups, the largest first.
func (c *errorCounts) top() (groups []errorGroup) {
	for _, similar := range groupErrors(c.errors, allParts) {
		groups = append(groups, groupErrors(similar.errors, similar.variableParts())...)
	}
	slices.SortStableFunc(groups, func(a, b errorGroup) int { return cmp.Compare(b.jobs, a.jobs) })
	groups = groups[:min(len(groups), maxCauses)]
	for i, g := range groups {
		if len(g.errors) == 1 { // nothing varies, so the row can show the exact text
			groups[i].pattern = patternOf(g.errors[0].message, nil, 0)
		}
	}
	return groups
}

// groupErrors groups errors by their patterns with the mask m.
func groupErrors(errors []errorCount, m mask) (groups []errorGroup) {
	index := map[pattern]int{}
	var parts [maxParts]part
	for _, e := range errors {
		p := patternOf(e.message, appendParts(parts[:0], e.message), m)
		i, ok := index[p]
		if !ok {
			i = len(groups)
			index[p] = i
			groups = append(groups, errorGroup{pattern: p})
		}
		groups[i].errors = append(groups[i].errors, e)
		groups[i].jobs += e.jobs
	}
	return groups
}

// variableParts returns the parts of the errors of g that are not codes.
func (g *errorGroup) variableParts() (m mask) {
	if len(g.errors) <= fewValues {
		return 0
	}
	parts := make([][]part, len(g.errors))
	for i, e := range g.errors {
		parts[i] = appendParts(make([]part, 0, len(parts[0])), e.message)
	}
	jobsByValue := map[string]int64{}
	for position := range parts[0] {
		clear(jobsByValue)
		for i, e := range g.errors {
			p := parts[i][position]
			jobsByValue[e.message[p.start:p.end]] += e.jobs
		}
		if !isCode(jobsByValue, g.jobs) {
			m |= 1 << position
		}
	}
	return m
}

// isCode reports whether each value of a part needs its own row, as those of a status code do. That is so if the part
// has few values, or if a few frequent ones cover half of the jobs.
func isCode(jobsByValue map[string]int64, jobs int64) bool {
	if len(jobsByValue) <= fewValues {
		return true
	}
	const minFrequent = 3 // two jobs for the same ID are common
	var frequent []int64
	for _, n := range jobsByValue {
		if n >= minFrequent {
			frequent = append(frequent, n)
		}
	}
	slices.Sort(frequent)
	var covered int64
	for _, n := range frequent[max(len(frequent)-fewValues, 0):] {
		covered += n
	}
	return 2*covered >= jobs
}

// text returns all lines of the errors of g, with a placeholder for each masked part.
func (g *errorGroup) text() (t text) {
	message := g.errors[0].message
	from := 0
	for i, p := range appendParts(nil, message) {
		if g.mask.has(i) {
			t.Spans = append(t.Spans, lineSpans(message[from:p.start])...)
			t.Spans = append(t.Spans, span{Text: "*", Masked: true})
			from = p.end
		}
	}
	t.Spans = append(t.Spans, lineSpans(message[from:])...)
	return t
}

// lineSpans returns the spans of text that may have several lines, indented with tabs.
func lineSpans(s string) []span { return spans([]byte(strings.ReplaceAll(s, "\t", "  ")), true) }
