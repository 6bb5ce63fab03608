package psync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/store"
)

// ErrNoCandidate is returned by [Failover] if no connected replica can become the primary, or the chosen one cannot.
// A candidate has completed its first sync and listens on a port.
var ErrNoCandidate = errors.New("psync: failover: no online replica can become the primary")

// FailoverOptions configure [Failover].
type FailoverOptions struct {
	// To is the address of the replica to promote, as in [Replica.Address]. The default is the first replica that
	// has caught up.
	To string
	// Timeout limits how long writes are paused for the replica to catch up. The default is no limit.
	Timeout time.Duration
	// Force promotes the replica after Timeout even if it has not caught up, which loses the writes that it lacks.
	// It requires To and Timeout. The default is false.
	Force bool
}

// Failover swaps the roles of the store and one of its replicas without losing a write, and returns the address of
// the new primary. It pauses writes until the replica has caught up, demotes the store and promotes the replica.
// Paused writes and blocked pops then fail with [store.ErrReplica].
//
// The server that the replica was connected to runs the link to the new primary, with its masteruser, masterauth and
// tls-replication, until that server is closed. The other replicas keep following the store.
//
// After an error the store has the role that it had before the call. Failover returns [store.ErrReplica] if that is a
// replica, [ErrNoCandidate], and [context.DeadlineExceeded] after Timeout. Ending ctx aborts the failover, as FAILOVER
// ABORT does. If the abort or a network error comes after the replica was asked to take over, both may be primaries.
//
// Redis: FAILOVER
func Failover(ctx context.Context, s *store.Store, o FailoverOptions) (primary string, err error) {
	r := bridge.Replication(s)
	e := bridge.Engine(s)
	if err := cmp.Or(runner.Check(ctx, e), o.check(), checkStandalone(r)); err != nil {
		return "", err
	}
	if e.Replica() {
		return "", store.ErrReplica
	}
	hosts := r.Hosts()
	i := slices.IndexFunc(hosts, repl.Host.HasReplicas)
	if i < 0 || !slices.ContainsFunc(r.Status().Replicas, o.accepts) {
		return "", ErrNoCandidate
	}
	if primary, err = hosts[i].Failover(ctx, repl.Failover(o)); err != nil {
		return "", fmt.Errorf("psync: failover: %w", cmp.Or(e.Err(), err))
	}
	return primary, nil
}

func (o FailoverOptions) check() error {
	switch {
	case o.Timeout < 0:
		return errors.New("psync: FailoverOptions.Timeout is negative")
	case o.Force && (o.To == "" || o.Timeout == 0):
		return errors.New("psync: FailoverOptions.Force requires To and Timeout")
	}
	return nil
}

// accepts reports whether the replica r may become the new primary: it is online, has announced a port, and matches
// o.To if that is set.
func (o FailoverOptions) accepts(r repl.ReplicaStatus) bool {
	return r.State == repl.Online && r.Port != 0 && (o.To == "" || o.To == r.Address)
}

// checkStandalone returns an error if the store is a node of a cluster.
func checkStandalone(r *repl.Node) error {
	if slices.ContainsFunc(r.Hosts(), repl.Host.Clustered) {
		return errors.New("psync: cannot change the role of a cluster node: the cluster's configuration sets it")
	}
	return nil
}
