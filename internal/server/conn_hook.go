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

// A Hook observes clients and their commands before the server handles them, and may inject faults. It is documented
// in package store/resp. The server calls its methods from the connections' goroutines, with no locks held.
type Hook interface {
	Connect(remote net.Addr) bool
	Command(c Call) Verdict
}

// A Call is a command that a client has sent and that has not run yet. It is documented in package store/resp.
type Call struct {
	ClientID   int64
	Remote     net.Addr
	ClientName string
	DB         int
	Name       string
	Args       [][]byte
	Refused    string

	Origin CallOrigin
}

// A CallOrigin holds the server's state that the methods of a Call need.
type CallOrigin struct {
	conn *conn
	cmd  *command.Named // nil for an unknown command
}

// A Verdict tells the server what to do with a command. It is documented in package store/resp.
type Verdict struct {
	Delay time.Duration
	Error string
	Cut   Cut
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
		for _, k := range cmd.AppendExactKeys(nil, argv) {
			keys = append(keys, argv[k.At])
		}
	}
	return keys
}

// each yields the command with its arguments. For EXEC it then yields each queued command.
func (c Call) each() func(yield func(*command.Named, [][]byte) bool) {
	return func(yield func(*command.Named, [][]byte) bool) {
		if c.Origin.cmd == nil || !c.Origin.cmd.Spec.CheckArity(len(c.Args)) || !yield(c.Origin.cmd, c.Args) {
			return
		}
		if m := c.Origin.conn.multi; m != nil && c.Origin.cmd.Meta().Flags.Has(command.RunsQueue) {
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
		return c.Origin.cmd != nil && c.Origin.conn.needs(c.Origin.cmd).Has(runner.Grows)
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

// callHook passes a command to Options.Hook, which may inject faults. The parameter refused is the error with which
// earlier checks rejected the command, or nil.
func (c *conn) callHook(cmd *command.Named, argv [][]byte, refused error) Verdict {
	call := c.toHook(cmd, argv)
	if refused != nil {
		call.Refused = command.ErrorText(refused)
	}
	return c.hook.Command(call)
}

// applyVerdict waits for any delay that the hook requests, and then executes the command as v says. refused takes
// precedence over an error that the hook injects.
func (c *conn) applyVerdict(v Verdict, cmd *command.Named, argv, rest [][]byte, refused error) {
	if c.sock.Inline() && v != (Verdict{}) {
		c.postponed = func() { c.applyVerdict(v, cmd, argv, rest, refused) }
		return
	}
	if v.Delay > 0 && !c.delay(v.Delay) {
		c.execute(cmd, argv, rest, CutBefore, errDisconnected)
		return
	}

	err := refused
	if err == nil && v.Error != "" {
		code, text, _ := strings.Cut(v.Error, " ")
		err = arg.Error{Code: code, Text: text}
	}
	if err == nil && v.Cut != CutBefore && c.router != nil {
		err = c.router.pin(cmd, argv)
	}
	c.execute(cmd, argv, rest, v.Cut, err)
}

// toHook returns the Call that describes a command to Options.Hook.
func (c *conn) toHook(cmd *command.Named, argv [][]byte) Call {
	call := Call{ClientID: c.id, Remote: c.net.RemoteAddr(), ClientName: c.name, DB: c.db, Args: argv}
	call.Origin = CallOrigin{conn: c, cmd: cmd}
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

// A ScriptHook is a Hook that also observes the commands that scripts call. It is documented in package store/resp.
type ScriptHook interface {
	Hook
	Called(c Call, keys [][]byte, line int)
}

// Elements returns the number of elements in the collection at key, which must be one of the command's keys. It
// returns 0 for a string or a missing key. It may be called only until the hook's method returns.
func (c Call) Elements(key []byte) (n int) {
	conn := c.Origin.conn
	look := func(tx *engine.Tx) error {
		e, err := tx.LookupNoEffects(conn.key(key))
		if e != nil {
			n = elements(e)
		}
		return err
	}
	if tx := conn.tx; tx != nil {
		_ = look(tx) // if the key is not locked, the command itself restarts the script
		return n
	}
	if _, err := runner.RunKey(conn.srv.ctx, conn.eng, runner.SharedRead, conn.key(key), look); err != nil {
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
