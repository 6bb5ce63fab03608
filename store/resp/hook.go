package resp

import (
	"net"
	"time"

	"github.com/residedb/reside/internal/server"
)

// A Hook intercepts connections and commands before the server handles them, for example to log commands or to
// inject faults in a test. Its methods are called concurrently. A call blocks only the client that it concerns.
type Hook interface {
	// Connect reports whether to accept a new client. If it returns false, the connection is closed immediately, with
	// a reset on TCP.
	Connect(remote net.Addr) bool
	// Command decides how a command is handled. Inside MULTI, it is called for each command as it is queued, and once
	// more for EXEC.
	Command(c Call) Verdict
}

// A ScriptHook is a [Hook] that also observes the commands that scripts call.
type ScriptHook interface {
	Hook
	// Called is called before a script runs the command c. keys is the script's KEYS, and line is the line in the
	// script, or 0 if unknown.
	//
	// Called runs inside the script's transaction and must not use the store. It may see a command more than once,
	// because a script restarts when it needs to lock an additional key.
	Called(c Call, keys [][]byte, line int)
}

// A Call is a command that a client has sent and that has not run yet. It is valid only until the hook's method
// returns.
type Call struct {
	ClientID   int64    // CLIENT ID
	Remote     net.Addr // the client's address
	ClientName string   // the name from CLIENT SETNAME or HELLO SETNAME, or ""
	DB         int      // the client's selected database
	Name       string   // the command, in lower case; a subcommand is written "config|get"
	Args       [][]byte // the command name and arguments; must not be modified or retained
	Refused    string   // the error that the client gets regardless of the hook, or ""

	origin server.CallOrigin
}

func newCall(c server.Call) Call {
	return Call{c.ClientID, c.Remote, c.ClientName, c.DB, c.Name, c.Args, c.Refused, c.Origin}
}

// internal returns the parts of c that the methods of server.Call use.
func (c Call) internal() server.Call { return server.Call{Args: c.Args, Origin: c.origin} }

// Keys returns the command's key arguments. For EXEC it returns the keys of all queued commands. Like Args, they must
// not be modified or retained.
func (c Call) Keys() [][]byte { return c.internal().Keys() }

// Elements returns the number of elements in the collection at key, which must be one of the command's keys. It
// returns 0 for a string or a missing key.
func (c Call) Elements(key []byte) int { return c.internal().Elements(key) }

// Refusable reports whether Redis would reject the command in the state that err describes, such as "LOADING ...".
// For example, LOADING applies to all but a few commands, and READONLY only to writes. An error with an unknown code
// applies to any command.
func (c Call) Refusable(err string) bool { return c.internal().Refusable(err) }

// A Verdict is a [Hook]'s decision about a command. The zero value runs the command normally. The fields can be
// combined: an error reply can be delayed and then truncated.
type Verdict struct {
	// Delay postpones the command, as measured by the store's clock. As on a slow server, the command runs even if
	// the client has disconnected in the meantime.
	Delay time.Duration
	// Error, if set, is sent instead of running the command. It has the form "CODE text", without line breaks.
	// Inside MULTI it aborts the transaction, as a queueing error does in Redis.
	Error string
	// Cut closes the connection at the given point.
	Cut Cut
}

// A Cut is the point at which a [Verdict] closes the connection.
type Cut uint8

// The values of Cut. Replies to earlier commands are sent before the connection is closed.
const (
	CutNever  Cut = Cut(server.CutNever)  // keep the connection open
	CutBefore Cut = Cut(server.CutBefore) // close it without running the command
	CutAfter  Cut = Cut(server.CutAfter)  // run the command, but send no reply
	CutWithin Cut = Cut(server.CutWithin) // run the command, and send the first half of the reply
)

// adaptHook converts h, which may be nil, for package server. The result is a server.ScriptHook only if h is a
// ScriptHook, so that scripts do not describe their commands in vain.
func adaptHook(h Hook) server.Hook {
	switch h := h.(type) {
	case nil:
		return nil
	case ScriptHook:
		return &scriptHookAdapter{hookAdapter{h}, h}
	default:
		return &hookAdapter{h}
	}
}

// A hookAdapter implements server.Hook.
type hookAdapter struct{ hook Hook }

func (a *hookAdapter) Connect(remote net.Addr) bool { return a.hook.Connect(remote) }

func (a *hookAdapter) Command(c server.Call) server.Verdict {
	v := a.hook.Command(newCall(c))
	return server.Verdict{Delay: v.Delay, Error: v.Error, Cut: server.Cut(v.Cut)}
}

// VersionLimit returns the limit of a hook of package redistest, and 0 for other hooks.
func (a *hookAdapter) VersionLimit() server.VersionLimit {
	if h, ok := a.hook.(interface{ VersionLimit() server.VersionLimit }); ok {
		return h.VersionLimit()
	}
	return 0
}

// A scriptHookAdapter implements server.ScriptHook.
type scriptHookAdapter struct {
	hookAdapter
	scripts ScriptHook
}

func (a *scriptHookAdapter) Called(c server.Call, keys [][]byte, line int) {
	a.scripts.Called(newCall(c), keys, line)
}
