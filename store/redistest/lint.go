package redistest

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/residedb/reside/store/resp"
)

// Lint says which mistakes a fake looks for in what its clients send: those that do no harm on a
// small server of one's own, as in a test, and do on a big one or in a cluster. A mistake
// fails the test, which goes on, with the command, and with the line that sent it if that came
// through Dial by a client which writes in its caller's goroutine, as go-redis and redigo do. What
// a line does again and again is told once. Each field is a rule of its own.
//
//	fake := redistest.New(t, redistest.Options{Lint: redistest.Lint{
//		UndeclaredKeys: true,
//		CrossSlot:      true,
//		Slow:           true,
//		TTL:            []string{"session:*"},
//	}})
//	fake.Allow(redistest.Exception{Command: "KEYS"})
//
// Nothing is said of commands that fail by a Fault or are refused, nor of those of Load.
type Lint struct {
	// UndeclaredKeys finds keys that a script uses without having been given them as KEYS. In
	// a cluster they may be on another server.
	UndeclaredKeys bool
	// CrossSlot finds commands whose keys are in several slots, which a cluster refuses. Keys
	// with the same tag, "{user1}:cart" and "{user1}:name", are in one. The commands of a
	// transaction are looked at one by one.
	CrossSlot bool
	// Slow finds commands for whose time a big server serves nobody else: KEYS, SAVE, FLUSHALL
	// and FLUSHDB without ASYNC; and SMEMBERS, HGETALL, LRANGE 0 -1, SORT, DEL and others that
	// go through more than Big elements.
	Slow bool
	// Big is the number of elements that Slow lets pass, 1000 if 0.
	Big int
	// TTL has patterns, as of KEYS, of keys that must have a time to live when the fake is
	// closed, as it is at the end of the test. CheckTTL looks earlier.
	TTL []string
}

// Exception is what Lint says nothing of: a command, a key, or a command on a key.
type Exception struct {
	// Command is a name as that of a Fault: of what a client has sent, or a script called.
	Command string
	// Key is a pattern, as of KEYS. A command's other keys are still looked at.
	Key string
}

// Allow makes Lint say nothing of something from now on. Forks made later have the exception, too. One
// that makes no sense ends the test.
func (s *Server) Allow(e Exception) {
	s.t.Helper()
	if e == (Exception{}) {
		s.t.Fatalf("redistest: Allow: neither a command nor a key is named")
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

// off reports whether there is no rule.
func (l *Lint) off() bool {
	return !l.UndeclaredKeys && !l.CrossSlot && !l.Slow && len(l.TTL) == 0
}

// linter is what a fake keeps for its Lint.
type linter struct {
	mu       sync.Mutex
	allowed  []Exception
	reported map[finding]bool
	writers  map[dbKey]string // who has written to the keys of Lint.TTL last
}

type dbKey struct {
	db  int
	key string
}

// finding is a mistake as it is told once.
type finding struct{ rule, command, location string }

// exceptions are those that there are now.
func (l *linter) exceptions() []Exception {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.allowed)
}

// allows reports whether an exception is about a key on which one of the commands works, or about the
// command whatever its keys, for "".
func (l *linter) allows(key string, commands ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.allowed, func(e Exception) bool {
		if e.Key != "" && (key == "" || !matches(e.Key, []byte(key))) {
			return false
		}
		return e.Command == "" || slices.ContainsFunc(commands, func(name string) bool { return isCommandOrSubcommand(name, e.Command) })
	})
}

// allows reports whether nothing is to be said of a command on a key, or of it at all, for "".
func (s *Server) allows(c *lintCall, key string) bool { return s.lint.allows(key, c.Name, c.by.Name) }

// wrote remembers who has written to a key.
func (l *linter) wrote(k dbKey, by string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writers == nil {
		l.writers = map[dbKey]string{}
	}
	l.writers[k] = by
}

func (l *linter) writer(k dbKey) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writers[k]
}

// isNew reports whether a mistake was not told yet.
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

// lintCall is a command that a rule looks at.
type lintCall struct {
	*resp.Call
	by   Command // what the client has sent: the command itself, or what runs the script
	line int     // of the script, 0 for none
}

// reportLint fails the test for a command.
func (s *Server) reportLint(rule string, c *lintCall, format string, args ...any) {
	s.t.Helper()
	place := callSite(c.Remote)
	f := finding{rule, c.Name, place}
	if place == "" {
		f.location = c.by.String()
	}
	if s.lint.isNew(f) {
		s.t.Errorf("redistest: %s\n%s", fmt.Sprintf(format, args...), c.origin())
	}
}

// origin tells the command, and where it came from.
func (c *lintCall) origin() string {
	text := "  " + c.by.String()
	if c.line > 0 {
		called := newCommand(c.Call, resp.Verdict{})
		text += fmt.Sprintf("\n  line %d of the script: %s", c.line, called.line())
	}
	if place := callSite(c.Remote); place != "" {
		text += "\n  sent at " + place
	}
	return text
}
