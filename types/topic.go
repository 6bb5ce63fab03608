package types

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/store"
)

// A Topic is a handle for a publish/subscribe channel. A message is delivered to the current subscribers, both
// goroutines of the program and clients of its server, and is not stored. A topic is not a key, and is shared by
// all databases. Use a [Stream] for messages that must not be missed.
type Topic[T any] struct{ handle handle }

// NewTopic returns a handle for the channel with the given name.
func NewTopic[T any](db store.DB, name string) Topic[T] {
	return Topic[T]{open(db, name, describe[T]())}
}

// NewTopicCodec is like NewTopic, but uses a custom codec.
func NewTopicCodec[T any](db store.DB, name string, c Codec[T]) Topic[T] {
	return Topic[T]{openCodec(db, name, c)}
}

// In returns a copy of the handle that operates inside the transaction tx. Its messages are sent when the
// transaction commits, and are discarded if it is rolled back.
func (t Topic[T]) In(tx store.DB) Topic[T] { return Topic[T]{t.handle.raw.inAnyDB(tx)} }

// Name returns the name of the channel.
func (t Topic[T]) Name() string { return t.handle.Key() }

// Publish sends v to all subscribers, without waiting for them, and returns the number of subscriptions that
// received it. O(n) in that number.
//
// Redis: PUBLISH
func (t Topic[T]) Publish(ctx context.Context, v T) (receivers int64, err error) {
	return publish(ctx, &t.handle.raw, encode(codecOf[T](&t.handle.raw), v))
}

func publish(ctx context.Context, h *rawHandle, message operand) (receivers int64, err error) {
	defer message.free()
	if err := message.err(); err != nil {
		return 0, markTopicError(err)
	}
	if h.tgt.Tx == nil && h.tgt.Remote == nil { // otherwise Send runs a command, which is observed
		defer h.tgt.Engine.StartCall().Stop(nil)
	}
	return command.PublishArgs{Channel: h.key().B, Message: message.data}.Send(ctx, h.tgt)
}

// Subscribers returns the number of subscriptions to the topic, not counting pattern subscriptions. O(1).
//
// Redis: PUBSUB NUMSUB
func (t Topic[T]) Subscribers(ctx context.Context) (int64, error) {
	return numsub(ctx, &t.handle.raw)
}

func numsub(ctx context.Context, h *rawHandle) (int64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	return command.Subscribers(ctx, h.tgt, h.key())
}

// Subscribe returns a single-use iterator over the messages published after the call, including those published
// before the loop starts. The iteration ends when the loop exits, or by yielding an error when ctx is done or the
// store is closed. If the loop never runs, the subscription ends when the iterator is garbage collected.
//
//	for order, err := range orders.Subscribe(ctx) { ... }
//
// Publishers never wait for the loop body. If 65,536 messages or 32 MiB are buffered, further messages are dropped,
// and the iterator yields a [store.GapError] with their number in their place. For a message that cannot be decoded
// it yields [ErrDecode]. The iteration continues after both errors. On a remote store a GapError also follows an
// interrupted connection.
//
// Redis: SUBSCRIBE
func (t Topic[T]) Subscribe(ctx context.Context) iter.Seq2[T, error] {
	owner, ctx := ctxcall.NewOwner(ctx)
	r := subscribe(ctx, &t.handle.raw, pubsub.Channel)
	return func(yield func(T, error) bool) {
		defer owner.Release()
		for m, err := range r.each {
			v, err := decodeMessage[T](&t.handle.raw, m, err)
			if !yield(v, err) {
				return
			}
		}
	}
}

// Topics is a handle for all channels whose names match a pattern.
type Topics[T any] struct{ handle handle }

// NewTopics returns a handle for the channels that match a glob pattern; see [store.Store.Keys].
func NewTopics[T any](db store.DB, pattern string) Topics[T] {
	return Topics[T]{open(db, pattern, describe[T]())}
}

// NewTopicsCodec is like NewTopics, but uses a custom codec.
func NewTopicsCodec[T any](db store.DB, pattern string, c Codec[T]) Topics[T] {
	return Topics[T]{openCodec(db, pattern, c)}
}

// Published is a message together with the topic that it was published to.
type Published[T any] struct {
	Topic string // the name of the channel
	V     T      // the message
}

// Subscribe is like [Topic.Subscribe] for all channels that match the pattern.
//
// Redis: PSUBSCRIBE
func (t Topics[T]) Subscribe(ctx context.Context) iter.Seq2[Published[T], error] {
	owner, ctx := ctxcall.NewOwner(ctx)
	r := subscribe(ctx, &t.handle.raw, pubsub.Pattern)
	return func(yield func(Published[T], error) bool) {
		defer owner.Release()
		for m, err := range r.each {
			v, err := decodeMessage[T](&t.handle.raw, m, err)
			if !yield(Published[T]{m.topic, v}, err) {
				return
			}
		}
	}
}

