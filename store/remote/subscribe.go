package remote

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

// A subscription has a connection of its own. In a cluster that leads to the node where handles publish on the
// channel, so that Publish counts it: see [servers.routeChannel].
type subscription struct {
	*servers
	kind pubsub.Kind
	name string
	to   pubsub.Subscriber
}

func (s *servers) Subscribe(ctx context.Context, k pubsub.Kind, name string, to pubsub.Subscriber, gap func()) (end func(), err error) {
	sub := &subscription{servers: s, kind: k, name: name, to: to}
	c, err := sub.begin(ctx, policy{}, func() {})
	if s.count.call(err) != nil {
		return nil, err
	}
	life, end := context.WithCancel(s.lifetime)
	go s.local.Contained("keeping a subscription", func() { sub.maintain(life, c, gap) })()
	return end, nil
}

// begin opens a new connection and subscribes on it, with retries. It calls beforeDeliver each time it is about to
// deliver a message.
func (s *subscription) begin(ctx context.Context, p policy, beforeDeliver func()) (c *conn, err error) {
	err = s.retry(ctx, p, func(prev *failure) error {
		r, err := s.routeChannel(ctx, 0, []engine.Key{{B: []byte(s.name)}}, prev)
		if err != nil {
			return err
		}
		if c, err = s.connect(ctx, endpoint{r.addr, 0, subscriber}, nil); err == nil {
			err = c.subscribe(ctx, s.kind, s.name, func(m rueidis.PubSubMessage) {
				beforeDeliver()
				s.to.Take(&pubsub.Message{Kind: s.kind, Channel: []byte(m.Channel), Payload: []byte(m.Message)})
			})
		}
		s.avoidIfUnreachable(ctx, r, err)
		return err
	})
	return c, err
}

// usesChannel reports whether q is a Pub/Sub request whose key is really a channel name.
func usesChannel(q *command.Request) bool {
	return q.Info.Name == "publish" || q.Info.Name == "pubsub|numsub"
}

// attemptChannel sends the Pub/Sub request q to the node chosen for its channel. It does not retry.
func (s *servers) attemptChannel(ctx context.Context, q *command.Request, prev *failure) (reply.Value, error) {
	r, err := s.routeChannel(ctx, q.DB, q.Keys, prev)
	if err != nil {
		return reply.Value{}, err
	}
	if s.embedded != nil {
		return s.attemptShared(ctx, q, endpoint{r.addr, 0, publisher}, r)
	}
	v, err := s.attempt(ctx, q, r)
	s.avoidIfUnreachable(ctx, r, err)
	return v, err
}

// routeChannel chooses the cluster node on which to publish or subscribe to a Pub/Sub channel. Any node would do,
// since messages are broadcast, but publishers and subscribers should choose the same one. routeChannel therefore
// prefers the owner of the channel's slot. If the slot is unassigned, or its owner is unreachable and has no
// replica to take over, it chooses the first reachable primary. prev is the failure of the previous attempt, or
// nil. An embedded store always uses its own node.
func (s *servers) routeChannel(ctx context.Context, db int, channel []engine.Key, prev *failure) (route, error) {
	if s.embedded != nil && db == 0 {
		return s.embedded.self(), nil
	}
	r, err := s.route(ctx, db, channel, prev)
	l := s.layout.Load()
	if l == nil || !l.cluster || db != 0 {
		return r, err
	}
	if err == nil && (len(r.replicas) > 0 || !s.avoids(r.addr)) {
		return r, nil
	}
	for _, addr := range l.primaries() {
		if !s.avoids(addr) {
			return route{addr: addr, cluster: true}, nil
		}
	}
	return r, err
}

// avoidIfUnreachable makes routeChannel skip the node of r for a while if err shows that the node did not reply.
func (s *servers) avoidIfUnreachable(ctx context.Context, r route, err error) {
	if err == nil || !r.cluster || ctx.Err() != nil {
		return
	}
	if f := failureOf(err); f.transient && (f.outcome == notSent || f.outcome == uncertain) {
		s.avoid(r.addr)
	}
}

// maintain resubscribes whenever the connection is lost, until ctx is done. After each resubscription it calls the
// callback gap, to report that messages may have been missed, before it delivers any further message.
func (s *subscription) maintain(ctx context.Context, c *conn, gap func()) {
	for {
		var outdated <-chan login
		if c.feed != nil {
			outdated = c.feed.outdated
		}
		select {
		case l := <-outdated:
			c = s.replace(ctx, c, l, gap)
			continue
		case <-c.lifetime.Done():
		case <-ctx.Done():
			c.retire()
			return
		}
		report := sync.OnceFunc(gap)
		for {
			var err error
			if c, err = s.begin(ctx, policy{endless: true}, report); err == nil {
				s.log.Resolved(cannotSubscribe + s.String())
				break
			}
			if ctx.Err() == nil {
				s.logEvent(asynclog.Retrying, cannotSubscribe, s.String(), "error", err)
			}
			if !s.sleep(ctx, time.Second) {
				return
			}
		}
		report()
	}
}

// replace moves the subscription from old, which has a feed, to a new connection with the login l. It returns the
// connection that has the subscription, which is still old after a failure.
func (s *subscription) replace(ctx context.Context, old *conn, l login, gap func()) *conn {
	const exactAttempts = 4
	for attempt := 0; ; attempt++ {
		next, err := s.connectAs(ctx, old.endpoint, &l, nil)
		if err != nil {
			return old
		}
		var allowedGap func()
		if attempt == exactAttempts {
			allowedGap = gap
		}
		moved, err := old.feed.handOver(ctx, next.feed, allowedGap)
		if moved {
			old.retire()
			return next
		}
		next.retire()
		if err != nil {
			if ctx.Err() == nil {
				s.logLoginFailure(old.addr, err)
			}
			return old
		}
	}
}

// subscribe subscribes to the named channel or pattern and waits for the server's confirmation. On failure it
// closes the connection. Otherwise the callback deliver is called for each message until the connection is closed.
func (c *conn) subscribe(ctx context.Context, k pubsub.Kind, name string, deliver func(rueidis.PubSubMessage)) error {
	if c.feed != nil {
		return c.feed.subscribe(ctx, k, name, deliver)
	}
	request := c.client.B().Subscribe().Channel(name).Build()
	if k == pubsub.Pattern {
		request = c.client.B().Psubscribe().Pattern(name).Build()
	}
	confirmed := make(chan struct{})
	failed := make(chan error, 1)
	confirm := sync.OnceFunc(func() { close(confirmed) })
	hooked := rueidis.WithOnSubscriptionHook(context.Background(), func(rueidis.PubSubSubscription) { confirm() })
	go func() {
		defer c.retire()
		failed <- c.servers.local.Contain("receiving messages", func() error {
			return c.client.Receive(hooked, request, deliver)
		})
	}()
	select {
	case <-confirmed:
		return nil
	case err := <-failed:
		if v, ok := errorReply(err); ok {
			return c.check(v)
		}
		return unavailable(cmp.Or(err, errRetired))
	case <-ctx.Done():
		c.retire()
		return ctx.Err()
	}
}
