package remote

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hub"
)

// A subscription has a connection of its own. In a cluster that leads to the node where handles publish on the
// channel, so that Publish counts it.
type subscription struct {
	*servers
	kind hub.Kind
	name string
	to   hub.Subscriber
}

func (s *servers) Subscribe(ctx context.Context, k hub.Kind, name string, to hub.Subscriber, gap func()) (end func(), err error) {
	sub := &subscription{servers: s, kind: k, name: name, to: to}
	c, err := sub.begin(ctx, policy{}, func() {})
	if s.count.call(err) != nil {
		return nil, err
	}
	life, end := context.WithCancel(s.life)
	go s.copies.Contained("keeping a subscription", func() { sub.keep(life, c, gap) })()
	return end, nil
}

// begin subscribes on a new connection. It calls before ahead of each message.
func (s *subscription) begin(ctx context.Context, p policy, before func()) (c *conn, err error) {
	err = s.retry(ctx, p, func(prev *failure) error {
		r, err := s.route(ctx, 0, []engine.Key{{B: []byte(s.name)}}, prev)
		if err != nil {
			return err
		}
		if c, err = s.connect(ctx, endpoint{r.addr, 0, subscriber}, nil); err != nil {
			return err
		}
		return c.subscribe(ctx, s.kind, s.name, func(m rueidis.PubSubMessage) {
			before()
			s.to.Take(&hub.Message{Kind: s.kind, Channel: []byte(m.Channel), Payload: []byte(m.Message)})
		})
	})
	return c, err
}

// keep subscribes again whenever the connection is lost, and reports the gap when nothing more can be missed.
func (s *subscription) keep(ctx context.Context, c *conn, gap func()) {
	for {
		select {
		case <-c.life.Done():
		case <-ctx.Done():
			c.retire()
			return
		}
		report := sync.OnceFunc(gap)
		for {
			var err error
			if c, err = s.begin(ctx, policy{endless: true}, report); err == nil {
				break
			}
			if ctx.Err() == nil {
				s.tell(slog.LevelWarn, "cannot subscribe again", s.String(), "error", err)
			}
			if !s.sleep(ctx, time.Second) {
				return
			}
		}
		report()
	}
}

// subscribe returns when the server has confirmed the subscription, or else closes the connection. deliver is
// called for each message until the connection is closed.
func (c *conn) subscribe(ctx context.Context, k hub.Kind, name string, deliver func(rueidis.PubSubMessage)) error {
	request := c.client.B().Subscribe().Channel(name).Build()
	if k == hub.Pattern {
		request = c.client.B().Psubscribe().Pattern(name).Build()
	}
	confirmed, failed := make(chan struct{}), make(chan error, 1)
	confirm := sync.OnceFunc(func() { close(confirmed) })
	hooked := rueidis.WithOnSubscriptionHook(context.Background(), func(rueidis.PubSubSubscription) { confirm() })
	go func() {
		defer c.retire()
		failed <- c.servers.copies.Contain("receiving messages", func() error { return c.client.Receive(hooked, request, deliver) })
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
