package remote

import (
	"context"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hub"
)

// subscription has a connection of its own. In a cluster that leads to the node to which handles publish on the
// channel, so they count it.
type subscription struct {
	*servers
	kind hub.Kind
	name string
	to   hub.Subscriber

	conn rueidis.DedicatedClient
	lost <-chan error
}

func (s *servers) Subscribe(ctx context.Context, k hub.Kind, name string, to hub.Subscriber, gap func()) (end func(), err error) {
	sub := &subscription{servers: s, kind: k, name: name, to: to}
	if err := sub.begin(ctx); err != nil {
		return nil, err
	}
	life, end := context.WithCancel(s.life)
	go sub.keep(life, gap)
	return end, nil
}

func (s *subscription) begin(ctx context.Context) error {
	return s.retry(ctx, false, false, func() (answered bool, err error) {
		c, err := s.client(ctx, route{use: hearing})
		if err != nil {
			return true, err
		}
		s.conn, _ = c.Dedicate()
		s.lost = s.conn.SetPubSubHooks(rueidis.PubSubHooks{OnMessage: func(m rueidis.PubSubMessage) {
			s.to.Take(&hub.Message{Kind: s.kind, Channel: []byte(m.Channel), Payload: []byte(m.Message)})
		}})
		ask := c.B().Subscribe().Channel(s.name).Build()
		if s.kind == hub.Pattern {
			ask = c.B().Psubscribe().Pattern(s.name).Build()
		}
		v, err := resultOf(s.conn.Do(ctx, line{keys: []engine.Key{{B: []byte(s.name)}}}.aim(ask)))
		if err != nil {
			s.conn.Close()
		}
		return v.Kind == reply.Error, err
	})
}

// keep subscribes again whenever the connection is lost, and tells of the gap when nothing more can be missed.
func (s *subscription) keep(ctx context.Context, gap func()) {
	for {
		select {
		case <-s.lost:
		case <-ctx.Done():
		}
		for s.conn.Close(); s.begin(ctx) != nil; {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
				return
			}
		}
		gap()
	}
}
