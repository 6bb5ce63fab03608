package server

import (
	"net"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A Hook observes clients and their commands before the server handles them, and may inject faults. Its methods are
// called concurrently from the connections' goroutines, with no locks held. A client's next command waits until
// they return.
type Hook interface {
	// Connect reports whether to accept a new connection. A rejected connection is closed immediately, with a reset
	// on TCP.
	Connect(remote net.Addr) bool
	// Command decides what to do with a command. In MULTI it is called when each command is queued, and once more
	// for EXEC.
	Command(c Call) Verdict
}

// A Call is a command that a client has sent and that has not run yet.
type Call struct {
	ClientID   int64    // CLIENT ID
	Remote     net.Addr // the client's address
	ClientName string   // set by CLIENT SETNAME or HELLO SETNAME; "" if none
	DB         int
	Name       string   // lower case; a subcommand has the form "config|get"
	Args       [][]byte // the command name and all arguments; valid until Command returns
	Refused    string   // the error that the client gets regardless of the verdict; "" if none

	conn *conn
	cmd  *command.Named // nil for an unknown command
}

// A Verdict tells the server what to do with a command. The zero value runs it normally. The fields combine: for
// example, an error reply can be both delayed and cut off.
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

// A Cut is the point in a command at which the connection is closed.
type Cut uint8

// The values of Cut. Replies to earlier commands are always sent first.
const (
	CutNever  Cut = iota
	CutBefore     // the command is not run
	CutAfter      // the command runs, but no reply is sent
	CutWithin     // the command runs, and the first half of its reply is sent
)

// Keys returns the command's key arguments. For EXEC it returns the keys of all queued commands. The slices are
// valid as long as Args is.
func (c Call) Keys() (keys [][]byte) {
	for cmd, argv := range c.each() {
		for _, k := range c.conn.keysIn(cmd, argv) {
			keys = append(keys, argv[k.at])
		}
	}
	return keys
}

// each yields the command with its arguments. For EXEC it then yields each queued command.
func (c Call) each() func(yield func(*command.Named, [][]byte) bool) {
	return func(yield func(*command.Named, [][]byte) bool) {
		if c.cmd == nil || !c.cmd.Spec.CheckArity(len(c.Args)) || !yield(c.cmd, c.Args) {
			return
		}
		if m := c.conn.multi; m != nil && c.cmd.Meta().Flags.Has(command.RunsQueue) {
			for _, q := range m.queue {
				if !yield(q.cmd, q.argv) {
					return
				}
			}
		}
	}
}

// Refusable reports whether Redis could reject the command with the error err, such as "LOADING ...". For example,
// LOADING applies to all but a few commands, and READONLY only to writes. An error with an unknown code applies to
// any command.
func (c Call) Refusable(err string) bool {
	code, _, _ := strings.Cut(err, " ")
	if code == "OOM" {
		return c.cmd != nil && c.conn.needs(c.cmd).Has(runner.Grows)
	}
	for cmd := range c.each() {
		if refuses(code, cmd) {
			return true
		}
	}
	return false
}

// refuses reports whether Redis could reject cmd with the given error code.
func refuses(code string, cmd *command.Named) bool {
	flags := cmd.Meta().Flags
	switch code {
	case "LOADING":
		return !flags.Has(command.Loading)
	case "MASTERDOWN":
		return !flags.Has(command.Stale)
	case "BUSY":
		return !flags.Has(command.AllowBusy)
	case "NOAUTH":
		return !flags.Has(command.NoAuth)
	case "READONLY", "NOREPLICAS":
		return flags.Has(command.Write)
	case "MISCONF":
		return flags.Has(command.Write) || cmd.Meta().Name == "ping"
	}
	return !isClusterError(code) || len(cmd.Spec.Keys) > 0
}

// isClusterError reports whether code is the code of a cluster routing error.
func isClusterError(code string) bool {
	switch code {
	case "MOVED", "ASK", "TRYAGAIN", "CROSSSLOT", "CLUSTERDOWN":
		return true
	}
	return false
}

// callHook passes a command to Options.Hook, which may inject faults, and waits for any delay that the hook
// requests. The parameter refused is the error with which earlier checks rejected the command, or nil. The Cut
// result says whether, and at which stage of the command, to close the connection. A non-nil error must be sent
// instead of running the command; refused takes precedence over an error that the hook injects.
func (c *conn) callHook(cmd *command.Named, argv [][]byte, refused error) (Cut, error) {
	if refused == errDisconnected {
		return CutNever, refused
	}
	call := c.toHook(cmd, argv)
	if refused != nil {
		call.Refused = command.ErrorText(refused)
	}
	v := c.hook.Command(call)
	if v.Delay > 0 && !c.delay(v.Delay) {
		return CutBefore, errDisconnected
	}
	if refused == nil && v.Error != "" {
		code, text, _ := strings.Cut(v.Error, " ")
		refused = arg.Error{Code: code, Text: text}
	}
	if refused == nil && v.Cut != CutBefore && c.router != nil {
		refused = c.router.pin(cmd, argv)
	}
	return v.Cut, refused
}

// toHook returns the Call that describes a command to Options.Hook.
func (c *conn) toHook(cmd *command.Named, argv [][]byte) Call {
	call := Call{ClientID: c.id, Remote: c.net.RemoteAddr(), ClientName: c.name, DB: c.db, Args: argv, conn: c, cmd: cmd}
	if cmd != nil {
		call.Name = cmd.Meta().Name
	} else {
		call.Name = lower(argv[0])
	}
	return call
}

// delay flushes pending replies and then sleeps for d. It reports false if the flush fails or the connection is
// killed in the meantime.
func (c *conn) delay(d time.Duration) bool {
	if !c.flush() {
		return false
	}
	c.sock.HandOver()
	over := make(chan struct{})
	timer := afterWait(c.srv.eng.Clock(), d, func() { close(over) })
	defer timer.Stop()
	select {
	case <-over:
		c.beginBatch()
		return true
	case <-c.killedCh:
		return false
	}
}

// truncateReply drops all or half of the running command's reply, according to cut, and makes the connection close.
func (c *conn) truncateReply(cut Cut) {
	keep := 0
	n := c.out.Len() - c.mark
	if cut == CutWithin {
		keep = n / 2
	}
	c.out.Buf = c.out.Buf[:c.mark+keep]
	c.pushes.accept(false)
	c.quit = true
}

// refuse closes a rejected connection, with a reset on TCP.
func refuse(nc net.Conn) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = nc.Close()
}

