package command

import (
	"context"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/wire"
)

func pubSubDefs() []Command {
	return []Command{Publish, SPublish, PubSubContainer, PubSubChannels, PubSubNumSub, PubSubNumPat, PubSubShardChannels, PubSubShardNumSub, PubSubHelp}
}

// PublishArgs are the arguments of PUBLISH and SPUBLISH.
type PublishArgs struct {
	Channel, Message []byte
	shard            bool
}

func (a *PublishArgs) walk(w *arg.Walker) {
	w.Bytes("channel", &a.Channel)
	w.Bytes("message", &a.Message)
}

func (a *PublishArgs) walkShard(w *arg.Walker) {
	a.shard = true
	w.RoutingKeys(0)
	w.Bytes("shardchannel", &a.Channel)
	w.Bytes("message", &a.Message)
}

func (a *PublishArgs) message() pubsub.Message {
	m := pubsub.Message{Channel: a.Channel, Payload: a.Message}
	if a.shard {
		m.Kind = pubsub.Shard
	}
	return m
}

// Publish defines PUBLISH.
var Publish = publishDef("publish", "2.0.0", "Sends a message to the subscribers of a channel and of matching patterns.", (*PublishArgs).walk)

// SPublish defines SPUBLISH.
var SPublish = publishDef("spublish", "7.0.0", "Sends a message to the subscribers of a shard channel.", (*PublishArgs).walkShard)

// publishDef defines a publishing command. It delivers the message immediately or, in a transaction, at commit.
func publishDef(name, since, summary string, walk func(*PublishArgs, *arg.Walker)) *Def[PublishArgs, int64] {
	return withFastReply(define(Info{Name: name, Group: "pubsub", Since: since, Flags: PubSub | Loading | Stale | Fast | MayReplicate,
		Summary: summary}, walk,
		func(tx *engine.Tx, a PublishArgs) (int64, error) { return tx.Publish(a.message()), nil }, &reply.Int),
		func(ctx context.Context, e *engine.Engine, a *PublishArgs, _ uint32, out *wire.Writer) (m engine.CommitPoint, ok bool) {
			if runner.Check(ctx, e) != nil {
				return m, false
			}
			msg := a.message()
			msg.Answered = true
			out.Int(e.Publish(msg))
			return m, true
		})
}

// Send publishes the message and returns the number of subscriptions that receive it. In a transaction, delivery is
// deferred until commit.
func (a PublishArgs) Send(ctx context.Context, t *Target) (int64, error) {
	if t.Remote != nil {
		return Value(ctx, t, Publish, engine.Key{B: a.Channel, DB: t.DB}, a) // the channel selects the shard
	}
	if t.Tx != nil {
		t.Tx.NoteMessage()
		return ValueKeys(ctx, t, Publish, nil, a) // a channel is no key, so the transaction must not reserve it
	}
	if err := runner.Check(ctx, t.Engine); err != nil {
		return 0, err
	}
	return t.Engine.Publish(a.message()), nil
}

// Subscribers returns the number of subscribers to channel, excluding pattern subscriptions.
func Subscribers(ctx context.Context, t *Target, channel engine.Key) (int64, error) {
	if t.Remote == nil {
		return t.Engine.Hub().Subscribers(pubsub.Channel, channel.B), nil
	}
	c := newRemoteCall(ctx, t, &PubSubNumSub.untyped.Info, []engine.Key{channel})
	defer remoteCalls.Put(c)
	v, err := c.add("pubsub", bytesOf("numsub"), channel.B).do()
	return v.At(1).N, err
}

func pubSubInfo(name, since, summary string) Info {
	return Info{Name: "pubsub|" + name, Group: "pubsub", Since: since, Flags: PubSub | Loading | Stale,
		Summary: summary}
}

// PubSubContainer defines the container command PUBSUB.
var PubSubContainer = define(Info{Name: "pubsub", Group: "pubsub", Since: "2.8.0",
	Summary: "A container for commands that inspect subscriptions."},
	(*ContainerArgs).Walk, func(*engine.Tx, ContainerArgs) (r reply.None, err error) { return r, arg.ErrSyntax }, &reply.OK)

