package standin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/server"
)

// A Cmd is a command handler. It receives the command name in upper case.
type Cmd func(c *Peer, cmd string, args []string)

// A Hook is called before each command. It returns true if it has handled the command.
type Hook func(*Peer, string, ...string) bool

// A CmdOption configures a command passed to Server.Register.
type CmdOption func(*cmdMeta)

type cmdMeta struct {
	handler  Cmd
	readOnly bool
}

// ReadOnlyOption marks a command as read-only, so that read-only scripts may call it.
func ReadOnlyOption() CmdOption { return func(m *cmdMeta) { m.readOnly = true } }

// overridable lists the commands that miniredis lacks, other than those of modules, whose names contain a dot. Existing
// tests register their own handlers for them, which must take precedence.
var overridable = []string{
	"ASKING", "BGREWRITEAOF", "BGSAVE", "BITFIELD", "BITFIELD_RO", "CONFIG", "DEBUG", "FAILOVER", "FCALL", "FCALL_RO",
	"FUNCTION", "GEOHASH", "GEOSEARCHSTORE", "HEXPIRETIME", "HGETDEL", "HGETEX", "HPEXPIRE", "HPEXPIREAT",
	"HPEXPIRETIME", "LASTSAVE", "LCS", "MIGRATE", "PFDEBUG", "PFSELFTEST", "PSYNC", "READONLY", "READWRITE", "REPLCONF", "REPLICAOF",
	"RESET", "RESTORE-ASKING", "ROLE", "SAVE", "SHUTDOWN", "SLAVEOF", "SORT", "SORT_RO", "SPUBLISH", "SSUBSCRIBE", "SUBSTR",
	"SUNSUBSCRIBE", "SYNC", "WAITAOF", "XSETID", "ZRANGESTORE",
	"ACL", "DELIFEQ", "DIGEST", "INCREX", "LATENCY", "LOLWUT", "MODULE", "MONITOR", "MSETEX", "SLOWLOG",
	"XCFGSET", "XDELEX", "XIDMPRECORD", "XNACK",
}

// SetPreHook sets the hook that is called before each command. A nil h removes it.
func (s *Server) SetPreHook(h Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = h
}

// Register adds f as the handler for cmd. It returns an error if IsRegisteredCommand(cmd) is true.
func (s *Server) Register(cmd string, f Cmd, options ...CmdOption) error {
	name := strings.ToUpper(cmd)
	h := &cmdMeta{handler: f}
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

// IsRegisteredCommand reports whether cmd is a registered or built-in command. It returns false for built-in
// commands that the original miniredis lacks, so that tests can still register them.
func (s *Server) IsRegisteredCommand(cmd string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.taken(strings.ToUpper(cmd))
}

func (s *Server) taken(name string) bool {
	known, _ := s.builtIn(name)
	reserved := known && !slices.Contains(overridable, name) && !strings.Contains(name, ".")
	return s.handlers[name] != nil || reserved
}

// IsReadOnlyCommand reports whether cmd was registered with ReadOnlyOption, or is a built-in command with Redis's
// readonly flag.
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

// Dispatch runs the command in args as if c had sent it. If c has a connection, Dispatch must be called from its
// hook or handler.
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

// unknownCommandError returns the "unknown command" error for words, in the format of Redis before version 7. It is
// used by servers without built-in commands.
func unknownCommandError(words []string) string {
	var b strings.Builder
	b.WriteString("ERR unknown command `" + words[0] + "`, with args beginning with: ")
	for _, w := range words[1:min(len(words), 21)] {
		b.WriteString("`" + w + "`, ")
	}
	return b.String()
}
