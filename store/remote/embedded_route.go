package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
)

// This file routes the calls of a store that belongs to a node of package store/cluster.

// dispatch runs a request for the whole keyspace or for keys of several slots.
func (e *embedded) dispatch(ctx context.Context, q *command.Request) (reply.Value, error) {
	switch {
	case len(q.Keys) > 0:
		return e.servers.fanOut(ctx, q)
	case q.Script != nil:
		return e.onShard(ctx, q, 0)
	}
	return e.onEveryShard(ctx, q)
}

// needsDispatch reports whether q cannot simply be sent to the leader of its first key.
func (e *embedded) needsDispatch(q *command.Request) bool {
	if len(q.Keys) == 0 {
		return q.Info.Name != "time"
	}
	return e.shards > 1 && needsFanOut(q)
}

// shardOf returns the shard of keys[0], or 0 if there are no keys.
func (e *embedded) shardOf(keys []engine.Key) int {
	if len(keys) == 0 {
		return 0
	}
	return sharding.OfKey(keys[0].B, e.shards)
}

// route chooses the leader of a shard, or the reachable node that prev, the previous failure, redirects to.
func (e *embedded) route(db, shard int, prev *failure) (route, error) {
	v := e.view()
	r := route{addr: v.leader(shard), cluster: e.shards > 1, shard: shard}
	switch {
	case db != 0:
		return r, e.servers.noDatabase(db)
	case prev != nil && v.peer(prev.redirect) != nil:
		r.addr = prev.redirect
	case r.addr == "":
		return r, unavailable(v.noLeader(shard))
	}
	r.gate = v.peer(r.addr).gate
	return r, nil
}

// self returns the route to the node's own server.
func (e *embedded) self() route {
	v := e.view()
	return route{addr: v.peers[v.Self].addr}
}

func (v *view) noLeader(shard int) error {
	why := cmp.Or(v.Shards[shard].Down, "waiting for an election")
	return fmt.Errorf("%w: %w", sharding.ErrUnavailable, asynclog.Errorf("shard %d has no leader: %s", shard, why))
}

// explain adds the state of a shard to err, the error of an attempt, if the attempt may have failed because the shard
// has no reachable leader.
func (e *embedded) explain(err error, shard int) error {
	f := *failureOf(err)
	v := e.view()
	switch {
	case f.outcome == executed, f.outcome == refused && !f.transient, errors.Is(err, sharding.ErrUnavailable):
		return err
	case v.leader(shard) == "":
		f.err = fmt.Errorf("%w (%w)", f.err, v.noLeader(shard))
	case f.outcome == notSent && f.transient: // the leader has not timed out yet
		f.err = fmt.Errorf("%w: cannot reach the leader of shard %d: %w", sharding.ErrUnavailable, shard, f.err)
	default:
		return err
	}
	return &f
}

// explain is like [embedded.explain] for the shard of keys. It returns err itself if the store is not embedded.
func (s *servers) explain(err error, keys []engine.Key) error {
	if err == nil {
		return nil
	}
	if s.embedded == nil {
		return cmp.Or(asSlotsError(err, keys), err)
	}
	return s.embedded.explain(err, s.embedded.shardOf(keys))
}

// shardPrefix returns the arguments that direct a command without keys to a shard.
func shardPrefix(shard int) [][]byte { return stringArgs("SHARD", strconv.Itoa(shard)) }

// onShard runs a request without keys on one shard, with retries.
func (e *embedded) onShard(ctx context.Context, q *command.Request, shard int) (v reply.Value, err error) {
	prefix := shardPrefix(shard)
	err = e.servers.retry(ctx, policy{writes: writes(q)}, func(prev *failure) error {
		r, err := e.route(q.DB, shard, prev)
		v = (reply.Value{})
		if err != nil {
			return err
		}
		r.prefix = prefix
		if v, err = e.servers.attempt(ctx, q, r); err != nil {
			return e.explain(err, shard)
		}
		return nil
	})
	return v, err
}

// onEveryShard runs q once on each shard, in random order, and merges the replies. If a write fails after it has
// changed a shard, the error matches ErrUnknown.
func (e *embedded) onEveryShard(ctx context.Context, q *command.Request) (all reply.Value, err error) {
	for i, shard := range rand.Perm(e.shards) {
		v, err := e.onShard(ctx, q, shard)
		if err != nil && i > 0 && writes(q) && !errors.Is(err, ErrUnknown) {
			err = unknown(err)
		}
		foundKey := q.Info.Name == "randomkey" && v.NotNull()
		if err != nil || foundKey {
			return v, err
		}
		all = merge(all, v)
	}
	return all, nil
}

// scanShards yields each shard once.
func (e *embedded) scanShards() iter.Seq2[command.Remote, error] {
	return func(yield func(command.Remote, error) bool) {
		for i := range e.shards {
			if !yield(embeddedShard{e.servers, i}, nil) {
				return
			}
		}
	}
}

// An embeddedShard sends the pages of a SCAN to the current leader of one shard.
type embeddedShard struct {
	*servers
	index int
}

func (s embeddedShard) Do(ctx context.Context, q *command.Request) (reply.Value, error) {
	v, err := s.embedded.onShard(ctx, q, s.index)
	return v, s.count.call(err)
}

// survey returns the leaders of all shards. It fails if a shard has none.
func (e *embedded) survey() (survey, error) {
	v := e.view()
	l := new(layout)
	for shard := range e.shards {
		switch addr := v.leader(shard); {
		case addr == "":
			return survey{}, unavailable(v.noLeader(shard))
		case !l.isPrimary(addr):
			l.groups = append(l.groups, group{primary: addr})
		}
	}
	return survey{layout: l, epoch: v.epoch}, nil
}