// A ScriptHook is a Hook that also observes the commands that scripts call.
type ScriptHook interface {
	Hook
	// Called is called before a script runs a command. keys are the script's KEYS, and line is the line in the
	// script, or 0 if unknown. A script that needs to lock another key restarts, and Called then sees its commands
	// again. The script's keys are locked during the call, so using the store from Called deadlocks.
	Called(c Call, keys [][]byte, line int)
}

// Elements returns the number of elements in the collection at key, which must be one of the command's keys. It
// returns 0 for a string or a missing key. It may be called only until the hook's method returns.
func (c Call) Elements(key []byte) (n int) {
	look := func(tx *engine.Tx) error {
		e, err := tx.LookupNoEffects(c.conn.key(key))
		if e != nil {
			n = elements(e)
		}
		return err
	}
	if tx := c.conn.tx; tx != nil {
		_ = look(tx) // if the key is not locked, the command itself restarts the script
		return n
	}
	if _, err := runner.RunKey(c.conn.srv.ctx, c.conn.eng, runner.SharedRead, c.conn.key(key), look); err != nil {
		return 0
	}
	return n
}

func elements(e *engine.Entry) int {
	switch {
	case e.Kind() == engine.Stream:
		return e.Stream().Entries()
	case e.Collection() != nil:
		return e.Collection().Len()
	}
	return 0
}
