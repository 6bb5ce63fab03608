// Package jsonpath parses and evaluates the paths of the JSON commands: JSONPath as in RFC 9535, and the legacy paths
// of RedisJSON 1.
//
// Like RedisJSON, it accepts more than the RFC does:
//
//   - A name after a dot may start with a digit, and may contain the characters in extraNameChars.
//   - A dot may precede a bracket, as in $.[0].
//   - A quoted name may contain control characters.
//   - A comparison may have a query that selects several values, and is true if it is true for any of them.
//   - A filter may use the operator =~, which searches a string for a regular expression in the syntax of package regexp.
//
// Where RedisJSON departs from the RFC in other ways, a [Dialect] selects the behavior.
package jsonpath

import (
	"errors"
	"slices"

	"github.com/residedb/reside/internal/ds/jsondoc"
)

// Limits of a path.
const (
	MaxLen     = 1 << 20 // bytes
	maxNesting = 64      // filters, parentheses and function calls

	// An evaluation may take baseWork steps, and one more for each byte of the document's size. Visiting a value is a
	// step, and so is comparing or searching about a dozen bytes.
	baseWork  = 1 << 20
	matchWork = 8 // steps for each result, which must be stored

	maxResults = 2 * jsondoc.MaxSize // total size of the matches, which may overlap
)

// ErrWork is returned if a path needs too many steps for the size of the document, or selects too much.
var ErrWork = errors.New("JSONPath exceeds the work limit for this document")

// A Path is a parsed path. It is not safe for concurrent use.
type Path struct {
	// Legacy is true for a path of RedisJSON 1, for which commands return one result instead of an array.
	Legacy bool
	// Portable is true if Redis accepts the path, and selects the same values as the RFC in every document.
	Portable bool

	dialect  Dialect
	segments []segment
}

type segment struct {
	descendants bool // the selectors also apply to all values below the current one
	selectors   []selector
}

type selectorKind uint8

const (
	byName selectorKind = iota
	byIndex
	bySlice
	wildcard
	byFilter
)

type selector struct {
	kind             selectorKind
	hasStart, hasEnd bool
	name             string
	start, end, step int64 // start is also the index
	filter           *expr
}

// singular reports whether the segments can select at most one value.
func singular(segments []segment) bool {
	return !slices.ContainsFunc(segments, func(s segment) bool {
		return s.descendants || len(s.selectors) > 1 || s.selectors[0].kind > byIndex
	})
}

// IsRoot reports whether the path is $ or its legacy form.
func (p *Path) IsRoot() bool { return len(p.segments) == 0 }

// Singular reports whether the path consists only of single names and indexes.
func (p *Path) Singular() bool { return singular(p.segments) }

// Split returns the path of the parent of the value that a singular path other than the root selects, and the name of
// that value. isMember is false if the path ends with an index.
func (p *Path) Split() (parent Path, name string, isMember bool) {
	n := len(p.segments) - 1
	last := &p.segments[n].selectors[0]
	parent = *p
	parent.segments = p.segments[:n]
	return parent, last.name, last.kind == byName
}

// SelectsElements reports whether a match can be an element of an array.
func (p *Path) SelectsElements() bool {
	if p.IsRoot() {
		return false
	}
	last := p.segments[len(p.segments)-1]
	return slices.ContainsFunc(last.selectors, func(s selector) bool { return s.kind != byName })
}

// A Match is a value that a path has selected.
type Match struct {
	jsondoc.Value
	At jsondoc.Location // set only by Locate
}

// A Budget counts the work of all paths that one command evaluates in a document. The zero Budget is unused.
type Budget struct {
	steps   int64
	results int64 // total size of the matches
}

// Select returns the values that the path selects in root, in the order of RFC 9535. The error is ErrWork or
// ErrPattern.
func (p *Path) Select(root jsondoc.Value, b *Budget) ([]Match, error) { return p.run(root, b, false) }

