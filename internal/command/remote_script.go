package command

import (
	"bytes"
	"context"
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// A Lua is a script to run on a remote server.
type Lua struct {
	Source, SHA string
	ReadOnly    bool // it is sent with EVALSHA_RO, which needs no write permission
	Timed       bool // the last element of its reply is the server's time
	ReadsTime   bool // it may return NoTime
	// NoWrites means that it changes nothing, although it is sent with EVALSHA.
	NoWrites bool
	// Unrepeatable means that it may have had an effect when a full server refuses one of its writes.
	Unrepeatable bool
	user         bool
}

// NoTime is the error that Reside's scripts return if redis.pcall('TIME') fails. Such a script must have a key and must
// not have changed anything, because a remote store runs it again with a substitute for TIME.
const NoTime = "NOTIME Reside cannot call TIME"

// NewLua returns a Lua script that Reside itself runs on a remote server. Such a script must not fail after it has
// written, so that an error means that nothing changed, as for a command.
func NewLua(source string) *Lua {
	sum := sha1.Sum([]byte(source))
	return &Lua{Source: source, SHA: hex.EncodeToString(sum[:]), ReadsTime: strings.Contains(source, NoTime)}
}

// returnedCode marks an error that a user's script has returned. The file mark_error.lua repeats it.
const returnedCode = "SCRIPTERROR"

// NewUserLua returns a user's Lua script, prepared for a remote server. A user's script can write and then return
// any error, even one that looks as if the server had refused to run the script. The client must not mistake that
// for a call that had no effect. NewUserLua therefore wraps the source in code that prefixes every error the script
// returns with returnedCode; see Lua.Returned. The wrapper does not change line numbers.
func NewUserLua(source string) *Lua {
	shebang := ""
	if strings.HasPrefix(source, "#!") {
		shebang, source, _ = strings.Cut(source, "\n")
		shebang += "\n"
	}
	s := NewLua(shebang + "local reply = (function(...) " + source + "\nend)() " + markErrorSource)
	s.user = true
	s.NoWrites = strings.Contains(shebang, "no-writes")
	return s
}

// Returned reports whether reply, an error reply, is an error value that a user's script returned. If so, it also
// returns the text without the prefix that NewUserLua's wrapper added.
func (s *Lua) Returned(reply []byte) (text []byte, ok bool) {
	text, ok = bytes.CutPrefix(reply, []byte(returnedCode))
	return bytes.TrimPrefix(text, []byte(" ")), ok && s.user
}

// Raised reports whether reply, an error reply, was raised while a user's script ran. It recognizes such a reply by
// the script position that servers append to it.
func (s *Lua) Raised(reply []byte) bool { return s.user && bytes.Contains(reply, []byte(" script: ")) }

// eval runs s with the call's keys as KEYS and args as ARGV.
func (c *remoteCall) eval(s *Lua, args ...[]byte) (reply.Value, error) {
	argv := [][]byte{bytesOf(s.SHA), formatInt(int64(len(c.Keys)))}
	for _, k := range c.Keys {
		argv = append(argv, k.B)
	}
	c.Script = s
	c.Blocking = false
	name := "evalsha"
	if s.ReadOnly {
		name = "evalsha_ro"
	}
	return c.add(name, append(argv, args...)...).do()
}

// EvalOptions control where a script runs. The zero value runs it on the primary, and waits through a failover.
type EvalOptions struct {
	Stale          bool // a read-only script may run on a replica
	FailsOnReplica bool // see Request
}

// The descriptions of a call of a script.
var (
	evalInfo         = Info{Name: "eval", Flags: Write}
	evalReadOnlyInfo = Info{Name: "eval_ro"}
	evalStaleInfo    = Info{Name: "eval_ro", Flags: ReadOnly}
)

// Eval runs s on t's remote server.
func Eval(ctx context.Context, t *Target, s *Lua, keys []engine.Key, args [][]byte, o EvalOptions) (reply.Value, error) {
	if client, _ := t.Client(); client.InTx(ctx) {
		return reply.Value{}, engine.ErrInTx
	}
	info := &evalInfo
	switch {
	case s.ReadOnly && o.Stale:
		info = &evalStaleInfo
	case s.ReadOnly:
		info = &evalReadOnlyInfo
	}
	c := newRemoteCall(ctx, t, info, keys)
	defer remoteCalls.Put(c)
	c.FailsOnReplica = o.FailsOnReplica
	return c.eval(s, args...)
}
