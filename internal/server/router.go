package server

import (
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/repl"
)

// A membership is a server's place in a cluster. It is implemented by standalone, by member for a static slot map, and
// by shards for Raft. Its methods other than start are safe for concurrent use.
type membership interface {
	// start joins the cluster. It is called once, before the server has clients.
	start() error
	// newRouter returns the router of a new client, or nil outside a cluster.
	newRouter(*conn) router
	// configure is called after the configuration of the server's engine has changed.
	configure()

	// state describes the node. It takes no locks.
	state() nodeState
	// isReplica reports whether the cluster presents the node as a replica.
	isReplica() bool
	// view returns the cluster as CLUSTER presents it to a client.
	view(*conn) view
	// addLinks adds the replication links that ROLE and INFO report although they do not use PSYNC.
	addLinks(*repl.Status)
	// guaranteedReplicas returns the number of replicas that have every acknowledged write.
	guaranteedReplicas() int64
	// engines returns the engines that hold the node's data. The caller must not modify the slice.
	engines() []*engine.Engine
	// catalog returns the function libraries of these engines, for statistics.
	catalog() *scripting.Catalog
}

// A nodeState describes a cluster node. The zero value describes a standalone server.
type nodeState struct {
	clustered       bool
	partialCoverage bool // keys are served even if other slots are not
	quorumCommit    bool // replies and messages wait for a majority of nodes
	failed          bool // the node refuses connections
}

// A router decides whether a cluster node runs the commands of one client, and on which engine. Only the client's
// goroutine calls it. A command passes through route, run and end; a rejected command skips to end.
type router interface {
	// route sets the client's engine for a command, or returns a redirection or another error.
	route(cmd *command.Named, argv [][]byte) error
	// pin is called after the hook, which may have delayed the command. It returns an error if the route is outdated.
	pin(cmd *command.Named, argv [][]byte) error
	// readmit chooses another engine for a command whose engine has ended. See conn.lostFork.
	readmit(cmd *command.Named) error
	// run runs a command, and writes its reply unless it returns an error. args follow the command's name.
	run(cmd *command.Named, argv, args [][]byte) error
	// end is called after each command. cmd is nil if the command is unknown.
	end(cmd *command.Named)
	// awaitCommit waits until the buffered replies may be sent, and replaces those that may not with errors.
	awaitCommit()

	// admitInner returns an error if a command may not run inside EXEC. args follow the command's name.
	admitInner(cmd *command.Named, args [][]byte) error
	// admitScript returns an error if a script may not start, and reports whether it runs on a replica.
	admitScript(e *scripting.Evaluator) (replica bool, err error)
	// admitScriptCall returns an error if a script may not call a command.
	admitScriptCall(e *scripting.Evaluator, cmd *command.Named, argv [][]byte) error

	// notify reports a change in the client's state.
	notify(connEvent)
}

// A connEvent is a change in a client's state that its router may have to follow.
type connEvent uint8

const (
	eventBlocking         connEvent = iota // the running command is about to block
	eventTxStarted                         // EXEC or a script has started or restarted
	eventWatching                          // WATCH is about to add keys
	eventUnwatched                         // the client no longer watches any key
	eventSubscribing                       // the client is about to become a subscriber; subsMu is held
	eventTrackingChanged                   // the options of CLIENT TRACKING have changed
	eventRepliesDiscarded                  // the buffered replies will not be sent
	eventScriptStopped                     // a script has failed with scripting.ErrStopped
	eventClosing                           // the client is disconnecting
)

func (c *conn) notifyRouter(e connEvent) {
	if c.router != nil {
		c.router.notify(e)
	}
}

func (c *conn) commitsByQuorum() bool { return c.router != nil && c.srv.cluster.state().quorumCommit }

// lostFork reports whether err means that the running command had no effect because its fork has ended.
func (c *conn) lostFork(err error) bool {
	if err == nil || c.eng == c.srv.eng || c.commitPoint.Wrote {
		return false
	}
	return errors.Is(err, engine.ErrClosed) || errors.Is(err, engine.ErrNotLeader)
}

// routing is the state that a client's commands share with its router.
type routing struct {
	slot       int                // slot of the running command
	scriptSlot int                // the only slot that the running script may use, or noSlot
	asking     bool               // ASKING: the next command or transaction may use a slot that is being imported
	catalog    *scripting.Catalog // if not nil, the libraries that the running command covers

	// findPrefixed looks up a command that follows the prefix SHARD. It is nil unless the client is a peer.
	findPrefixed func(line [][]byte) (cmd *command.Named, argv, rest [][]byte, err error)
}

// useInScript records that the script e uses slot, or returns an error if it is confined to another.
func (r *routing) useInScript(e *scripting.Evaluator, slot int) error {
	switch {
	case slot == noSlot || !e.DeclaresFlags() || e.HasFlag(lua.AllowCrossSlotKeys):
	case r.scriptSlot == noSlot:
		r.scriptSlot = slot
	case r.scriptSlot != slot:
		return errCalledSlots
	}
	return nil
}

// standalone is the membership of a server outside any cluster.
type standalone struct {
	srv *Server
	own [1]*engine.Engine
}

func (*standalone) newRouter(*conn) router        { return nil }
func (*standalone) configure()                    {}
func (*standalone) state() nodeState              { return nodeState{} }
func (*standalone) isReplica() bool               { return false }
func (*standalone) addLinks(*repl.Status)         {}
func (*standalone) guaranteedReplicas() int64     { return 0 }
func (a *standalone) engines() []*engine.Engine   { return a.own[:] }
func (a *standalone) catalog() *scripting.Catalog { return a.srv.scripts.Catalog(nil) }

// clustered reports whether the server is a node of any kind of cluster.
func (s *Server) clustered() bool { return s.cluster.state().clustered }

// isReplica reports whether the server presents itself to clients as a replica.
func (s *Server) isReplica() bool { return s.eng.Replica() || s.cluster.isReplica() }

// mode returns the server mode that HELLO and INFO report: "cluster", "sentinel" or "standalone".
func (s *Server) mode() string {
	return orElse(s.clustered(), "cluster", orElse(s.sentinel() != nil, "sentinel", "standalone"))
}
