package remote

import (
	"context"
	"iter"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store"
)

// maxRestarts is how often a scan begins again before it fails.
const maxRestarts = 8

var errScanRestarts = asynclog.Errorf("remote: scan abandoned: it had to restart too often after lost connections or failovers")

// scan fetches a page of SCAN, HSCAN, SSCAN or ZSCAN. A cursor is valid only in the server process that produced
// it, and a new connection may reach a different process. The scan therefore restarts from the beginning whenever
// its connection changes.
func (l attemptConn) scan(ctx context.Context, q *command.Request) (reply.Value, error) {
	args := q.Commands[0]
	at := 1 + len(q.Keys)
	restart := string(args[at]) != "0" && q.Scan.Conn != l.id
	if restart {
		if q.Scan.Restarts == maxRestarts {
			return reply.Value{}, &failure{outcome: notSent, err: errScanRestarts}
		}
		args = slices.Clone(args)
		args[at] = []byte("0")
	}
	v, err := l.do(ctx, args)
	if err == nil {
		q.Scan.Conn = l.id
		if restart {
			q.Scan.Restarts++
		}
	}
	return v, err
}

// Shards yields each primary of a cluster, for the caller to scan. During the scan, a key may migrate from a node
// that has not been scanned yet to one that has. So that no key is missed, nodes that may have received keys
// meanwhile are yielded again.
func (s *servers) Shards(ctx context.Context) iter.Seq2[command.Remote, error] {
	if s.embedded != nil {
		return s.embedded.scanShards()
	}
	return func(yield func(command.Remote, error) bool) {
		before, err := s.survey(ctx)
		if err != nil || !before.cluster {
			yield(s, err)
			return
		}
		covered := map[migration]bool{}
		nodes := before.nodes()
		for pass := 0; len(nodes) > 0; pass++ {
			if pass > maxRestarts {
				yield(nil, asynclog.Errorf("remote: scan abandoned: the cluster's slots keep moving"))
				return
			}
			for _, node := range nodes {
				if !yield(shard{s, node}, nil) {
					return
				}
			}
			after, err := s.survey(ctx)
			if err != nil {
				yield(nil, err)
				return
			}
			nodes = receivers(before, after, nodes, covered)
			before = after
		}
	}
}

// receivers returns the nodes that a cluster scan must visit again, because keys may have migrated to them from the
// nodes in scanned. It compares two views of the cluster's slots, taken before and after those nodes were scanned.
//
// The result also includes the destination of each migration from those nodes that is still in progress. So that a
// long migration does not make the scan repeat forever, each one counts only once: receivers records it in the set
// covered, and skips migrations that are already in that set.
func receivers(before, after survey, scanned []string, covered map[migration]bool) (nodes []string) {
	for slot := range hashslot.Count {
		from := before.owner(slot)
		to := after.owner(slot)
		if to != from && to != "" && (from == "" || slices.Contains(scanned, from)) {
			nodes = appendNew(nodes, to)
		}
	}
	for _, m := range after.migrations {
		if slices.Contains(scanned, m.from) && !covered[m] {
			nodes = appendNew(nodes, m.to)
			covered[m] = true
		}
	}
	return nodes
}

// shard is one primary of a cluster.
type shard struct {
	*servers
	addr string
}

// Do fetches a page of SCAN from this cluster node. If the node has failed and another node has taken its place, Do
// returns a null reply and no error, which ends the scan of this node. servers.Shards then yields the new node.
func (s shard) Do(ctx context.Context, q *command.Request) (v reply.Value, err error) {
	if q.DB != 0 {
		return v, store.ErrDB
	}
	err = s.retry(ctx, policy{}, func(*failure) (err error) {
		v, err = s.attempt(ctx, q, route{addr: s.addr, cluster: true})
		if err != nil && failureOf(err).transient && ctx.Err() == nil && s.replaced(ctx) {
			v = reply.Value{}
			err = nil
		}
		return err
	})
	return v, s.count.call(err)
}

// replaced reports whether this node no longer holds any of the cluster's keys, as after a failover.
func (s shard) replaced(ctx context.Context) bool {
	v, err := s.surveyOnce(ctx)
	return err == nil && !slices.Contains(v.nodes(), s.addr)
}
