package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// Errors of a sentinel, with Redis's texts.
var (
	errNoSuchMaster    = arg.Errf("No such master with that name")
	errSentinelPublish = arg.Errf("Only HELLO messages are accepted by Sentinel instances.")
)

// sentinelTable returns the command table of a server that acts as a Sentinel.
var sentinelTable = sync.OnceValue(func() *command.Table {
	inherited := strings.Fields("acl auth client command hello ping psubscribe punsubscribe quit subscribe unsubscribe")
	defs := slices.DeleteFunc(sessionDefs(), func(c command.Command) bool {
		parent, _, _ := strings.Cut(c.Name, "|")
		return !slices.Contains(inherited, parent)
	})
	for i := range defs {
		defs[i].Cost = command.CostUnbounded // a sentinel runs no command inline
	}
	return command.NewTable(append(defs, sentinelDefs()...))
})

// sentinel returns the Sentinel that the server acts as, or nil.
func (s *Server) sentinel() *Sentinel {
	if c := s.opt.Cluster; c != nil && c.isSentinel {
		return c.group.sentinel
	}
	return nil
}

// sentinelDef defines a command of a sentinel. params holds the names of its arguments, separated by spaces.
func sentinelDef(name, since, params, summary string, op func(s *Sentinel, c *conn, args [][]byte) (replyFunc, error)) command.Command {
	names := strings.Fields(params)
	walk := func(a *namesArgs, w *arg.Walker) {
		a.names = make([][]byte, len(names))
		for i, name := range names {
			w.Bytes(name, &a.names[i])
		}
	}
	info := command.Info{Name: name, Group: "sentinel", Since: since, Flags: command.Admin | connectionFlags, Summary: summary}
	return command.DefineSession(info, walk, func(c *conn, a namesArgs) (replyFunc, error) { return op(c.srv.sentinel(), c, a.names) }, &funcCodec)
}

// masterDef defines a subcommand of SENTINEL whose only argument must be the master name.
func masterDef(name, since, summary string, op func(*Sentinel, *conn) replyFunc) command.Command {
	return sentinelDef("sentinel|"+name, since, "master-name", summary, func(s *Sentinel, c *conn, args [][]byte) (replyFunc, error) {
		if string(args[0]) != s.name {
			return nil, errNoSuchMaster
		}
		return op(s, c), nil
	})
}

func sentinelDefs() []command.Command {
	return []command.Command{
		sentinelDef("role", "2.8.12", "", "Returns the names of the monitored primaries.", (*Sentinel).role),
		command.DefineSession(command.Info{Name: "info", Group: "server", Since: "1.0.0", ACL: "dangerous", Summary: "Describes the sentinel."},
			(*infoArgs).walk, (*conn).info, &reply.Codec[string]{Put: (*wire.Writer).BulkString}),
		sentinelDef("publish", "2.0.0", "channel message", "Fails, because only sentinels may publish.",
			func(*Sentinel, *conn, [][]byte) (replyFunc, error) { return nil, errSentinelPublish }),
		command.DefineSession(command.Info{Name: "sentinel", Group: "sentinel", Since: "2.8.4", Summary: "A container for the commands of Sentinel."},
			(*command.ContainerArgs).Walk, onlyContainer, &reply.OK),
		sentinelDef("sentinel|get-master-addr-by-name", "2.8.4", "master-name", "Returns the address of a primary.", (*Sentinel).address),
		sentinelDef("sentinel|masters", "2.8.4", "", "Describes all primaries.", (*Sentinel).masters),
		sentinelDef("sentinel|myid", "6.2.0", "", "Returns the ID of the sentinel.", (*Sentinel).myID),
		sentinelDef("sentinel|reset", "2.8.4", "pattern", "Counts the primaries whose names match.", (*Sentinel).reset),
		sentinelDef("sentinel|help", "6.2.0", "", "Lists the subcommands.", (*Sentinel).help),
		masterDef("master", "2.8.4", "Describes a primary.", func(s *Sentinel, _ *conn) replyFunc { return s.putPrimary }),
		masterDef("replicas", "5.0.0", "Describes the replicas.", func(s *Sentinel, _ *conn) replyFunc { return s.putReplicas }),
		masterDef("slaves", "2.8.0", "Describes the replicas.", func(s *Sentinel, _ *conn) replyFunc { return s.putReplicas }),
		masterDef("sentinels", "2.8.4", "Describes the other sentinels.", func(*Sentinel, *conn) replyFunc {
			return func(w *wire.Writer) { w.Array(0) }
		}),
		masterDef("ckquorum", "2.8.4", "Checks that a failover is possible.", func(*Sentinel, *conn) replyFunc {
			return func(w *wire.Writer) {
				w.SimpleString("OK 1 usable Sentinels. Quorum and failover authorization can be reached")
			}
		}),
		masterDef("failover", "2.8.4", "Promotes a replica.", func(s *Sentinel, c *conn) replyFunc {
			c.sock.HandOver()
			s.Failover()
			return func(w *wire.Writer) { w.SimpleString("OK") }
		}),
	}
}

