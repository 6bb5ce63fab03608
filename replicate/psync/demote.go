package psync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/store"
)

// ErrFailingOver is returned by [Demote] while a failover is in progress.
var ErrFailingOver = errors.New("psync: demote: a failover is in progress")

// Demote makes the store a replica of a server, whatever its role was, and follows that server until ctx ends.
// Unless the server continues the store's history, its content replaces the store's, and writes that only the store
// had are lost. Use [Failover] to hand over the role without loss.
//
// From the moment of the demotion, writes, blocked pops and [Wait] fail with [store.ErrReplica], and blocked clients get
// UNBLOCKED. If the store is served, it announces the server's port to the primary, so that sentinel can promote it;
// CONFIG REWRITE persists the role.
//
// Options.Databases and Options.Patterns must be empty, and Options.Skip must be false.
// Demote returns the errors of [Follow], and [ErrFailingOver]. The store stays a replica after Demote has returned,
// until [store.Store.Promote] is called.
//
// Redis: REPLICAOF host port
func Demote(ctx context.Context, s *store.Store, o Options) error {
	r := bridge.Replication(s)
	e := bridge.Engine(s)
	if err := cmp.Or(runner.Check(ctx, e), o.check(e.Databases()), o.checkDemotion(), checkStandalone(r)); err != nil {
		return err
	}
	if e.Frozen() {
		return engine.ErrFrozen
	}
	var link *repl.Link
	_, err := runner.Run(ctx, e, runner.AllKeys|runner.ReadOnly, nil, func(tx *engine.Tx) error {
		if r.Status().Failover != repl.NoFailover {
			return ErrFailingOver
		}
		link = r.Follow(ctx, tx, o.Address, repl.Part{})
		return nil
	})
	if err != nil {
		return err
	}
	up := o.replicaOptions()
	access := up.Settings().Access
	up.Settings = func() replica.Settings { return announce(r, access) }
	if o.Changed != nil {
		up.Changed = func() { o.Changed(StatusOf(s)) }
	}
	err = replica.Run(link, up)
	return cmp.Or(ctx.Err(), publicError(err))
}

// checkDemotion rejects options with which a demoted primary could never connect, or could never be promoted again.
func (o *Options) checkDemotion() error {
	if len(o.Databases) > 0 || len(o.Patterns) > 0 || o.Skip {
		return errors.New("psync: demote: Options.Databases and Options.Patterns must be empty and Options.Skip false, because a replica of only some keys can never be promoted again; call Follow on a separate store")
	}
	if o.Address == "" || o.Dial != nil {
		return nil
	}
	_, port, _ := net.SplitHostPort(o.Address)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("psync: demote: address %q has no valid port", o.Address)
	}
	return nil
}

// announce returns the settings for a connection to the primary. They include the address that the replica
// announces, which is that of the store's first server that listens on a port.
func announce(r *repl.Node, access replica.Access) replica.Settings {
	for _, h := range r.Hosts() {
		if host, port := h.Announced(); port != 0 {
			return replica.Settings{Access: access, Host: host, Port: port}
		}
	}
	return replica.Settings{Access: access}
}
