package server

import (
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// clientInfo returns the command.Info of a CLIENT subcommand.
func clientInfo(name, since string, flags command.Flags, summary string) command.Info {
	return command.Info{Name: "client|" + name, Group: "connection", Since: since, Flags: connectionFlags | flags, ACL: "connection", Summary: summary}
}

func clientDefs() []command.Command {
	const admin, whole = command.Admin, command.Admin | command.WholeStore
	return []command.Command{
		command.DefineSession(command.Info{Name: "client", Group: "connection", Since: "2.4.0", Summary: "A container for commands about connections."},
			(*command.ContainerArgs).Walk, onlyContainer, &reply.OK),
		command.DefineSession(clientInfo("capa", "8.0.0", command.AllowBusy, "Declares capabilities of the client."), (*capaArgs).walk, (*conn).declare, &reply.OK),
		command.DefineSession(clientInfo("getname", "2.6.9", 0, "Returns the connection's name."), (*command.NoArgs).Walk, (*conn).clientName, &textOrNull),
		command.DefineSession(clientInfo("id", "5.0.0", 0, "Returns the connection's ID."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (int64, error) { return c.id, nil }, &reply.Int),
		command.DefineSession(clientInfo("info", "6.2.0", 0, "Describes the connection."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (string, error) { return c.describe(), nil }, &verbatim),
		command.DefineSession(clientInfo("kill", "2.4.0", whole, "Closes client connections."), (*killArgs).walk, (*conn).killClients, &killReply),
		command.DefineSession(clientInfo("list", "2.4.0", admin, "Describes connections."), (*listArgs).walk, (*conn).listClients, &verbatim),
		command.DefineSession(clientInfo("no-evict", "7.0.0", admin, "Exempts the connection from client eviction."), (*switchArgs).walk,
			func(c *conn, a switchArgs) (r reply.None, err error) {
				c.update(func() { c.noEvict = a.on() })
				return r, nil
			}, &reply.OK),
		command.DefineSession(clientInfo("no-touch", "7.2.0", 0, "Stops the connection's commands from updating LRU and LFU data."), (*switchArgs).walk,
			func(c *conn, a switchArgs) (r reply.None, err error) {
				c.update(func() { c.noTouch = a.on() })
				return r, nil
			}, &reply.OK),
		command.DefineSession(clientInfo("pause", "3.0.0", admin, "Pauses the commands of all clients for a time."), (*pauseArgs).walk, (*conn).pauseClients, &reply.OK),
		command.DefineSession(clientInfo("unpause", "6.2.0", admin, "Ends a pause."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (r reply.None, err error) {
				c.srv.pause.end()
				return r, nil
			}, &reply.OK),
		command.DefineSession(clientInfo("reply", "3.2.0", 0, "Enables, disables or skips replies to the client."), (*replyArgs).walk, (*conn).setReply, &reply.OK),
		command.DefineSession(clientInfo("setname", "2.6.9", 0, "Names the connection."), (*nameArgs).walk, (*conn).setName, &reply.OK),
		command.DefineSession(clientInfo("setinfo", "7.2.0", 0, "Records the name or version of the client library."), (*setInfoArgs).walk, (*conn).setInfo, &reply.OK),
		command.DefineSession(command.Info{Name: "client|help", Group: "connection", Since: "5.0.0", Flags: command.Loading | command.Stale, ACL: "connection",
			Summary: "Lists the subcommands."}, (*command.NoArgs).Walk, clientHelp, &reply.Lines),
		command.DefineSession(clientInfo("unblock", "5.0.0", whole, "Unblocks a blocked client."), (*unblockArgs).walk, (*conn).unblock, &reply.Flag),
	}
}

// onlyContainer is the handler of a container command, such as CLIENT, without a subcommand. The arity check
// prevents it from being called.
func onlyContainer(*conn, command.ContainerArgs) (r reply.None, err error) { return r, arg.ErrSyntax }

var textOrNull = reply.Codec[string]{Put: func(w *wire.Writer, s string) {
	if s == "" {
		w.Null()
	} else {
		w.BulkString(s)
	}
}}

var verbatim = reply.Codec[string]{Put: func(w *wire.Writer, s string) { w.Verbatim("txt", s) }}

func (c *conn) clientName(command.NoArgs) (string, error) { return c.name, nil }

type nameArgs struct{ name []byte }

func (a *nameArgs) walk(w *arg.Walker) {
	w.Bytes("connection-name", &a.name)
	if w.Decoding() {
		w.Fail(checkName(a.name))
	}
}

// checkName returns an error if a client name contains characters that would break the format of CLIENT LIST.
func checkName(name []byte) error {
	if !printable(name) {
		return arg.Errf("Client names cannot contain spaces, newlines or special characters.")
	}
	return nil
}

func printable(b []byte) bool {
	for _, c := range b {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}

func (c *conn) setName(a nameArgs) (r reply.None, err error) {
	c.update(func() { c.name = string(a.name) })
	return r, nil
}

type capaArgs struct{ names [][]byte }

func (a *capaArgs) walk(w *arg.Walker) { w.List("capability", &a.names) }

// declare implements Valkey's CLIENT CAPA. Unknown capabilities are ignored.
func (c *conn) declare(a capaArgs) (r reply.None, err error) {
	for _, name := range a.names {
		c.redirectable = c.redirectable || lower(name) == "redirect"
	}
	return r, nil
}

// redirection returns the REDIRECT error with which a standalone replica sends a client that has declared the
// capability to its primary, or nil if the replica handles the command itself. After READONLY it handles reads.
func (c *conn) redirection(flags command.Flags) error {
	if c.multi != nil && flags.Has(command.RunsQueue) {
		flags = c.multi.flags
	}
	if !c.srv.isReplica() {
		return nil
	}
	readsPrimary := flags.Has(command.ReadOnly) && !c.readsReplica
	if !flags.Has(command.Write) && !readsPrimary {
		return nil
	}
	if link := c.srv.repl.Status().Link; link != nil {
		return arg.Error{Code: "REDIRECT", Text: link.Address}
	}
	return nil
}

type setInfoArgs struct{ attr, value []byte }

func (a *setInfoArgs) walk(w *arg.Walker) {
	w.Bytes("attr", &a.attr)
	w.Bytes("value", &a.value)
}

func (c *conn) setInfo(a setInfoArgs) (r reply.None, err error) {
	var field *string
	attr := lower(a.attr)
	switch attr {
	case "lib-name":
		field = &c.libName
	case "lib-ver":
		field = &c.libVer
	default:
		return r, arg.Errf("Unrecognized option '%s'", a.attr)
	}
	if !printable(a.value) {
		return r, arg.Errf("%s cannot contain spaces, newlines or special characters.", attr)
	}
	c.update(func() { *field = string(a.value) })
	return r, nil
}

// switchArgs holds an ON or OFF argument.
type switchArgs struct{ mode uint8 }

func (a *switchArgs) walk(w *arg.Walker) { w.Word("enabled", &a.mode, "ON", "OFF") }
func (a *switchArgs) on() bool           { return a.mode == 1 }

type replyArgs struct{ mode uint8 }

func (a *replyArgs) walk(w *arg.Walker) { w.Word("action", &a.mode, "ON", "OFF", "SKIP") }

func (c *conn) setReply(a replyArgs) (r reply.None, err error) {
	switch a.mode {
	case 1:
		c.mute = repliesOn
	case 2:
		c.mute = skipEvery
	case 3:
		if c.mute == repliesOn {
			c.mute = skipNext
		}
	}
	return r, nil
}

type pauseArgs struct {
	millis int64
	has    bool
	mode   uint8
}

func (a *pauseArgs) walk(w *arg.Walker) {
	w.LateIntOr("timeout", &a.millis, arg.Errf("timeout is not an integer or out of range"))
	if w.Maybe(&a.has) {
		w.WordOr("mode", &a.mode, arg.Errf("CLIENT PAUSE mode must be WRITE or ALL"), "WRITE", "ALL")
	}
	if w.Decoding() && a.millis < 0 {
		w.Late(arg.ErrTimeoutNegative)
	}
	if w.Decoding() && a.millis > arg.MaxTimeout {
		w.Late(arg.ErrTimeoutRange)
	}
}

func (c *conn) pauseClients(a pauseArgs) (r reply.None, err error) {
	const longest = int64(1<<63-1) / int64(time.Millisecond)
	c.srv.pause.begin(time.Duration(min(a.millis, longest))*time.Millisecond, a.mode != 1)
	return r, nil
}

type unblockArgs struct {
	id   int64
	has  bool
	mode uint8
}

func (a *unblockArgs) walk(w *arg.Walker) {
	w.LateInt("client-id", &a.id)
	if w.Maybe(&a.has) {
		w.WordOr("unblock-type", &a.mode, arg.Errf("CLIENT UNBLOCK reason should be TIMEOUT or ERROR"), "TIMEOUT", "ERROR")
	}
}

func (c *conn) unblock(a unblockArgs) (ended bool, err error) {
	target := c.srv.client(a.id)
	if target == nil {
		return false, nil
	}
	why := int32(wokenTimeout)
	cause := errUnblockedTimeout
	if a.mode == 2 {
		why = wokenError
		cause = errUnblocked
	}
	err = c.withAllLocks(func(tx *engine.Tx) {
		ended = target.blocking.end(tx, why) || target.keyWait.unblock(cause)
	})
	if ended && why == wokenError { // also counts as a failed call of CLIENT UNBLOCK
		c.srv.stats.commands[c.cmd.Load()-1].failed.Add(1)
	}
	return ended, err
}

func clientHelp(*conn, command.NoArgs) ([]string, error) {
	return command.Help("CLIENT",
		"CACHING (YES|NO)", "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
		"CAPA <capability> [<capability> ...]", "    Declare capabilities of the client. With REDIRECT, a replica redirects",
		"    the client's data commands to its primary.",
		"GETREDIR", "    Return the client ID we are redirecting to when tracking is enabled.",
		"GETNAME", "    Return the name of the current connection.",
		"ID", "    Return the ID of the current connection.",
		"INFO", "    Return information about the current client connection.",
		"KILL <ip:port>", "    Kill connection made from <ip:port>.",
		"KILL <option> <value> [<option> <value> [...]]", "    Kill connections. Options are:",
		"    * ADDR (<ip:port>|<unixsocket>:0)", "      Kill connections made from the specified address",
		"    * LADDR (<ip:port>|<unixsocket>:0)", "      Kill connections made to specified local address",
		"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)", "      Kill connections by type.",
		"    * USER <username>", "      Kill connections authenticated by <username>.",
		"    * SKIPME (YES|NO)", "      Skip killing current connection (default: yes).",
		"    * ID <client-id>", "      Kill connections by client id.",
		"    * MAXAGE <maxage>", "      Kill connections that are at least <maxage> seconds old.",
		"LIST [options ...]", "    Return information about client connections. Options:",
		"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)", "      Return clients of specified type.",
		"    * ID <client-id> [<client-id> ...]", "      Return clients of specified IDs only.",
		"UNPAUSE", "    Stop the current client pause, resuming traffic.",
		"PAUSE <timeout> [WRITE|ALL]", "    Suspend all, or just write, clients for <timeout> milliseconds.",
		"REPLY (ON|OFF|SKIP)", "    Control the replies sent to the current connection.",
		"SETNAME <name>", "    Assign the name <name> to the current connection.",
		"SETINFO <option> <value>", "    Set client meta attr. Options are:",
		"    * LIB-NAME: the client lib name.", "    * LIB-VER: the client lib version.",
		"UNBLOCK <clientid> [TIMEOUT|ERROR]", "    Unblock the specified blocked client.",
		"TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]", "         [OPTIN] [OPTOUT] [NOLOOP]",
		"    Control server assisted client side caching.",
		"TRACKINGINFO", "    Report tracking status for the current connection.",
		"NO-EVICT (ON|OFF)", "    Protect current client connection from eviction.",
		"NO-TOUCH (ON|OFF)", "    Will not touch LRU/LFU stats when this mode is on."), nil
}