func (s *Sentinel) role(*conn, [][]byte) (replyFunc, error) {
	return func(w *wire.Writer) {
		w.Array(2)
		w.BulkString("sentinel")
		w.Array(1)
		w.BulkString(s.name)
	}, nil
}

func (s *Sentinel) address(_ *conn, args [][]byte) (replyFunc, error) {
	if string(args[0]) != s.name {
		return (*wire.Writer).NullArray, nil
	}
	m := s.group.Map()
	primary := m.Node(m.PrimaryOf(0))
	return func(w *wire.Writer) {
		w.Array(2)
		w.BulkString(primary.Host)
		w.BulkString(strconv.Itoa(primary.Port))
	}, nil
}

func (s *Sentinel) masters(*conn, [][]byte) (replyFunc, error) {
	return func(w *wire.Writer) {
		w.Array(1)
		s.putPrimary(w)
	}, nil
}

func (s *Sentinel) myID(*conn, [][]byte) (replyFunc, error) {
	return func(w *wire.Writer) { w.BulkString(s.srv.runID) }, nil
}

// reset implements SENTINEL RESET. There is no state to forget.
func (s *Sentinel) reset(_ *conn, args [][]byte) (replyFunc, error) {
	return func(w *wire.Writer) { w.Int(orElse[int64](glob.Match(args[0], []byte(s.name)), 1, 0)) }, nil
}

func (*Sentinel) help(c *conn, _ [][]byte) (replyFunc, error) {
	var lines []string
	for _, sub := range c.table.Find("sentinel").Subcommands() {
		name := strings.ToUpper(strings.TrimPrefix(sub.Meta().Name, "sentinel|"))
		for _, a := range sub.Spec.Arguments {
			name += " <" + a.Name + ">"
		}
		if name != "HELP" { // command.Help adds it
			lines = append(lines, name, "    "+sub.Meta().Summary)
		}
	}
	return func(w *wire.Writer) { reply.Lines.Put(w, command.Help("SENTINEL", lines...)) }, nil
}

func (s *Sentinel) putPrimary(w *wire.Writer) {
	m := s.group.Map()
	s.putNode(w, m.PrimaryOf(0), s.name, "master", fmt.Sprintf("config-epoch %d num-slaves %d num-other-sentinels 0 "+
		"quorum 1 failover-timeout 180000 parallel-syncs 1", s.epoch.Load(), m.Len()-1))
}

func (s *Sentinel) putReplicas(w *wire.Writer) {
	m := s.group.Map()
	primary := m.Node(m.PrimaryOf(0))
	replicas := m.Replicas(m.PrimaryOf(0))
	w.Array(len(replicas))
	for _, i := range replicas {
		s.putNode(w, i, m.Node(i).Addr(), "slave", fmt.Sprintf("master-link-down-time 0 master-link-status ok master-host %s "+
			"master-port %d slave-priority 100 slave-repl-offset 0 replica-announced 1", primary.Host, primary.Port))
	}
}

// putNode writes the description of a healthy node. more holds the fields that depend on the role, and their values,
// separated by spaces.
func (s *Sentinel) putNode(w *wire.Writer, node int, name, role, more string) {
	n := s.group.Map().Node(node)
	words := strings.Fields(fmt.Sprintf("name %s ip %s port %d runid %s flags %[5]s link-pending-commands 0 link-refcount 1 "+
		"last-ping-sent 0 last-ok-ping-reply 0 last-ping-reply 0 down-after-milliseconds 30000 info-refresh 0 "+
		"role-reported %[5]s role-reported-time 0 %s", name, n.Host, n.Port, s.group.servers[node].runID, role, more))
	w.Map(len(words) / 2)
	for _, word := range words {
		w.BulkString(word)
	}
}

// sentinelSections lists the sections of a sentinel's INFO.
var sentinelSections = []infoSection{
	{"Server", true, infoServer}, {"Clients", true, infoClients}, {"Stats", true, infoStats}, {"CPU", true, infoCPU},
	{"Sentinel", true, infoSentinel},
}

func infoSentinel(r *report) {
	s := r.conn.srv.sentinel()
	m := s.group.Map()
	r.line("sentinel_masters", 1)
	r.line("sentinel_tilt", 0)
	r.line("sentinel_tilt_since_seconds", -1)
	r.line("sentinel_running_scripts", 0)
	r.line("sentinel_scripts_queue_length", 0)
	r.line("sentinel_simulate_failure_flags", 0)
	r.line("master0", fmt.Sprintf("name=%s,status=ok,address=%s,slaves=%d,sentinels=1", s.name, m.Node(m.PrimaryOf(0)).Addr(), m.Len()-1))
}
