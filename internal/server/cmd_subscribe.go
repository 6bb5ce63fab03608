package server

import (
	"bytes"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/wire"
)

// subscriptions are a client's, by their names.
type subscriptions [pubsub.Kinds]map[string]*pubsub.Subscription

// subscribing are the two commands for one kind.
type subscribing struct {
	kind                   pubsub.Kind
	begin, end, since, arg string
	beginSummary           string
	endSummary             string
}

func subscribeDefs() (defs []command.Command) {
	for _, s := range []subscribing{
		{pubsub.Channel, "subscribe", "unsubscribe", "2.0.0", "channel", "Lets the client hear what is published in channels.", "Ends subscriptions to channels."},
		{pubsub.Pattern, "psubscribe", "punsubscribe", "2.0.0", "pattern", "Lets the client hear what is published in channels that fit patterns.", "Ends subscriptions to patterns."},
		{pubsub.Shard, "ssubscribe", "sunsubscribe", "7.0.0", "shardchannel", "Lets the client hear what is published in shard channels.", "Ends subscriptions to shard channels."},
	} {
		// In a transaction the whole store is held, so that nothing is subscribed to twice.
		info := command.Info{Name: s.begin, Group: "pubsub", Since: s.since, Summary: s.beginSummary,
			Flags: command.PubSub | command.NoScript | command.Loading | command.Stale | command.AllowSubscribed | command.WholeStore}
		defs = append(defs, command.DefineSession(info, func(a *topicArgs, w *arg.Walker) { a.walk(w, &s) },
			func(c *conn, a topicArgs) (r reply.None, err error) { return r, c.subscribe(&s, a.names) }, &noReply))
		info.Name, info.Summary = s.end, s.endSummary
		defs = append(defs, command.DefineSession(info, func(a *topicArgs, w *arg.Walker) { a.walkMaybe(w, &s) },
			func(c *conn, a topicArgs) (r reply.None, err error) { c.unsubscribe(&s, a.names); return r, nil }, &noReply))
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

// subscribe begins subscriptions, each with a reply that its messages follow.
func (c *conn) subscribe(s *subscribing, names [][]byte) error {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	var size int64
	for _, name := range names {
		if c.subs == nil || c.subs[s.kind][string(name)] == nil {
			size += stateSize(len(name))
		}
	}
	if err := c.checkStateLocked(size); err != nil {
		return err
	}
	if c.subs == nil {
		c.subs = new(subscriptions)
	}
	if c.subs[s.kind] == nil {
		c.subs[s.kind] = map[string]*pubsub.Subscription{}
	}
	c.pushes.held.Store(heldFirst)
	at := c.out.Len()
	for _, name := range names {
		if c.subs[s.kind][string(name)] == nil {
			c.subs[s.kind][string(name)] = c.srv.eng.Hub().Subscribe(s.kind, string(name), c)
			c.state.subscriptions += stateSize(len(name))
			c.countSubscriptions()
		}
		c.confirm(s.begin, name, c.subscribed(s.kind))
	}
	c.unmute(at)
	return nil
}

// unsubscribe ends subscriptions, all of the kind if there are no names. Their messages stand before
// the replies.
func (c *conn) unsubscribe(s *subscribing, names [][]byte) {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	if names == nil && c.subs != nil {
		for _, name := range slices.Sorted(maps.Keys(c.subs[s.kind])) {
			names = append(names, []byte(name))
		}
	}
	counts := make([]int, len(names))
	c.flushPublished(func() {
		for i, name := range names {
			if c.subs != nil && c.subs[s.kind][string(name)] != nil {
				c.subs[s.kind][string(name)].End()
				delete(c.subs[s.kind], string(name))
				c.state.subscriptions -= stateSize(len(name))
				c.countSubscriptions()
			}
			counts[i] = c.subscribed(s.kind)
		}
	}, func() {})
	at := c.out.Len()
	for i, name := range names {
		c.confirm(s.end, name, counts[i])
	}
	if len(names) == 0 {
		c.confirm(s.end, nil, c.subscribed(s.kind))
	}
	c.unmute(at)
}

// confirm writes what the client is told of a subscription; no name is null.
func (c *conn) confirm(what string, name []byte, count int) {
	c.out.Push(3)
	c.out.BulkString(what)
	reply.Bulk.Put(&c.out, name)
	c.out.Int(int64(count))
}

// unmute lets what was written since at leave even if the client wants no replies, as it is a message.
func (c *conn) unmute(at int) {
	if c.mute != repliesOn {
		messages := slices.Clone(c.out.Buf[at:])
		c.out.Buf = c.out.Buf[:at]
		c.insertBeforeReply(messages)
	}
}

// insertBeforeReply puts messages before the reply of the running command.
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

// countSubscriptions lets others see how many there are.
func (c *conn) countSubscriptions() {
	c.update(func() {
		for k := range c.counts {
			c.counts[k] = len(c.subs[k])
		}
	})
	c.idleTimeout.subscribed.Store(c.isSubscriber())
}

// subscribed is the count that the client is told: shard channels have their own.
func (p *profile) subscribed(k pubsub.Kind) int {
	if k == pubsub.Shard {
		return p.counts[k]
	}
	return p.counts[pubsub.Channel] + p.counts[pubsub.Pattern]
}

// isSubscriber reports whether the client subscribes to something.
func (p *profile) isSubscriber() bool { return p.counts != [pubsub.Kinds]int{} }

// inSubscribeMode reports whether the client can do little else, as in RESP2 messages look like replies.
func (c *conn) inSubscribeMode() bool { return c.subs != nil && c.proto == 2 && c.isSubscriber() }

// Take brings all clients a message that was published, if nobody has before.
func (c *conn) Take(m *pubsub.Message) {
	if m.Posted {
		return
	}
	m.Posted = true
	n := c.srv.messages
	if len(m.Subscribers) > maxInlineSubscribers && !n.fanOut.Load() {
		n.fanOut.Store(true)
	}
	n.add(pushItem{recipient: recipient{c, published}, all: m.Subscribers, message: n.encode(m)}, m.Answered)
}

// messageBufferSize is the memory that messages are laid out in, one behind the other.
const messageBufferSize = 16 << 10

// encode lays a message out in RESP2. Only Take calls it, so for one at a time.
func (n *pushQueue) encode(m *pubsub.Message) []byte {
	if size := 64 + len(m.Pattern) + len(m.Channel) + len(m.Payload); cap(n.buf)-len(n.buf) < size {
		n.buf = make([]byte, 0, max(size, messageBufferSize))
	}
	w, at := wire.Writer{Proto: 2, Buf: n.buf}, len(n.buf)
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

// flushPublished calls end, after which fewer messages come, puts what was published for the client so far before the
// reply of the running command, and calls change, after which messages have another form.
func (c *conn) flushPublished(end, change func()) {
	if c.subs == nil {
		end()
		change()
		return
	}
	n, p := c.srv.messages, &c.pushes
	n.sending.Lock()
	defer n.sending.Unlock()
	end()
	p.mu.Lock()
	before := n.takeFor(c, bytes.Clone(p.out.Buf))
	p.clear()
	p.mu.Unlock()
	change()
	if len(before) > 0 {
		c.insertBeforeReply(before)
		c.addCommitPoint(c.srv.eng.Latest())
	}
}
