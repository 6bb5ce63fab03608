package resp

import "github.com/residedb/reside/internal/server"

// A Hook intercepts connections and commands before the server handles them, for example to log commands or to
// inject faults in a test. It is an interface with these methods:
//
//	Connect(remote net.Addr) bool   // reports whether to accept a new client; false closes the connection
//	Command(c Call) Verdict         // decides how the command is handled
//
// The methods are called concurrently. A call blocks only the client that it concerns. Inside MULTI, Command is
// called for each command as it is queued, and once more for EXEC.
type Hook = server.Hook

// A ScriptHook is a Hook that also observes the commands that scripts call. It has one more method:
//
//	Called(c Call, keys [][]byte, line int)   // c is about to run at line; keys is the script's KEYS
//
// Called runs inside the script's transaction and must not use the store. It may see a command more than once,
// because a script restarts when it needs to lock an additional key.
type ScriptHook = server.ScriptHook

// A Call is a command that a client has sent and that has not run yet. It is valid only until Hook.Command returns.
// Its fields are:
//
//	ClientID   int64      // CLIENT ID
//	Remote     net.Addr   // the client's address
//	ClientName string     // the name from CLIENT SETNAME or HELLO SETNAME, or ""
//	DB         int        // the client's selected database
//	Name       string     // in lower case; a subcommand is written "config|get"
//	Args       [][]byte   // the command name and arguments; must not be modified or retained
//	Refused    string     // the error that the client gets regardless of the hook, or ""
//
// Its methods are:
//
//	Keys() [][]byte              // the key arguments; for EXEC, those of all queued commands
//	Elements(key []byte) int     // the number of elements in the collection at key
//	Refusable(err string) bool   // whether Redis would reject the command in the state that
//	                             // err describes, such as "LOADING ..."
type Call = server.Call

// A Verdict is a Hook's decision about a command. The zero value runs the command normally. The fields can be
// combined: an error reply can be delayed and then truncated.
//
//	Delay time.Duration   // delays the command, on the store's clock
//	Error string          // an error reply (code and message) to send instead of running the command
//	Cut   Cut             // closes the connection
type Verdict = server.Verdict

// A Cut is the point at which a Verdict closes the connection.
type Cut = server.Cut

// The values of Cut. Replies to earlier commands are sent before the connection is closed.
const (
	CutNever  = server.CutNever  // keep the connection open
	CutBefore = server.CutBefore // close it without running the command
	CutAfter  = server.CutAfter  // run the command, but send no reply
	CutWithin = server.CutWithin // run the command, and send the first half of the reply
)
