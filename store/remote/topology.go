package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store"
)

const (
	refreshEvery = 5 * time.Second        // the interval of periodic refreshes
	refreshGap   = 50 * time.Millisecond  // the shortest time between two refreshes in the background
	hedgeAfter   = 100 * time.Millisecond // how long a node may take to describe the layout before another is asked, too
)

// A layout says which servers have which keys. It is immutable.
type layout struct {
	cluster   bool
	groups    []group
	slots     []int32  // of a cluster: for each slot, its index in groups plus one, or zero
	sentinels []string // the one that answered comes first
}

// A group is a primary with its healthy replicas.
type group struct {
	id       string // the primary's node ID in a cluster
	primary  string
	replicas []string
}

// topology is a store's knowledge of its servers.
type topology struct {
	layout  atomic.Pointer[layout] // nil until a server has answered
	stale   chan struct{}          // asks for a refresh
	started atomic.Uint64          // the number of refreshes started

	installing sync.Mutex
	installed  uint64 // the number of the refresh that produced layout
}

// A route is the server for one attempt.
type route struct {
	addr     string
	replicas []string
	asking   bool
	cluster  bool
	prefix   [][]byte // see attemptConn
	shard    int      // of an embedded store
	gate     *gate    // of the node, if the store is embedded and the call is for a shard; otherwise nil
}

// route chooses the node for a command: the primary that serves keys[0], or the node that prev, the failure of the
// previous attempt, redirects to.
func (s *servers) route(ctx context.Context, db int, keys []engine.Key, prev *failure) (route, error) {
	if e := s.embedded; e != nil {
		return e.route(db, e.shardOf(keys), prev)
	}
	l, err := s.currentLayout(ctx)
	switch {
	case err != nil:
		return route{}, err
	case l.cluster && db != 0:
		return route{}, s.noDatabase(db)
	case prev != nil && prev.redirect != "":
		return route{addr: prev.redirect, asking: prev.asking, cluster: l.cluster}, nil
	}
	g := &l.groups[0]
	if l.cluster && len(keys) > 0 {
		slot := hashslot.KeySlot(keys[0].B)
		if l.slots[slot] == 0 {
			s.refreshSoon()
			return route{}, unavailable(asynclog.Errorf("remote: no node of the cluster serves slot %d", slot))
		}
		g = &l.groups[l.slots[slot]-1]
	}
	return route{addr: g.primary, replicas: g.replicas, cluster: l.cluster}, nil
}

// noDatabase returns the error for a database other than 0 on a cluster.
func (s *servers) noDatabase(db int) error {
	return fmt.Errorf("%w: %s is a cluster, which has only database 0, not %d", store.ErrDB, s, db)
}

// currentLayout returns the last known topology of the servers, or fetches it if none is known yet.
func (s *servers) currentLayout(ctx context.Context) (*layout, error) {
	if l := s.layout.Load(); l != nil {
		return l, nil
	}
	return s.refresh(ctx)
}

// isCluster reports whether the servers form a Redis Cluster. It fetches the topology, with retries, if that is not
// yet known.
func (s *servers) isCluster(ctx context.Context) (cluster bool, err error) {
	err = s.retry(ctx, policy{}, func(*failure) error {
		l, err := s.currentLayout(ctx)
		cluster = err == nil && l.cluster
		return err
	})
	return cluster, err
}

// refresh fetches the current topology (primaries, replicas and slots) from the servers.
func (s *servers) refresh(ctx context.Context) (l *layout, err error) {
	if s.optionsErr != nil {
		return nil, s.optionsErr
	}
	n := s.started.Add(1)
	old := s.layout.Load()
	switch {
	case s.opts.Sentinel != "":
		l, err = s.queryAny(ctx, s.sentinelAddresses(old), s.querySentinel)
	case old == nil || old.cluster:
		l, err = s.queryAny(ctx, s.nodeAddresses(old), s.queryNode)
	default:
		return old, nil
	}
	if err != nil {
		return nil, unsent(err)
	}
	if old == nil && s.near != nil {
		if err := s.near.checkServer(ctx, l.groups[0].primary); err != nil {
			return nil, unsent(err)
		}
	}
	s.install(l, n)
	return l, nil
}

