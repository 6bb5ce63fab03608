package redistest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Limits of the command log.
const (
	defaultCommands = 10_000
	maxCommandBytes = 64 << 20
	shownCommands   = 20 // printed when a test fails

	// The names of discarded commands are limited, because a client can send unknown commands.
	maxDroppedNames = 1000
	maxNameBytes    = 100
)

// A log records the most recent commands that clients have sent.
type log struct {
	limit   int
	mu      sync.Mutex
	all     Commands
	bytes   int
	dropped int // commands discarded to stay within the limits

	droppedNames map[string]bool // the first words of those commands, in lower case
}

func (l *log) add(c Command) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, c)
	l.bytes += c.size()
	n := 0
	for {
		left := len(l.all) - n
		tooLarge := l.bytes > maxCommandBytes && left > 1
		if left <= l.limit && !tooLarge {
			break
		}
		l.bytes -= l.all[n].size()
		l.retainName(l.all[n].Words[0])
		n++
	}
	if n > 0 {
		clear(l.all[:n])
		l.all = l.all[n:]
		l.dropped += n
	}
}

// retainName records the name of a command that is being discarded. The caller must hold l.mu.
func (l *log) retainName(name string) {
	if len(l.droppedNames) == maxDroppedNames || len(name) > maxNameBytes {
		return
	}
	if l.droppedNames == nil {
		l.droppedNames = map[string]bool{}
	}
	l.droppedNames[strings.ToLower(name)] = true
}

// hasDropped reports whether a command with the given name has been discarded.
func (l *log) hasDropped(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.droppedNames[strings.ToLower(name)]
}

// last returns the most recent command of the client with the given ID, or the zero Command.
func (l *log) last(client int64) (c Command) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.all) - 1; i >= 0; i-- {
		if l.all[i].ClientID == client {
			return l.all[i]
		}
	}
	return c
}

// size returns the approximate memory used by c, in bytes.
func (c *Command) size() int {
	n := 160
	for _, w := range c.Words {
		n += len(w) + 16
	}
	return n
}

// Commands returns the most recent commands that clients have sent, up to Options.Commands commands and 64 MiB.
// Commands run by Load are not included.
func (s *Server) Commands() Commands {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return slices.Clone(s.log.all)
}

// ForgetCommands clears the list that Commands returns.
func (s *Server) ForgetCommands() {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	s.log.all = nil
	s.log.bytes = 0
	s.log.dropped = 0
	s.log.droppedNames = nil
}

// Count returns the number of recorded commands that begin with words, as in Count("SET", "user:1").
func (s *Server) Count(words ...string) int { return len(s.Commands().Of(words...)) }

// Saw calls t.Errorf unless a client has sent a command that begins with words, as in Saw(t, "SET", "user:1"). It
// reports whether such a command was sent.
func (s *Server) Saw(t testing.TB, words ...string) bool {
	t = orPanicTB(t)
	t.Helper()
	if s.Count(words...) > 0 {
		return true
	}
	t.Errorf("redistest: no client sent %s\n%s", formatCommand(words), s.formatRecent())
	return false
}

// DidNotSee calls t.Errorf if a client has sent a command that begins with words. It reports whether no such
// command was sent. Of commands that are too old for [Server.Commands], only the names are known. If words also has
// arguments, DidNotSee then logs that it cannot check those commands.
func (s *Server) DidNotSee(t testing.TB, words ...string) bool {
	t = orPanicTB(t)
	t.Helper()
	if seen := s.Commands().Of(words...); len(seen) > 0 {
		t.Errorf("redistest: a client sent %s\n%v", formatCommand(words), seen[:min(len(seen), shownCommands)])
		return false
	}
	if len(words) == 0 || !s.log.hasDropped(words[0]) {
		return true
	}
	if len(words) == 1 {
		t.Errorf("redistest: a client sent %s; raise Options.Commands to see the command", formatCommand(words))
		return false
	}
	t.Logf("redistest: cannot check older commands for %s; raise Options.Commands", formatCommand(words))
	return true
}

// formatRecent formats the most recent commands for a failure message.
func (s *Server) formatRecent() string {
	all := s.Commands()
	s.log.mu.Lock()
	earlier := s.log.dropped
	s.log.mu.Unlock()
	last := all[max(len(all)-shownCommands, 0):]
	if len(last) == 0 {
		return "clients have sent no commands"
	}
	text := fmt.Sprintf("the last %d of %d commands:\n%v", len(last), len(all)+earlier, last)
	if earlier > 0 {
		text += fmt.Sprintf("  (%d older commands were discarded, see Options.Commands)\n", earlier)
	}
	return text
}

// logOnFailure logs the most recent commands if the test has failed.
func (s *Server) logOnFailure() {
	if s.t.Failed() && len(s.Commands()) > 0 {
		s.t.Helper()
		s.t.Logf("redistest: %s", s.formatRecent())
	}
}
