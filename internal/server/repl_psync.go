package server

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/repl/replica"
)

func syncDefs() []command.Command {
	const flags = command.NoAsyncLoading | command.Admin | command.NoMulti | command.NoScript
	return []command.Command{
		command.DefineSession(command.Info{Name: "replconf", Group: "server", Since: "3.0.0", Flags: command.Admin | connectionFlags | command.AllowBusy,
			Scope: command.ScopeRefused, Summary: "Configures a replica's connection to its primary."}, (*replconfArgs).walk, (*conn).replconf, &noReply),
		command.DefineSession(command.Info{Name: "psync", Group: "server", Since: "2.8.0", Flags: flags,
			Scope: command.ScopeRefused, Summary: "Starts replication from an offset, or with a full sync."}, (*psyncArgs).walk, (*conn).psync, &noReply),
		command.DefineSession(command.Info{Name: "sync", Group: "server", Since: "1.0.0", Flags: flags,
			Scope: command.ScopeRefused, Summary: "Starts replication with a full sync."},
			(*command.NoArgs).Walk, func(c *conn, _ command.NoArgs) (r reply.None, err error) { return r, c.becomeReplica("", 0) }, &noReply),
	}
}

type replconfArgs struct{ words [][]byte }

func (a *replconfArgs) walk(w *arg.Walker) {
	if w.Describing() {
		w.Variadic()
		return
	}
	w.AnyList("option", &a.words)
}

func (c *conn) replconf(a replconfArgs) (r reply.None, err error) {
	if len(a.words)%2 != 0 {
		return r, arg.ErrSyntax
	}
	for words := a.words; len(words) > 0; words = words[2:] {
		switch lower(words[0]) {
		case "ack":
			c.acknowledged(words)
			return r, nil
		case "getack":
			return r, nil
		case "guard":
			if lower(words[1]) != "clear" {
				return r, arg.ErrSyntax
			}
			c.srv.repl.Confirm()
			continue
		}
		if err := describePeer(c.asPeer(), words[0], words[1]); err != nil {
			return r, err
		}
	}
	c.out.SimpleString("OK")
	return r, nil
}

// asPeer returns the client's REPLCONF settings, creating them on first use.
func (c *conn) asPeer() *repl.Peer {
	if c.peer == nil {
		c.peer = new(repl.Peer)
	}
	return c.peer
}

// acknowledged handles REPLCONF ACK offset [FACK offset] from a replica.
func (c *conn) acknowledged(words [][]byte) {
	var synced int64
	if len(words) > 2 && lower(words[2]) == "fack" {
		synced, _ = arg.ParseInt(words[3])
	}
	if offset, ok := arg.ParseInt(words[1]); ok && c.replica != nil {
		c.replica.Ack(offset, synced)
	}
}

func describePeer(peer *repl.Peer, option, value []byte) error {
	n, isInt := arg.ParseInt(value)
	name := lower(option)
	word := lower(value)
	switch {
	case !isInt && (name == "listening-port" || name == "rdb-only"):
		return arg.ErrNotInt
	case name == "listening-port":
		peer.Port = int(n)
	case name == "rdb-only" && n != 0 && n != 1:
		return errLocal
	case name == "rdb-only":
		peer.RDBOnly = n == 1
	case name == "rdb-filter-only" && word != "" && word != "functions":
		return arg.Errf("Unsupported rdb-filter-only option: %s", value)
	case name == "rdb-filter-only":
		peer.NoKeys = true
	case name == "ip-address":
		if err := checkHost(word); err != nil {
			return err
		}
		peer.Host = string(value)
	case name == "capa":
		addCapability(peer, word)
	case name == "version": // sent by Valkey and Reside, not by Redis
		peer.Version = max(peer.Version, propagate.Redis72)
	default:
		return arg.Errf("Unrecognized REPLCONF option: %s", option)
	}
	return nil
}

// addCapability records a capability of a replica. Unknown ones are ignored, as in Redis.
func addCapability(p *repl.Peer, word string) {
	if name, ok := strings.CutPrefix(word, replica.Capability); ok {
		p.Name = name
		p.Version = max(p.Version, propagate.Redis80)
	}
	if word == replica.Redis88Capability {
		p.Version = propagate.Redis88
	}
	if text, ok := strings.CutPrefix(word, replica.ClaimCapability); ok {
		if w, ok := repl.ParseWrite(text); ok {
			p.Claim = &w
		}
	}
	p.EndMark = p.EndMark || word == "eof"
	p.NewID = p.NewID || word == "psync2"
	p.Modules = p.Modules || word == replica.ModulesCapability
	p.Guarded = p.Guarded || word == replica.GuardCapability
}

type psyncArgs struct {
	id   []byte
	next int64 // 1-based offset of the first requested byte
	more [][]byte
}

func (a *psyncArgs) walk(w *arg.Walker) {
	w.Bytes("replicationid", &a.id)
	w.Int("offset", &a.next)
	if w.Describing() {
		w.Variadic()
		return
	}
	w.AnyList("option", &a.more)
}

func (c *conn) psync(a psyncArgs) (r reply.None, err error) {
	if len(a.more) > 0 && lower(a.more[0]) == "failover" {
		if err := c.takeOver(lower(a.id)); err != nil {
			return r, err
		}
	}
	return r, c.becomeReplica(cmp.Or(lower(a.id), "?"), max(a.next, -1)-1)
}

// takeOver handles PSYNC FAILOVER: it promotes this replica to primary if id matches its replication ID.
func (c *conn) takeOver(id string) error {
	switch st := c.srv.repl.Status(); {
	case st.Link == nil:
		return arg.Errf("PSYNC FAILOVER can't be sent to a master.")
	case st.ID != id:
		return arg.Errf("PSYNC FAILOVER replid must match my replid.")
	}
	return c.srv.repl.Promote(c.srv.ctx, nil)
}

// becomeReplica handles SYNC or PSYNC by turning the client into a replica. id and offset are the position from
// which it asks to continue; it gets a full sync if that is not possible. From then on the server still reads the
// client's commands, but sends it the replication stream instead of replies.
func (c *conn) becomeReplica(id string, offset int64) error {
	if c.subs != nil || c.tracker != nil {
		return arg.Errf("SYNC and PSYNC are invalid with pending output")
	}
	q := repl.Request{Peer: *c.asPeer(), ID: id, Offset: offset}
	host, _ := hostAndPort(c.addr())
	q.Host = cmp.Or(q.Host, host)
	q.Address = net.JoinHostPort(q.Host, strconv.Itoa(q.Port))
	p, err := c.srv.repl.Join(q, replicaConn{c})
	if err != nil {
		return arg.Error{Code: repl.RefusalCode, Text: fmt.Sprint(err)}
	}
	c.flush()
	c.update(func() { c.replica = p })
	c.mute = skipEvery
	c.idleTimeout.subscribed.Store(true)
	c.srv.goContained("replication", p.Serve)
	return nil
}

// replicaConn adapts a conn to repl.Conn.
type replicaConn struct{ conn *conn }

func (l replicaConn) Write(b []byte) (int, error) {
	n, err := l.conn.net.Write(b)
	if taken := l.conn.sock.NotifyDrained(0); taken != nil {
		<-taken
	}
	return n, err
}

func (l replicaConn) Cut() { l.conn.disconnect() }

func (l replicaConn) Limit() (hard, soft int64, within time.Duration) {
	limit := l.conn.srv.settings.Load().output[replicaClass]
	return limit.hard, limit.soft, limit.within
}
