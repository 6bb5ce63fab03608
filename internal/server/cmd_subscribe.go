package server

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/wire"
)

// subscriptions holds a client's subscriptions by kind and name.
type subscriptions [pubsub.Kinds]map[string]*pubsub.Subscription

// subscribing describes the subscribe and unsubscribe commands for one kind of subscription.
type subscribing struct {
	kind                   pubsub.Kind
	begin, end, since, arg string
	beginSummary           string
	endSummary             string
}

func subscribeDefs() (defs []command.Command) {
	for _, s := range []subscribing{
		{pubsub.Channel, "subscribe", "unsubscribe", "2.0.0", "channel", "Subscribes to channels.", "Ends subscriptions to channels."},
		{pubsub.Pattern, "psubscribe", "punsubscribe", "2.0.0", "pattern", "Subscribes to channels that match patterns.", "Ends subscriptions to patterns."},
		{pubsub.Shard, "ssubscribe", "sunsubscribe", "7.0.0", "shardchannel", "Subscribes to shard channels.", "Ends subscriptions to shard channels."},
	} {
		// With WholeStore a transaction never restarts, so it cannot subscribe twice.
		info := command.Info{Name: s.begin, Group: "pubsub", Since: s.since, Summary: s.beginSummary,
			Flags: command.PubSub | command.NoScript | command.Loading | command.Stale | command.AllowSubscribed | command.WholeStore}
		if s.kind == pubsub.Shard {
			info.Scope = command.ScopeChannels
		}
		defs = append(defs, command.DefineSession(info, func(a *topicArgs, w *arg.Walker) { a.walk(w, &s) },
			func(c *conn, a topicArgs) (r reply.None, err error) { return r, c.subscribe(&s, a.names) }, &noReply))
		info.Name = s.end
		info.Scope = command.ScopeLocal
		info.Summary = s.endSummary
		defs = append(defs, command.DefineSession(info, func(a *topicArgs, w *arg.Walker) { a.walkMaybe(w, &s) },
			func(c *conn, a topicArgs) (r reply.None, err error) {
				c.unsubscribe(&s, a.names)
				return r, nil
			}, &noReply))
	}
	return defs
}

type topicArgs struct {
	has   bool
	names [][]byte
}

func (a *topicArgs) walk(w *arg.Walker, s *subscribing) {
	if s.kind == pubsub.Shard {
		w.RoutingKeys(-1)
	}
	if s.kind == pubsub.Pattern && w.Describing() {
		w.Repeats(false)
		w.Begin("pattern", "block")
		defer w.End()
		w.As("pattern")
		w.Bytes("pattern", new([]byte))
		w.Variadic()
		return
	}
	w.List(s.arg, &a.names)
}

func (a *topicArgs) walkMaybe(w *arg.Walker, s *subscribing) {
	if s.kind == pubsub.Shard {
		w.RoutingKeys(-1)
	}
	if w.Maybe(&a.has) {
		if s.kind == pubsub.Pattern {
			w.As("pattern")
		}
		w.List(s.arg, &a.names)
	}
}

// subscribe subscribes the client to names. Each confirmation is sent before any message of that subscription.
func (c *conn) subscribe(subs *subscribing, names [][]byte) error {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	var size int64
	for _, name := range names {
		if c.subs == nil || c.subs[subs.kind][string(name)] == nil {
			size += stateSize(len(name))
		}
	}
	if err := cmp.Or(c.recheckChannels(names, subs.kind), c.checkStateLocked(size)); err != nil {
		return err
	}
	if c.subs == nil {
		c.subs = new(subscriptions)
	}
	if c.subs[subs.kind] == nil {
		c.subs[subs.kind] = map[string]*pubsub.Subscription{}
	}
	if !c.isSubscriber() {
		c.notifyRouter(eventSubscribing)
	}
	c.pushes.held.Store(heldFirst)
	at := c.out.Len()
	for _, name := range names {
		if c.subs[subs.kind][string(name)] == nil {
			c.subs[subs.kind][string(name)] = c.srv.eng.Hub().Subscribe(subs.kind, string(name), c)
			c.state.subscriptions += stateSize(len(name))
			c.countSubscriptions()
		}
		c.confirm(subs.begin, name, c.subscribed(subs.kind))
	}
	if sentinel := c.srv.sentinel(); sentinel != nil && subs.kind == pubsub.Channel {
		sentinel.putMissed(c, names)
	}
	c.unmute(at)
	return nil
}

// unsubscribe ends the client's subscriptions to names, or all its subscriptions of one kind if names is nil. subs
// gives that kind: channels, patterns or shard channels. Messages that were already published are sent before the
// confirmations.
func (c *conn) unsubscribe(subs *subscribing, names [][]byte) {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	if names == nil && c.subs != nil {
		for _, name := range slices.Sorted(maps.Keys(c.subs[subs.kind])) {
			names = append(names, []byte(name))
		}
	}
	counts := make([]int, len(names))
	c.flushPublished(func() {
		for i, name := range names {
			if c.subs != nil && c.subs[subs.kind][string(name)] != nil {
				c.subs[subs.kind][string(name)].End()
				delete(c.subs[subs.kind], string(name))
				c.state.subscriptions -= stateSize(len(name))
				c.countSubscriptions()
			}
			counts[i] = c.subscribed(subs.kind)
		}
	}, func() {})
	at := c.out.Len()
	for i, name := range names {
		c.confirm(subs.end, name, counts[i])
	}
	if len(names) == 0 {
		c.confirm(subs.end, nil, c.subscribed(subs.kind))
	}
	c.unmute(at)
}

