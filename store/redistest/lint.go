package redistest

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/residedb/reside/store/resp"
)

// Lint selects the mistakes that a fake detects in its clients' commands. These mistakes are harmless on a small
// private server, as in a test, but cause trouble on a large server or a cluster. Each rule is enabled
// independently.
//
// A mistake is reported with t.Errorf, together with the command. The report also includes the source line that
// sent the command if the client connected through Dial and writes in the caller's goroutine, as go-redis and
// redigo do. A mistake repeated by the same line is reported once.
//
//	fake := redistest.New(t, redistest.Options{Lint: redistest.Lint{
//		UndeclaredKeys: true,
//		CrossSlot:      true,
//		Slow:           true,
//		TTL:            []string{"session:*"},
//	}})
//	fake.Allow(redistest.Exception{Command: "KEYS"})
//
// Commands that are rejected, fail because of a Fault, or are run by Load are not checked.
type Lint struct {
	// UndeclaredKeys reports keys that a script accesses but that were not passed in KEYS. In a cluster they may be
	// on another node.
	UndeclaredKeys bool
	// CrossSlot reports commands whose keys are in different slots, which a cluster rejects. Keys with the same
	// hash tag, such as "{user1}:cart" and "{user1}:name", share a slot. The commands of a transaction are checked
	// individually.
	CrossSlot bool
	// Slow reports commands that block a large server: KEYS, SAVE, and FLUSHALL and FLUSHDB without ASYNC. It also
	// reports commands such as SMEMBERS, HGETALL, LRANGE 0 -1, SORT and DEL when they visit more than Big elements.
	Slow bool
	// Big is the largest number of elements that Slow allows. The default is 1000.
	Big int
	// TTL lists glob patterns, as for KEYS, of keys that must have a TTL when the fake is closed, normally at the
	// end of the test. Use [Server.CheckTTL] to check earlier.
	TTL []string
}

// An Exception exempts a command, a key, or a command on a key from Lint.
type Exception struct {
	// Command is a command name, in the format of Fault.Command. It matches commands sent by clients and called by
	// scripts.
	Command string
	// Key is a glob pattern, as for KEYS. The command's other keys are still checked.
	Key string
}

// Allow adds a lint exception, which applies from now on and is inherited by later forks. An invalid exception is a
// fatal test error.
func (s *Server) Allow(e Exception) {
	s.t.Helper()
	if e == (Exception{}) {
		s.t.Fatalf("redistest: Allow: the exception must set Command or Key")
	}
	if e.Command != "" {
		if err := s.checkCommandName(splitCommandName(e.Command)); err != nil {
			s.t.Fatalf("redistest: Allow: %v", err)
		}
		e.Command = strings.Join(splitCommandName(strings.ToLower(e.Command)), "|")
	}
	s.lint.mu.Lock()
	defer s.lint.mu.Unlock()
	s.lint.allowed = append(s.lint.allowed, e)
}

const defaultBig = 1000

// off reports whether all lint rules are disabled.
func (l *Lint) off() bool {
	return !l.UndeclaredKeys && !l.CrossSlot && !l.Slow && len(l.TTL) == 0
}

// A linter holds the lint state of a fake.
type linter struct {
	mu       sync.Mutex
	allowed  []Exception
	reported map[finding]bool
	writers  map[dbKey]string // the last command that wrote each key matching Lint.TTL
}

type dbKey struct {
	db  int
	key string
}

// A finding identifies a lint error, so that it is reported only once.
type finding struct{ rule, command, location string }

// exceptions returns a copy of the current lint exceptions.
func (l *linter) exceptions() []Exception {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.allowed)
}

// allows reports whether a lint exception permits one of the named commands to use key. If key is "", it considers
// only exceptions that are not restricted to certain keys.
func (l *linter) allows(key string, commands ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.allowed, func(e Exception) bool {
		if e.Key != "" && (key == "" || !matches(e.Key, []byte(key))) {
			return false
		}
		return e.Command == "" || slices.ContainsFunc(commands, func(name string) bool {
			return isCommandOrSubcommand(name, e.Command)
		})
	})
}

// allows reports whether a lint exception covers the use of key by c, or the whole command if key is "".
func (s *Server) allows(c *lintCall, key string) bool { return s.lint.allows(key, c.Name, c.by.Name) }

// wrote records the last command that wrote the key k. writer is a description of that command.
func (l *linter) wrote(k dbKey, writer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writers == nil {
		l.writers = map[dbKey]string{}
	}
	l.writers[k] = writer
}

func (l *linter) writer(k dbKey) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writers[k]
}

// isNew records f as reported and reports whether this is its first occurrence.
func (l *linter) isNew(f finding) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reported[f] {
		return false
	}
	if l.reported == nil {
		l.reported = map[finding]bool{}
	}
	l.reported[f] = true
	return true
}

// A lintCall is a command being checked by the lint rules.
type lintCall struct {
	*resp.Call
	by   Command // the client's command: this command, or the one that runs the script
	line int     // line in the script, or 0 if not called by a script
}

// reportLint fails the test with a lint error for c, unless the same violation was already reported.
func (s *Server) reportLint(rule string, c *lintCall, format string, args ...any) {
	s.t.Helper()
	site := callSite(c.Remote)
	f := finding{rule, c.Name, site}
	if site == "" {
		f.location = c.by.String()
	}
	if s.lint.isNew(f) {
		s.t.Errorf("redistest: %s\n%s", fmt.Sprintf(format, args...), c.origin())
	}
}

// origin describes c for a failure message: the client's command and, if known, the script line and the Go call
// site.
func (c *lintCall) origin() string {
	text := "  " + c.by.String()
	if c.line > 0 {
		called := newCommand(c.Call, resp.Verdict{})
		text += fmt.Sprintf("\n  line %d of the script: %s", c.line, called.line())
	}
	if site := callSite(c.Remote); site != "" {
		text += "\n  sent at " + site
	}
	return text
}
