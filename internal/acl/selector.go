package acl

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
)

// Errors in rules, with Redis's texts.
var (
	errSyntax   = errors.New("Syntax error")
	errUnknown  = errors.New("Unknown command or category name in ACL")
	errFirstArg = errors.New("Allowing first-arg of a subcommand is not supported")
	errAllKeys  = errors.New("Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
		"Try 'resetkeys' to start with an empty list of patterns")
	errAllChannels = errors.New("Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
		"Try 'resetchannels' to start with an empty list of channels")
)

// A Selector is a set of permissions.
type Selector struct {
	allKeys, allChannels bool
	keys                 []keyPattern
	channels             [][]byte

	allCommands bool             // the default for commands that no later rule names
	commands    map[int]bool     // the commands that later rules name, by ID
	firstArgs   map[int][]string // for denied commands, the first arguments with which they are allowed, by ID
	rules       []string         // the later rules, such as "+get" and "-@admin"
}

// keyPattern allows some kinds of access to the keys that match it.
type keyPattern struct {
	pattern []byte
	access  Access
}

// Access is a set of ways to use a key.
type Access uint8

// The kinds of access. A command such as EXISTS needs neither, but its key must still match a pattern.
const (
	Read Access = 1 << iota
	Write
)

// clone returns a copy of s that can be changed without affecting s.
func (s *Selector) clone() Selector {
	c := *s
	c.keys = slices.Clone(s.keys)
	c.channels = slices.Clone(s.channels)
	c.rules = slices.Clone(s.rules)
	c.commands = maps.Clone(s.commands)
	c.firstArgs = maps.Clone(s.firstArgs)
	return c
}

// apply changes s according to a rule about keys, channels or commands.
func (s *Selector) apply(table *command.Table, rule string) error {
	switch lower(rule) {
	case "allkeys", "~*":
		s.allKeys = true
		s.keys = nil
	case "resetkeys":
		s.allKeys = false
		s.keys = nil
	case "allchannels", "&*":
		s.allChannels = true
		s.channels = nil
	case "resetchannels":
		s.allChannels = false
		s.channels = nil
	case "allcommands", "+@all":
		s.allCommands = true
		s.commands = nil
		s.firstArgs = nil
		s.rules = nil
	case "nocommands", "-@all":
		s.allCommands = false
		s.commands = nil
		s.firstArgs = nil
		s.rules = nil
	case "":
		return errSyntax
	default:
		return s.applyPrefixed(table, rule)
	}
	return nil
}

func (s *Selector) applyPrefixed(t *command.Table, rule string) error {
	switch prefix := rule[0]; {
	case prefix == '~' || prefix == '%':
		return s.addKeys(rule)
	case prefix == '&':
		return s.addChannels(rule[1:])
	case prefix != '+' && prefix != '-':
		return errSyntax
	case strings.HasPrefix(rule[1:], "@"):
		return s.setCategory(t, lower(rule))
	}
	return s.setCommand(t, lower(rule))
}

// addKeys applies a rule such as "~cache:*" or "%R~cache:*".
func (s *Selector) addKeys(rule string) error {
	if s.allKeys {
		return errAllKeys
	}
	prefix, pattern, _ := strings.Cut(rule, "~")
	access := map[string]Access{"": Read | Write, "%r": Read, "%w": Write, "%rw": Read | Write, "%wr": Read | Write}[lower(prefix)]
	if access == 0 || hasSpace(pattern) {
		return errSyntax
	}
	if i := slices.IndexFunc(s.keys, func(p keyPattern) bool { return string(p.pattern) == pattern }); i >= 0 {
		s.keys[i].access |= access
	} else {
		s.keys = append(s.keys, keyPattern{[]byte(pattern), access})
	}
	return nil
}

func (s *Selector) addChannels(pattern string) error {
	switch {
	case s.allChannels:
		return errAllChannels
	case hasSpace(pattern):
		return errSyntax
	case !s.hasChannelPattern([]byte(pattern)):
		s.channels = append(s.channels, []byte(pattern))
	}
	return nil
}

func (s *Selector) hasChannelPattern(pattern []byte) bool {
	return slices.ContainsFunc(s.channels, func(p []byte) bool { return bytes.Equal(p, pattern) })
}

// setCategory applies a lower-case rule such as "+@read".
func (s *Selector) setCategory(t *command.Table, rule string) error {
	commands, ok := Category(t, rule[2:])
	if !ok {
		return errUnknown
	}
	for _, cmd := range commands {
		s.set(cmd, rule[0] == '+')
	}
	s.record(rule)
	return nil
}

