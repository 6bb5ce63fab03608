package redistest

import (
	"slices"
	"strings"

	"github.com/residedb/reside/store/resp"
)

// inspect applies the lint rules to c, a client's command that is about to be run or queued. The parameter by is
// that command's entry in the fake's command log. inspect skips refused commands, and also EXEC, whose commands
// were checked when they were queued.
func (s *Server) inspect(c *resp.Call, by Command) {
	s.t.Helper()
	if !s.opt.Lint.off() && by.Refused == "" && c.Name != "exec" { // EXEC's commands were checked when they were queued
		s.applyLintRules(&lintCall{Call: c, by: by})
	}
}

// inspectCalled applies the lint rules to a command that a script calls at the given line. declared is the script's
// KEYS.
func (s *Server) inspectCalled(c *resp.Call, declared [][]byte, line int) {
	s.t.Helper()
	if s.opt.Lint.off() {
		return
	}
	call := &lintCall{Call: c, by: s.log.last(c.ClientID), line: line}
	if s.opt.Lint.UndeclaredKeys {
		s.checkDeclared(call, declared)
	}
	s.applyLintRules(call)
}

// applyLintRules checks c against the enabled lint rules that apply to both clients and scripts.
func (s *Server) applyLintRules(c *lintCall) {
	s.t.Helper()
	if s.opt.Lint.CrossSlot {
		s.checkSlots(c)
	}
	if s.opt.Lint.Slow {
		s.checkSlow(c)
	}
	if len(s.opt.Lint.TTL) > 0 {
		s.recordWriter(c)
	}
}

func (s *Server) checkDeclared(c *lintCall, declared [][]byte) {
	s.t.Helper()
	for _, k := range s.lintedKeys(c) {
		if !slices.ContainsFunc(declared, func(d []byte) bool { return string(d) == k }) {
			s.reportLint("declared", c, "a script uses the key %s, which is not declared in KEYS", truncate(quoted(k)))
		}
	}
}

func (s *Server) checkSlots(c *lintCall) {
	s.t.Helper()
	keys := s.lintedKeys(c)
	for i := 1; i < len(keys); i++ {
		a, b := keys[0], keys[i]
		if Slot(a) != Slot(b) {
			s.reportLint("slots", c, "%s has keys in different cluster slots: %s in %d, %s in %d",
				displayName(c.Name), truncate(quoted(a)), Slot(a), truncate(quoted(b)), Slot(b))
			return
		}
	}
}

// lintedKeys returns the keys of c that are not exempted by Allow.
func (s *Server) lintedKeys(c *lintCall) (keys []string) {
	for _, k := range c.Keys() {
		if !s.allows(c, string(k)) {
			keys = append(keys, string(k))
		}
	}
	return keys
}

// displayName formats a command name for messages: "config|set" becomes "CONFIG SET".
func displayName(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }
