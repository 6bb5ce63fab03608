package remote

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// This file implements store.WithSync. WAITAOF covers the writes of its own connection, so it needs a dedicated one.

// wantsSync reports whether q is a write that must be on disk before its call returns.
func wantsSync(ctx context.Context, q *command.Request) bool {
	if !q.Info.Flags.Has(command.Write) || !engine.WantsSync(ctx) {
		return false
	}
	return q.Script == nil || !q.Script.NoWrites
}

// usesWaitAOF reports whether a sync takes WAITAOF. A cluster node syncs every write that it stores on disk, and a store
// in memory has nothing to sync.
func (s *servers) usesWaitAOF() bool { return s.embedded == nil && !s.inMemory }

// checkSync fails if the server cannot sync a write. It precedes every such write, because the setting can change.
func (d *dedicated) checkSync(ctx context.Context) error {
	if !d.servers.usesWaitAOF() {
		return d.servers.embedded.checkSync(d.shard)
	}
	v, err := d.do(ctx, stringArgs("WAITAOF", "1", "0", "1"))
	switch {
	case err == nil:
		return nil
	case !isError(v) || failureOf(err).transient:
		return unsent(err)
	case strings.Contains(string(v.Text), "with replica instances"): // the write itself would get READONLY
		d.demoted()
		return unavailable(store.ErrReplica)
	}
	return unsent(noSyncError{fmt.Errorf("remote: store.WithSync needs Redis 7.2 or later with appendonly yes, "+
		"and permission to run WAITAOF: %w", failureOf(err).err)})
}

// A noSyncError describes a server that cannot sync a write. It matches store.ErrNoBackend.
type noSyncError struct{ error }

func (e noSyncError) Unwrap() error      { return e.error }
func (noSyncError) Is(target error) bool { return target == store.ErrNoBackend }

// checkSync fails if the cluster stores data on disk, but a voter of the shard does not, so that a write could be
// committed without a majority of disks. It returns nil if e is nil.
func (e *embedded) checkSync(shard int) error {
	if e == nil {
		return nil
	}
	status := e.node.Status()
	var onDisk bool
	var inMemory string
	for _, m := range status.Shards[shard].Members {
		i := slices.IndexFunc(status.Nodes, func(n sharding.NodeStatus) bool { return n.ID == m.Node })
		if !m.Voter || i < 0 {
			continue
		}
		if status.Nodes[i].Durable {
			onDisk = true
		} else {
			inMemory = m.Node
		}
	}
	if onDisk && inMemory != "" {
		return unsent(noSyncError{fmt.Errorf("cluster: store.WithSync needs Options.Dir on node %s too", inMemory)})
	}
	return nil
}

// awaitSync waits until the server has synced the connection's writes. Its error matches store.ErrNotDurable, and the
// write must not be retried.
func (d *dedicated) awaitSync(ctx context.Context) error {
	if !d.servers.usesWaitAOF() {
		return nil
	}

	// Redis does not sync early for WAITAOF, and by default syncs once a second.
	l := d.attemptConn
	l.blockTimeout = d.servers.opts.Timeout + time.Second
	v, err := l.do(ctx, stringArgs("WAITAOF", "1", "0", strconv.FormatInt(l.blockTimeout.Milliseconds(), 10)))
	if err == nil && v.At(0).N == 0 {
		err = asynclog.Errorf("the server has not synced it in time; check its disk, and that appendfsync is not no")
	}
	if err != nil {
		return &command.UnconfirmedError{Cause: fmt.Errorf("%w: %w", store.ErrNotDurable, failureOf(err).err)}
	}
	return nil
}
