package acl

import (
	"bytes"
	"slices"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
)

// A Call is a command that is to be checked.
type Call struct {
	Command *command.Named
	Args    [][]byte // starts with the command name
	Keys    []arg.KeyUse
}

// accessOf returns the access that a command needs to a key with the given flags.
func accessOf(f arg.KeyFlags) (a Access) {
	if f&arg.Access != 0 {
		a |= Read
	}
	if f&(arg.Insert|arg.Update|arg.Delete) != 0 {
		a |= Write
	}
	return a
}

// A Reason tells why a call was denied. If several selectors deny a call, the highest reason is reported.
type Reason uint8

// The reasons.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
	DeniedAuth // a failed authentication; not a result of Check
)

// String returns the name of the reason in ACL LOG.
func (r Reason) String() string {
	return [...]string{"allowed", "command", "key", "channel", "auth"}[r]
}

// Check returns Allowed if a selector allows the call. Otherwise it returns the reason, and the index of the key or
// channel that was denied.
func (r *Rules) Check(c Call) (reason Reason, at int) {
	for i := range r.selectors {
		why, where := r.selectors[i].check(c)
		if why == Allowed {
			return Allowed, 0
		}
		if why > reason || (why == reason && where > at) {
			reason = why
			at = where
		}
	}
	return reason, at
}

// ReadsAnyKey reports whether a selector allows the call and may also read every key. SORT needs that for patterns.
func (r *Rules) ReadsAnyKey(c Call) bool {
	readsAll := func(p keyPattern) bool { return p.access&Read != 0 && string(p.pattern) == "*" }
	for i := range r.selectors {
		s := &r.selectors[i]
		if why, _ := s.check(c); why == Allowed && (s.allKeys || slices.ContainsFunc(s.keys, readsAll)) {
			return true
		}
	}
	return false
}

// Reads reports whether a selector allows reading key.
func (r *Rules) Reads(key []byte) bool {
	return slices.ContainsFunc(r.selectors, func(s Selector) bool { return s.allowsKey(key, Read) })
}

// AllowsChannel reports whether a selector allows a subscription to the named channel or pattern.
func (r *Rules) AllowsChannel(name []byte, isPattern bool) bool {
	return slices.ContainsFunc(r.selectors, func(s Selector) bool { return s.allowsChannel(name, isPattern) })
}

func (s *Selector) check(c Call) (Reason, int) {
	if !s.allowsCommand(c) {
		return DeniedCommand, 0
	}
	for _, k := range c.Keys {
		if !s.allowsKey(c.Args[k.At], accessOf(k.Flags)) {
			return DeniedKey, k.At
		}
	}
	end, isPattern := channelsOf(c)
	for at := 1; at < end; at++ {
		if !s.allowsChannel(c.Args[at], isPattern) {
			return DeniedChannel, at
		}
	}
	return Allowed, 0
}

func (s *Selector) allowsCommand(c Call) bool {
	allowed, named := s.commands[c.Command.ID]
	if !named {
		allowed = s.allCommands
	}
	if allowed || c.Command.Meta().Flags.Has(command.NoAuth) {
		return true
	}
	return len(c.Args) > 1 && slices.ContainsFunc(s.firstArgs[c.Command.ID], func(first string) bool {
		return bytes.EqualFold([]byte(first), c.Args[1])
	})
}

func (s *Selector) allowsKey(key []byte, need Access) bool {
	for _, p := range s.keys {
		if p.access&need == need && glob.Match(p.pattern, key) {
			return true
		}
	}
	return s.allKeys
}

// allowsChannel reports whether s allows the named channel. A pattern must equal one of the selector's patterns.
func (s *Selector) allowsChannel(name []byte, isPattern bool) bool {
	if isPattern {
		return s.allChannels || s.hasChannelPattern(name)
	}
	return s.allChannels || slices.ContainsFunc(s.channels, func(p []byte) bool { return glob.Match(p, name) })
}

// channelsOf returns the index after the last channel of a call. The first channel is at index 1.
func channelsOf(c Call) (end int, isPattern bool) {
	switch c.Command.Meta().Name {
	case "publish", "spublish":
		return 2, false
	case "subscribe", "ssubscribe":
		return len(c.Args), false
	case "psubscribe":
		return len(c.Args), true
	}
	return 0, false
}