// confirm writes the confirmation of a subscribe or unsubscribe command. A nil name is written as null.
func (c *conn) confirm(kind string, name []byte, count int) {
	c.out.Push(3)
	c.out.BulkString(kind)
	reply.Bulk.Put(&c.out, name)
	c.out.Int(int64(count))
}

// unmute ensures that the buffered output from the given offset onward is sent even if CLIENT REPLY has disabled
// replies. It is used for push messages.
func (c *conn) unmute(offset int) {
	if c.mute != repliesOn {
		messages := slices.Clone(c.out.Buf[offset:])
		c.out.Buf = c.out.Buf[:offset]
		c.insertBeforeReply(messages)
	}
}

// insertBeforeReply inserts messages into the output before the reply of the running command.
func (c *conn) insertBeforeReply(messages []byte) {
	c.out.Buf = slices.Insert(c.out.Buf, c.mark, messages...)
	c.mark += len(messages)
}

// unsubscribeAll ends all subscriptions.
func (c *conn) unsubscribeAll() {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	if c.subs == nil {
		return
	}
	for _, kind := range c.subs {
		for _, s := range kind {
			s.End()
		}
		clear(kind)
	}
	c.state.subscriptions = 0
	c.countSubscriptions()
}

// countSubscriptions copies the client's subscription counts to its profile, where other connections can read them.
func (c *conn) countSubscriptions() {
	c.update(func() {
		for k := range c.counts {
			c.counts[k] = len(c.subs[k])
		}
		c.idleTimeout.subscribed.Store(c.isSubscriber() || c.isMonitor)
	})
}

// subscribed returns the subscription count reported in confirmations of kind k. Shard channels are counted
// separately from channels and patterns.
func (p *profile) subscribed(k pubsub.Kind) int {
	if k == pubsub.Shard {
		return p.counts[k]
	}
	return p.counts[pubsub.Channel] + p.counts[pubsub.Pattern]
}

// isSubscriber reports whether the client has any subscription.
func (p *profile) isSubscriber() bool { return p.counts != [pubsub.Kinds]int{} }

// inSubscribeMode reports whether the client is a RESP2 subscriber. Such a client may use only a few commands,
// because it cannot tell messages from replies.
func (c *conn) inSubscribeMode() bool { return c.subs != nil && c.proto == 2 && c.isSubscriber() }

// Take implements pubsub.Subscriber. It is called once for each connection that subscribes to m. The first of those
// calls queues m for all of the connections at once, and the others do nothing.
func (c *conn) Take(m *pubsub.Message) {
	if m.Posted {
		return
	}
	m.Posted = true
	n := c.srv.messages
	if len(m.Subscribers) > maxInlineSubscribers && !n.fanOut.Load() {
		n.fanOut.Store(true)
	}
	answered := m.Answered && !c.commitsByQuorum() // otherwise the message may follow the publisher's reply
	n.add(pushItem{recipient: recipient{c, published}, all: m.Subscribers, message: n.encode(m)}, answered)
}

// messageBufferSize is the size of the buffers in which published messages are encoded back to back.
const messageBufferSize = 16 << 10

// encode returns the RESP2 encoding of m. It needs no lock, because only Take calls it, for one message at a time.
func (n *pushQueue) encode(m *pubsub.Message) []byte {
	if size := 64 + len(m.Pattern) + len(m.Channel) + len(m.Payload); cap(n.buf)-len(n.buf) < size {
		n.buf = make([]byte, 0, max(size, messageBufferSize))
	}
	w := wire.Writer{Proto: 2, Buf: n.buf}
	at := len(n.buf)
	switch m.Kind {
	case pubsub.Pattern:
		w.Push(4)
		w.BulkString("pmessage")
		w.Bulk(m.Pattern)
	case pubsub.Shard:
		w.Push(3)
		w.BulkString("smessage")
	default:
		w.Push(3)
		w.BulkString("message")
	}
	w.Bulk(m.Channel)
	w.Bulk(m.Payload)
	n.buf = w.Buf
	return w.Buf[at:]
}

// flushPublished keeps pub/sub messages in order when a client unsubscribes or changes its RESP version. First it
// calls unsubscribe, which may end subscriptions. Then it moves the messages already published for the client in
// front of the running command's reply, and calls switchProto, which may change the RESP version.
func (c *conn) flushPublished(unsubscribe, switchProto func()) {
	if c.subs == nil {
		unsubscribe()
		switchProto()
		return
	}
	n := c.srv.messages
	p := &c.pushes
	n.sending.Lock()
	defer n.sending.Unlock()
	unsubscribe()
	p.mu.Lock()
	before := n.takeFor(c, bytes.Clone(p.out.Buf))
	p.clear()
	p.mu.Unlock()
	switchProto()
	if len(before) > 0 {
		c.insertBeforeReply(before)
		c.addCommitPoint(c.srv.eng.Latest())
	}
}
