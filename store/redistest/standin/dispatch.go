package standin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/server"
)

// Cmd answers a command, whose name it gets in upper case.
type Cmd func(c *Peer, cmd string, args []string)

// Hook sees each command first, and reports whether it has answered it.
type Hook func(*Peer, string, ...string) bool

// CmdOption says more of a command that is registered.
type CmdOption func(*cmdMeta)

type cmdMeta struct {
	handler  Cmd
	readOnly bool
}

// ReadOnlyOption lets read-only scripts call the command.
func ReadOnlyOption() CmdOption { return func(m *cmdMeta) { m.readOnly = true } }

// overridable are the commands that miniredis lacks. Tests have their own for them, which have to win.
var overridable = []string{
	"ASKING", "BGREWRITEAOF", "BGSAVE", "BITFIELD", "BITFIELD_RO", "BLMPOP", "CONFIG", "DEBUG", "FAILOVER", "FCALL", "FCALL_RO",
	"FUNCTION", "GEOHASH", "GEOSEARCHSTORE", "HEXPIREAT", "HEXPIRETIME", "HGETDEL", "HGETEX", "HPEXPIRE", "HPEXPIREAT",
	"HPEXPIRETIME", "LASTSAVE", "LCS", "MIGRATE", "PFDEBUG", "PFSELFTEST", "PSYNC", "READONLY", "READWRITE", "REPLCONF", "REPLICAOF",
	"RESET", "RESTORE-ASKING", "ROLE", "SAVE", "SHUTDOWN", "SLAVEOF", "SORT", "SORT_RO", "SPUBLISH", "SSUBSCRIBE", "SUBSTR",
	"SUNSUBSCRIBE", "SYNC", "WAITAOF", "XSETID", "ZDIFF", "ZDIFFSTORE", "ZINTERCARD", "ZRANGESTORE",
}

// SetPreHook replaces the hook; nil is none.
func (s *Server) SetPreHook(h Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = h
}

// Register adds a command. It fails if IsRegisteredCommand is true of the name.
func (s *Server) Register(cmd string, f Cmd, options ...CmdOption) error {
	name, h := strings.ToUpper(cmd), &cmdMeta{handler: f}
	if f == nil {
		return fmt.Errorf("command has no handler: %s", name)
	}
	for _, set := range options {
		set(h)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken(name) {
		return fmt.Errorf("command already registered: %s", name)
	}
	s.handlers[name] = h
	return nil
}

// IsRegisteredCommand reports whether the name is taken. That of a command which Reside has and miniredis has not is free.
func (s *Server) IsRegisteredCommand(cmd string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.taken(strings.ToUpper(cmd))
}

func (s *Server) taken(name string) bool {
	known, _ := s.builtIn(name)
	return s.handlers[name] != nil || known && !slices.Contains(overridable, name)
}

// IsReadOnlyCommand reports whether a command has ReadOnlyOption, or Redis's flag readonly.
func (s *Server) IsReadOnlyCommand(cmd string) bool {
	if _, h := s.find(strings.ToUpper(cmd)); h != nil {
		return h.readOnly
	}
	_, readOnly := s.builtIn(cmd)
	return readOnly
}

func (s *Server) builtIn(name string) (known, readOnly bool) {
	if s.bare {
		return false, false
	}
	return s.backend.core().LookupCommand(name)
}

func (s *Server) find(name string) (Hook, *cmdMeta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hook, s.handlers[name]
}

// Dispatch answers a command as if the peer had sent it. For a connected peer its hook or handler calls it.
func (s *Server) Dispatch(c *Peer, args []string) {
	if len(args) == 0 {
		c.WriteError("ERR empty command")
		return
	}
	name := strings.ToUpper(args[0])
	hook, h := s.find(name)
	if c.guest != nil && (hook != nil || h != nil) {
		c.guest.Watch()
	}
	switch {
	case hook != nil && hook(c, name, args[1:]...):
	case h != nil:
		s.commands.Add(1)
		h.handler(c, name, args[1:])
		c.switchProtocol()
	case s.bare:
		c.WriteError(unknownCommandError(args))
	default:
		s.runBuiltIn(c, args)
	}
}

func (s *Server) runBuiltIn(c *Peer, words []string) {
	if known, _ := s.builtIn(words[0]); known {
		s.commands.Add(1)
	}
	if c.run != nil {
		c.run(words)
		return
	}
	s.backend.admit()
	var reply string
	if err := c.local.Atomically(s.backend.core(), c.proto(), func(do server.Do) { reply = string(do(words...)) }); err != nil {
		c.WriteError("ERR " + err.Error())
	}
	c.WriteRaw(reply)
}

// unknownCommandError is the error of a bare server, as Redis before 7 words it.
func unknownCommandError(words []string) string {
	var b strings.Builder
	b.WriteString("ERR unknown command `" + words[0] + "`, with args beginning with: ")
	for _, w := range words[1:min(len(words), 21)] {
		b.WriteString("`" + w + "`, ")
	}
	return b.String()
}