func decodeMessage[T any](h *rawHandle, m queuedMessage, err error) (v T, _ error) {
	if err != nil {
		return v, err
	}
	v, err = decodeValue[T](codecOf[T](h), m.payload)
	return v, markTopicError(err)
}

// markTopicError makes an encoding error refer to a topic and message instead of a key and value, and returns err.
func markTopicError(err error) error {
	if e, ok := errors.AsType[*valueError](err); ok {
		e.topic = true
	}
	return err
}

// Limits of a subscriber's buffer.
const (
	maxQueuedMessages = 1 << 16
	maxQueuedBytes    = 32 << 20
)

// A queuedMessage is a message in a subscriber's buffer.
type queuedMessage struct {
	topic   string // set only for a pattern subscription
	payload []byte
	gap     bool // marks messages that may have been lost while reconnecting
}

// A subscriber buffers the messages of one Subscribe iteration.
type subscriber struct {
	ctx   context.Context
	eng   *engine.Engine
	queue *pubsub.Queue[queuedMessage]
	err   error // the reason why subscribing failed
	done  bool  // the iteration has ended
	end   func()
}

// subscribe starts a subscription to the handle's channel or pattern. The subscription ends when ctx is done, or
// when the caller stops iterating over its messages with subscriber.each.
func subscribe(ctx context.Context, h *rawHandle, k pubsub.Kind) *subscriber {
	eng, _ := h.tgt.Client()
	subscriber := &subscriber{
		ctx:   ctx,
		eng:   eng,
		queue: pubsub.NewQueue[queuedMessage](maxQueuedMessages, maxQueuedBytes),
		end:   func() {},
	}
	subscriber.err = cmp.Or(ctx.Err(), eng.CheckBegin(ctx))
	if h.tgt.Tx != nil || errors.Is(subscriber.err, store.ErrInTx) {
		subscriber.err = engine.ErrCannotJoin
	}
	var unsubscribe func()
	switch {
	case subscriber.err != nil:
	case h.tgt.Remote != nil:
		unsubscribe, subscriber.err = h.tgt.Remote.Subscribe(ctx, k, h.name(), subscriber, subscriber.gap)
	default:
		unsubscribe = subscriber.eng.Hub().Subscribe(k, h.name(), subscriber).End
	}
	if subscriber.err != nil {
		return subscriber
	}
	leave := sync.OnceFunc(func() {
		unsubscribe()
		subscriber.queue.End()
	})
	unhook := context.AfterFunc(ctx, leave)
	subscriber.end = func() {
		unhook()
		leave()
	}
	return subscriber
}

// Take copies a published message into the buffer, or counts it as dropped if the buffer is full.
func (r *subscriber) Take(m *pubsub.Message) {
	r.queue.Lock()
	defer r.queue.Unlock()
	if at := r.queue.Add(int64(len(m.Payload))); at != nil {
		*at = queuedMessage{payload: bytes.Clone(m.Payload)}
		if m.Kind == pubsub.Pattern {
			at.topic = string(m.Channel)
		}
	}
}

func (r *subscriber) gap() {
	r.queue.Lock()
	defer r.queue.Unlock()
	if at := r.queue.Add(0); at != nil {
		*at = queuedMessage{gap: true}
	}
}

// each yields the messages as they arrive, and unsubscribes when the iteration ends.
func (r *subscriber) each(yield func(queuedMessage, error) bool) {
	defer func() {
		r.end()
		r.done = true
	}()
	for !r.done {
		m, err, last := r.next()
		if !yield(m, err) || last {
			return
		}
	}
}

// next waits for the next message and returns it. If messages were dropped before it, next first returns a GapError
// in their place. The result named last is true if the subscription has ended; err then gives the reason.
func (r *subscriber) next() (m queuedMessage, err error, last bool) {
	if r.err != nil {
		return m, r.err, true
	}
	closed := false
	for {
		if err := r.ctx.Err(); err != nil {
			return m, err, true
		}
		if r.queue.Ready() { // a message may reveal an earlier write, which must be durable first
			if err := r.eng.AwaitCommit(r.ctx, r.eng.Latest()); err != nil {
				return m, err, true
			}
		}
		m, lost, ok := r.queue.Take()
		switch {
		case lost > 0, m.gap:
			return m, &store.GapError{Lost: lost}, false
		case ok:
			return m, nil, false
		case closed:
			return m, store.ErrClosed, true
		}
		select {
		case <-r.queue.Wake:
		case <-r.ctx.Done():
		case <-r.eng.Done():
			closed = true // the buffered messages are read first
		}
	}
}