// queryAny calls query for the servers in addrs and returns the first topology that one of them reports. It starts
// on the next server as soon as one fails or is slow. If all fail, it returns one of their errors, preferring a
// permanent error to a transient one.
func (s *servers) queryAny(ctx context.Context, addrs []string, query func(context.Context, string) (*layout, error)) (_ *layout, err error) {
	type answer struct {
		layout *layout
		err    error
	}
	answers := make(chan answer, len(addrs))
	for pending := 0; pending > 0 || len(addrs) > 0; {
		var slow <-chan time.Time
		if len(addrs) > 0 {
			go func(addr string) {
				var a answer
				a.err = s.local.Contain("asking for the topology", func() (err error) {
					a.layout, err = query(context.Background(), addr) // Timeout and Close end it
					return err
				})
				answers <- a
			}(addrs[0])
			addrs = addrs[1:]
			pending++
			slow = time.After(hedgeAfter)
		}
		select {
		case a := <-answers:
			pending--
			if a.err == nil {
				return a.layout, nil
			} else if err == nil || failureOf(err).transient {
				err = a.err
			}
		case <-slow:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, err
}

// install makes l, the result of refresh number n, the current topology, unless a later refresh has already
// finished. It retires the connections to servers that are no longer primaries or have left.
func (s *servers) install(l *layout, n uint64) {
	s.installing.Lock()
	defer s.installing.Unlock()
	if n < s.installed {
		return
	}
	s.installed = n
	old := s.layout.Swap(l)
	if old == nil {
		go s.local.Contained("refreshing the topology", s.maintain)()
		if s.opts.renewsLogins() {
			go s.local.Contained("renewing logins", s.maintainLogins)()
		}
		if s.opts.Sentinel != "" {
			go s.local.Contained("following the sentinels", s.followSentinels)()
		}
		return
	}
	for _, g := range old.groups {
		if !l.isPrimary(g.primary) {
			s.logEvent(asynclog.Routine, "primary replaced", g.primary, "primaries", l.primaries())
			s.retire(g.primary)
		}
		for _, addr := range g.replicas {
			if !l.isPrimary(addr) && !slices.ContainsFunc(l.groups, func(g group) bool { return slices.Contains(g.replicas, addr) }) {
				s.retire(addr)
			}
		}
	}
}

func (l *layout) isPrimary(addr string) bool {
	return slices.ContainsFunc(l.groups, func(g group) bool { return g.primary == addr })
}

// primaries returns the addresses of the primaries, sorted.
func (l *layout) primaries() (addrs []string) {
	for _, g := range l.groups {
		addrs = append(addrs, g.primary)
	}
	slices.Sort(addrs)
	return addrs
}

// refreshSoon requests a background refresh of the server topology.
func (s *servers) refreshSoon() {
	select {
	case s.stale <- struct{}{}:
	default:
	}
}

// maintain refreshes the server topology and closes idle connections in the background, until the store is closed.
func (s *servers) maintain() {
	tick := time.NewTicker(refreshEvery)
	defer tick.Stop()
	pause := refreshGap
	for {
		select {
		case <-s.stale:
		case <-tick.C:
			s.pool.trim()
		case <-s.lifetime.Done():
			return
		}
		if _, err := s.refresh(s.lifetime); err == nil {
			pause = refreshGap
			s.log.Resolved(cannotRefresh + s.String())
		} else {
			pause = min(2*pause, time.Second)
			if !errors.Is(err, context.Canceled) {
				s.logEvent(asynclog.Retrying, cannotRefresh, s.String(), "error", err)
			}
		}
		s.sleep(s.lifetime, pause)
	}
}

// appendNew appends the addresses that the list does not have yet.
func appendNew(list []string, addrs ...string) []string {
	for _, addr := range addrs {
		if !slices.Contains(list, addr) {
			list = append(list, addr)
		}
	}
	return list
}