// TopicsArgs holds the optional channel pattern of PUBSUB CHANNELS and PUBSUB SHARDCHANNELS.
type TopicsArgs struct {
	Has     bool
	Pattern []byte
}

func (a *TopicsArgs) walkAs(w *arg.Walker, name string) {
	if w.Maybe(&a.Has) {
		w.As("pattern")
		w.Bytes("pattern", &a.Pattern)
	}
	if w.Decoding() && w.Rest() > 0 {
		w.Fail(arg.ErrSubcommand("PUBSUB", name))
	}
}

func topicsDef(name, since, summary string, k pubsub.Kind, shown string) *Def[TopicsArgs, [][]byte] {
	return define(pubSubInfo(name, since, summary), func(a *TopicsArgs, w *arg.Walker) { a.walkAs(w, shown) },
		func(tx *engine.Tx, a TopicsArgs) ([][]byte, error) { return tx.Engine().Hub().Names(k, a.Pattern), nil }, &reply.Bulks)
}

// The commands that list channels with subscribers.
var (
	PubSubChannels      = topicsDef("channels", "2.8.0", "Lists the channels that have subscribers.", pubsub.Channel, "CHANNELS")
	PubSubShardChannels = topicsDef("shardchannels", "7.0.0", "Lists the shard channels that have subscribers.", pubsub.Shard, "SHARDCHANNELS")
)

// SubscribersArgs are zero or more channel names.
type SubscribersArgs struct {
	Has   bool
	Names [][]byte
}

func (a *SubscribersArgs) walkAs(w *arg.Walker, name string) {
	if w.Maybe(&a.Has) {
		w.List(name, &a.Names)
	}
}

// A TopicSize is a channel name and its number of subscribers.
type TopicSize struct {
	Name        []byte
	Subscribers int64
}

var topicSizes = reply.Codec[[]TopicSize]{Put: func(w *wire.Writer, list []TopicSize) {
	w.Array(2 * len(list))
	for _, t := range list {
		w.Bulk(t.Name)
		w.Int(t.Subscribers)
	}
}}

func sizesDef(name, since, summary string, k pubsub.Kind, channel string) *Def[SubscribersArgs, []TopicSize] {
	return define(pubSubInfo(name, since, summary), func(a *SubscribersArgs, w *arg.Walker) { a.walkAs(w, channel) },
		func(tx *engine.Tx, a SubscribersArgs) (list []TopicSize, err error) {
			for _, name := range a.Names {
				list = append(list, TopicSize{name, tx.Engine().Hub().Subscribers(k, name)})
			}
			return list, nil
		}, &topicSizes)
}

// The commands that count subscribers.
var (
	PubSubNumSub      = sizesDef("numsub", "2.8.0", "Counts the subscribers of channels, excluding pattern subscriptions.", pubsub.Channel, "channel")
	PubSubShardNumSub = sizesDef("shardnumsub", "7.0.0", "Counts the subscribers of shard channels.", pubsub.Shard, "shardchannel")
	PubSubNumPat      = define(pubSubInfo("numpat", "2.8.0", "Counts the patterns that have subscribers."), (*NoArgs).Walk,
		func(tx *engine.Tx, _ NoArgs) (int64, error) { return int64(tx.Engine().Hub().Len(pubsub.Pattern)), nil }, &reply.Int)
)

// PubSubHelp defines PUBSUB HELP.
var PubSubHelp = define(Info{Name: "pubsub|help", Group: "pubsub", Since: "6.2.0", Flags: Loading | Stale,
	Summary: "Lists the subcommands."},
	(*NoArgs).Walk, func(*engine.Tx, NoArgs) ([]string, error) {
		return Help("PUBSUB",
			"CHANNELS [<pattern>]", "    Return the currently active channels matching a <pattern> (default: '*').",
			"NUMPAT", "    Return number of subscriptions to patterns.",
			"NUMSUB [<channel> ...]", "    Return the number of subscribers for the specified channels, excluding", "    pattern subscriptions(default: no channels).",
			"SHARDCHANNELS [<pattern>]", "    Return the currently active shard level channels matching a <pattern> (default: '*').",
			"SHARDNUMSUB [<shardchannel> ...]", "    Return the number of subscribers for the specified shard level channel(s)"), nil
	}, &reply.Lines)