// Locate is like Select, but also returns the locations.
func (p *Path) Locate(root jsondoc.Value, b *Budget) ([]Match, error) { return p.run(root, b, true) }

func (p *Path) run(root jsondoc.Value, b *Budget, locate bool) (all []Match, err error) {
	e := evaluator{dialect: p.dialect, root: root, work: baseWork + root.Size() - b.steps}
	var at jsondoc.Location // nil unless locations are wanted
	if locate {
		at = make(jsondoc.Location, 0, 32)
	}
	e.walk(p.segments, root, at, func(v jsondoc.Value, at jsondoc.Location) bool {
		all = append(all, Match{v, slices.Clip(slices.Clone(at))})
		b.results += v.Size()
		return e.spend(matchWork+len(at)/8) && b.results <= maxResults
	})
	b.steps = baseWork + root.Size() - e.work
	if e.work < 0 || b.results > maxResults {
		return nil, ErrWork
	}
	if e.err != nil {
		return nil, e.err
	}
	return all, nil
}

type evaluator struct {
	dialect Dialect
	root    jsondoc.Value
	work    int64 // remaining steps
	err     error // nil or ErrPattern
}

// spend accounts for n steps, and reports whether the evaluation may continue.
func (e *evaluator) spend(n int) bool {
	e.work -= int64(n)
	return e.work >= 0
}

// A visitor receives a selected value, and reports whether it wants more. The location is valid only during the call.
type visitor func(v jsondoc.Value, at jsondoc.Location) bool

// walk calls visit with the values that the segments select in value. It reports false if visit has asked to stop or
// the work is used up. at is the location of value, or nil if locations are not wanted.
func (e *evaluator) walk(segments []segment, value jsondoc.Value, at jsondoc.Location, visit visitor) bool {
	if len(segments) == 0 {
		return visit(value, at)
	}
	if value.Len() == 0 {
		return e.spend(1)
	}
	descend := func(rest []segment, i int) bool {
		child := at
		if at != nil {
			child = at.Child(value, i)
		}
		return e.spend(1+len(child)/256) && e.walk(rest, value.At(i), child, visit)
	}
	s := &segments[0]
	for i := range s.selectors {
		sel := &s.selectors[i]
		from, to, step := sel.positions(value, e.dialect)
		if !e.spend(1 + len(sel.name)/64) {
			return false
		}
		for j := from; (step > 0 && j < to) || (step < 0 && j > to); j += step {
			selected := sel.filter == nil || e.test(sel.filter, value.At(int(j)))
			if selected && !descend(segments[1:], int(j)) {
				return false
			}
			if !e.spend(1) {
				return false
			}
		}
	}
	for i := 0; s.descendants && i < value.Len(); i++ {
		if !descend(segments, i) {
			return false
		}
	}
	return true
}

// positions returns the positions in the container v that the selector considers: from, from+step and so on, up to but
// excluding to.
func (s *selector) positions(v jsondoc.Value, d Dialect) (from, to, step int64) {
	n := int64(v.Len())
	normal := func(i int64) int64 {
		if i < 0 {
			return i + n
		}
		return i
	}
	switch {
	case s.kind >= wildcard:
		return 0, n, 1
	case s.kind == byName:
		i := int64(v.Find(s.name))
		return max(i, 0), i + 1, 1
	case v.Kind() != jsondoc.Array:
		return 0, 0, 0
	case s.kind == byIndex:
		i := normal(s.start)
		if d != Standard {
			i = max(i, 0)
		}
		return max(i, 0), min(i+1, n), 1
	}
	var lowest int64
	highest := n
	from, to = lowest, highest
	if s.step < 0 {
		lowest = -1
		highest = n - 1
		from, to = highest, lowest
	}
	if s.hasStart {
		from = min(max(normal(s.start), lowest), highest)
	}
	if s.hasEnd {
		to = min(max(normal(s.end), lowest), highest)
	}
	return from, to, s.step
}
