package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/pubsub"
)

// sentinelAddresses returns the addresses of the sentinels to query, in order: the sentinel that answered most
// recently, the other sentinels that it reported, and then Options.Addresses.
func (s *servers) sentinelAddresses(old *layout) (addrs []string) {
	if old != nil {
		addrs = slices.Clone(old.sentinels)
	}
	return appendNew(addrs, s.opts.Addresses...)
}

// querySentinel asks the sentinel at addr for the addresses of the primary named by Options.Sentinel and of its
// replicas.
func (s *servers) querySentinel(ctx context.Context, addr string) (*layout, error) {
	c, err := s.sharedConn(ctx, endpoint{addr, 0, sentinel})
	if err != nil {
		return nil, err
	}
	ask := func(what string) [][]byte { return stringArgs("SENTINEL", what, s.opts.Sentinel) }
	replies, err := attemptConn{conn: c}.roundTrip(ctx, ask("GET-MASTER-ADDR-BY-NAME"), ask("REPLICAS"), ask("SENTINELS"))
	if err == nil {
		err = c.check(replies[0])
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, fmt.Errorf("remote: %s is not a sentinel: give the addresses of sentinels, or remove Options.Sentinel: %w", addr, failureOf(err).err)
	}
	if err != nil {
		return nil, err
	}
	if !replies[0].NotNull() {
		return nil, unavailable(asynclog.Errorf("remote: the sentinel %s knows no primary named %q", addr, s.opts.Sentinel))
	}
	g := group{primary: net.JoinHostPort(string(replies[0].At(0).Text), string(replies[0].At(1).Text))}
	for _, r := range replies[1].Elems {
		healthy := string(field(r, "flags").Text) == "slave" && string(field(r, "master-link-status").Text) == "ok"
		if healthy && instanceAddress(r) != g.primary {
			g.replicas = append(g.replicas, instanceAddress(r))
		}
	}
	l := &layout{groups: []group{g}, sentinels: []string{addr}}
	for _, other := range replies[2].Elems {
		l.sentinels = appendNew(l.sentinels, instanceAddress(other))
	}
	return l, nil
}

func instanceAddress(v reply.Value) string {
	return net.JoinHostPort(string(field(v, "ip").Text), string(field(v, "port").Text))
}

// followSentinels refreshes the topology whenever a sentinel announces progress in a failover, until the store is
// closed. Otherwise writes would go to the old primary until the next periodic refresh.
func (s *servers) followSentinels() {
	for {
		if c, err := s.connect(s.lifetime, endpoint{s.layout.Load().sentinels[0], 0, announcer}, nil); err == nil {
			// The pattern matches +promoted-slave and +switch-master, among a few others.
			if c.subscribe(s.lifetime, pubsub.Pattern, "+[ps][rw]*", func(rueidis.PubSubMessage) { s.refreshSoon() }) == nil {
				s.refreshSoon() // for earlier announcements
				<-c.lifetime.Done()
			}
		}
		if !s.sleep(s.lifetime, time.Second) {
			return
		}
	}
}
