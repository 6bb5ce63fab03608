package remote

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/hashslot"
)

// nodeAddresses returns the addresses to ask for the cluster topology, in order: the primaries in old (shuffled),
// their replicas, and then Options.Addresses. old is the last known topology, or nil.
func (s *servers) nodeAddresses(old *layout) []string {
	if old == nil {
		return appendNew(nil, s.opts.Addresses...)
	}
	addrs := old.primaries()
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	for _, g := range old.groups {
		addrs = append(addrs, g.replicas...)
	}
	return appendNew(addrs, s.opts.Addresses...)
}

// queryNode asks the server at addr for the cluster topology. For a standalone server it returns a topology with
// only that server.
func (s *servers) queryNode(ctx context.Context, addr string) (*layout, error) {
	c, err := s.sharedConn(ctx, endpoint{addr, 0, pipelined})
	if err != nil {
		return nil, err
	}
	if c.mode == "sentinel" {
		return nil, asynclog.Errorf("remote: %s is a sentinel: set Options.Sentinel to the name of the primary", addr)
	}
	if c.mode != "standalone" {
		v, err := attemptConn{conn: c}.doStrings(ctx, "CLUSTER", "SLOTS")
		if err == nil {
			return c.layoutOf(v)
		}
		// Only a proxy that has no HELLO leaves the mode open. It is a single server if it has no CLUSTER either.
		if f := *failureOf(err); c.mode != "" || f.outcome != executed {
			f.err = fmt.Errorf("remote: CLUSTER SLOTS at %s: %w", addr, f.err)
			return nil, &f
		}
	}
	known := s.layout.Load()
	wasCluster := known != nil && known.cluster
	if len(appendNew(nil, s.opts.Addresses...)) > 1 || wasCluster {
		return nil, asynclog.Errorf("remote: %s is a standalone server, so Options.Addresses must not list any other address", addr)
	}
	if s.opts.ReadFromReplicas {
		return nil, optionsError{fmt.Errorf("remote: %s is a standalone server: remove Options.ReadFromReplicas, "+
			"which needs a cluster or Options.Sentinel", addr)}
	}
	if s.opts.Database != 0 {
		c.retire()
	}
	return &layout{groups: []group{{primary: addr}}}, nil
}

// layoutOf parses the reply to CLUSTER SLOTS into a cluster topology. The reply lists TLS ports if the connection
// uses TLS.
func (c *conn) layoutOf(v reply.Value) (*layout, error) {
	address := func(node reply.Value) string {
		return c.addressOf(string(node.At(0).Text), strconv.FormatInt(node.At(1).N, 10))
	}
	l := &layout{cluster: true, slots: make([]int32, hashslot.Count)}
	index := map[string]int32{}
	for _, r := range v.Elems {
		if len(r.Elems) < 3 {
			continue
		}
		primary := address(r.At(2))
		if index[primary] == 0 {
			g := group{id: string(r.At(2).At(2).Text), primary: primary}
			for _, node := range r.Elems[3:] {
				g.replicas = append(g.replicas, address(node))
			}
			l.groups = append(l.groups, g)
			index[primary] = int32(len(l.groups))
		}
		number := index[primary]
		for slot := max(r.At(0).N, 0); slot <= min(r.At(1).N, hashslot.Count-1); slot++ {
			l.slots[slot] = number
		}
	}
	if len(l.groups) == 0 {
		return nil, unavailable(asynclog.Errorf("remote: the cluster has no slots assigned"))
	}
	return l, nil
}

// owner returns the address of the primary that serves slot, or "" if the slot is unassigned.
func (l *layout) owner(slot int) string {
	if l.slots[slot] == 0 {
		return ""
	}
	return l.groups[l.slots[slot]-1].primary
}

// A migration is a slot that is moving between two primaries. The destination may own no slot yet.
type migration struct {
	slot     string
	from, to string
}

// A survey is a fresh layout with the migrations in progress: together they say where keys can be.
type survey struct {
	*layout
	migrations []migration
	epoch      uint64 // see view; 0 unless the store is embedded
}

// nodes returns the addresses of all primaries that may hold keys, sorted.
func (v survey) nodes() []string {
	addrs := v.primaries()
	for _, m := range v.migrations {
		addrs = appendNew(addrs, m.to)
	}
	slices.Sort(addrs)
	return addrs
}

// survey fetches the cluster's current topology and the slot migrations in progress, with retries.
func (s *servers) survey(ctx context.Context) (v survey, err error) {
	err = s.retry(ctx, policy{}, func(*failure) (err error) {
		v, err = s.surveyOnce(ctx)
		return err
	})
	return v, err
}

// surveyOnce fetches the slot migrations in progress and the cluster topology, without retries. It fetches the
// migrations first, so that a migration that completes between the two queries shows in the topology.
func (s *servers) surveyOnce(ctx context.Context) (v survey, err error) {
	if s.embedded != nil {
		return s.embedded.survey()
	}
	before, err := s.currentLayout(ctx)
	if err != nil || !before.cluster {
		return survey{layout: before}, err
	}
	for _, g := range before.groups {
		found, err := s.migrationsFrom(ctx, before, g.primary)
		if err != nil {
			return v, err
		}
		v.migrations = append(v.migrations, found...)
	}
	v.layout, err = s.refresh(ctx)
	if err == nil && !slices.Equal(v.primaries(), before.primaries()) {
		err = unavailable(asynclog.Errorf("remote: cannot list the cluster's primaries: the topology keeps changing"))
	}
	return v, err
}

var migrating = regexp.MustCompile(`\[(\d+)->-(\w+)\]`)

// migrationsFrom asks the node at addr which slots it is migrating to other nodes; no other node can report that.
// It returns none if the server lacks CLUSTER NODES.
func (s *servers) migrationsFrom(ctx context.Context, l *layout, addr string) (found []migration, err error) {
	c, err := s.sharedConn(ctx, endpoint{addr, 0, pipelined})
	if err != nil {
		return nil, err
	}
	v, err := attemptConn{conn: c}.doStrings(ctx, "CLUSTER", "NODES")
	if err != nil && failureOf(err).transient {
		return nil, err
	}

	// The user can change an ACL, but cannot enable a command that a managed service has removed.
	if code, _ := codeAndText(v); isError(v) && code == "NOPERM" {
		return nil, fmt.Errorf("remote: a call on all keys of a cluster needs the ACL rule +cluster|nodes, "+
			"to find the slots that are being migrated: %w", failureOf(err).err)
	}
	if isDisabled(v) && !s.noNodes.Swap(true) {
		s.logEvent(asynclog.Routine, "the server lacks CLUSTER NODES, so scans and copies may miss keys while slots migrate", addr)
	}
	for _, m := range migrating.FindAllStringSubmatch(string(v.Text), -1) {
		if to := c.nodeAddress(l, string(v.Text), m[2]); to != "" {
			found = append(found, migration{m[1], addr, to})
		}
	}
	return found, nil
}

// nodeAddress returns the address of the cluster node with the given ID. It looks first in the topology l, and then
// in nodes, the text of a CLUSTER NODES reply.
func (c *conn) nodeAddress(l *layout, nodes, id string) string {
	if i := slices.IndexFunc(l.groups, func(g group) bool { return g.id == id }); i >= 0 {
		return l.groups[i].primary
	}
	for line := range strings.Lines(nodes) {
		if rest, ok := strings.CutPrefix(line, id+" "); ok {
			addr, _, _ := strings.Cut(rest, "@")
			if host, port, ok := strings.CutLast(addr, ":"); ok {
				return c.addressOf(host, port)
			}
		}
	}
	return ""
}
