package redistest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/residedb/reside/internal/engine"
)

// CheckTTL calls t.Errorf if a key that matches one of the patterns has no TTL. Without patterns it uses Lint.TTL.
// It reports whether all matching keys have a TTL.
func (s *Server) CheckTTL(t testing.TB, patterns ...string) bool {
	t = orPanicTB(t)
	t.Helper()
	if len(patterns) == 0 {
		patterns = s.opt.Lint.TTL
	}
	persistent := s.keysWithoutTTL(patterns)
	if len(persistent) == 0 {
		return true
	}
	var b strings.Builder
	for _, k := range persistent[:min(len(persistent), shownKeys)] {
		b.WriteString("\n  " + truncate(quoted(k.key)))
		if k.db != 0 {
			fmt.Fprintf(&b, " [%d]", k.db)
		}
		if by := s.lint.writer(k); by != "" {
			b.WriteString(", last written by\n  " + strings.ReplaceAll(by, "\n", "\n  "))
		}
	}
	if n := len(persistent) - shownKeys; n > 0 {
		fmt.Fprintf(&b, "\n  and %d more keys", n)
	}
	t.Errorf("redistest: keys without a TTL: %d%s", len(persistent), &b)
	return false
}

// keysWithoutTTL returns the keys that match patterns, have no TTL and are not exempted by Allow, sorted by
// database and name.
func (s *Server) keysWithoutTTL(patterns []string) (all []dbKey) {
	eachEntry(s.store, func(db int, _ int64, e *engine.Entry) {
		if e.Deadline() == 0 && matchesAny(patterns, e.Key()) && !s.lint.allows(string(e.Key())) {
			all = append(all, dbKey{db, string(e.Key())})
		}
	})
	slices.SortFunc(all, func(a, b dbKey) int { return cmp.Or(a.db-b.db, strings.Compare(a.key, b.key)) })
	return all
}

// recordWriter records c as the last writer of its keys that match Lint.TTL, if c is a write command.
func (s *Server) recordWriter(c *lintCall) {
	if !c.Refusable(ReadOnly) {
		return
	}
	for _, k := range c.Keys() {
		if matchesAny(s.opt.Lint.TTL, k) {
			s.lint.wrote(dbKey{c.DB, string(k)}, c.origin())
		}
	}
}

func matchesAny(patterns []string, key []byte) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, key) })
}