// Category returns the commands and subcommands in the named category, and whether the category exists.
func Category(t *command.Table, name string) (commands []*command.Named, ok bool) {
	name = lower(name)
	for _, cmd := range t.All() {
		if slices.Contains(cmd.Categories, name) {
			commands = append(commands, cmd)
		}
	}
	return commands, slices.Contains(emptyCategories, name) || slices.Contains(command.AllCategories(), name)
}

// emptyCategories are the categories of the types of Redis 8 and Valkey 9 that Reside lacks. They exist so that the
// rules of such a server load.
var emptyCategories = []string{"array", "pathhash", "search", "timeseries", "cuckoo", "cms", "topk", "tdigest"}

// setCommand applies a lower-case rule such as "+get", "-config|set" or "+select|0". The last form allows a command
// that has no subcommands only with the given first argument.
func (s *Selector) setCommand(t *command.Table, rule string) error {
	name := rule[1:]
	allow := rule[0] == '+'
	if at := strings.LastIndexByte(name, '|'); at >= 0 && allow {
		switch parent := t.Find(name[:at]); {
		case parent == nil:
			return errUnknown
		case parent.Meta().NameLen() > 1:
			return errFirstArg
		case at == len(name)-1 || hasSpace(name):
			return errSyntax
		case parent.Subs == nil:
			s.addFirstArg(parent, name[at+1:])
			s.record(rule)
			return nil
		}
	}
	cmd := t.Find(name)
	if cmd == nil {
		return errUnknown
	}
	s.set(cmd, allow)
	s.record(rule)
	return nil
}

func (s *Selector) addFirstArg(cmd *command.Named, first string) {
	if s.firstArgs == nil {
		s.firstArgs = map[int][]string{}
	}
	if list := s.firstArgs[cmd.ID]; !slices.Contains(list, first) {
		s.firstArgs[cmd.ID] = append(slices.Clip(list), first)
	}
}

// set allows or denies cmd and its subcommands.
func (s *Selector) set(cmd *command.Named, allow bool) {
	if s.commands == nil {
		s.commands = map[int]bool{}
	}
	s.commands[cmd.ID] = allow
	delete(s.firstArgs, cmd.ID)
	for _, sub := range cmd.Subs {
		s.commands[sub.ID] = allow
	}
}

// record appends a rule to the description of the commands, and removes the earlier rules that it overrides: those
// with the same name, and those for its subcommands.
func (s *Selector) record(rule string) {
	s.rules = slices.DeleteFunc(s.rules, func(old string) bool {
		return old[1:] == rule[1:] || strings.HasPrefix(old[1:], rule[1:]+"|")
	})
	s.rules = append(s.rules, rule)
}

// Commands returns the rules that describe the selector's commands, such as "-@all +get".
func (s *Selector) Commands() string {
	first := "-@all"
	if s.allCommands {
		first = "+@all"
	}
	return strings.Join(append([]string{first}, s.rules...), " ")
}

// Keys returns the rules that describe the selector's keys, such as "~a:* %R~b:*".
func (s *Selector) Keys() string {
	if s.allKeys {
		return "~*"
	}
	var rules []string
	for _, p := range s.keys {
		rules = append(rules, [...]string{Read: "%R~", Write: "%W~", Read | Write: "~"}[p.access]+string(p.pattern))
	}
	return strings.Join(rules, " ")
}

// Channels returns the rules that describe the selector's channels, such as "&news:*".
func (s *Selector) Channels() string {
	if s.allChannels {
		return "&*"
	}
	var rules []string
	for _, p := range s.channels {
		rules = append(rules, "&"+string(p))
	}
	return strings.Join(rules, " ")
}

// words returns the rules that recreate the selector.
func (s *Selector) words() []string {
	reset := "resetchannels"
	if s.allChannels {
		reset = ""
	}
	return strings.FieldsFunc(strings.Join([]string{s.Keys(), reset, s.Channels(), s.Commands()}, " "), func(r rune) bool { return r == ' ' })
}

// hasSpace reports whether s contains ASCII white space or a NUL byte.
func hasSpace(s string) bool { return strings.ContainsAny(s, " \t\n\v\f\r\x00") }

// lower converts the ASCII letters of s to lower case, and leaves all other bytes unchanged.
func lower(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}
