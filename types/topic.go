package types

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/store"
)

// Topic is a channel of messages: whoever subscribes at the moment hears what is published, goroutines
// of the program and clients of its server alike, and nothing is kept. It is no key, and the same in
// every database. A [Stream] is for messages that must not be missed.
type Topic[T any] struct{ h handle }

// NewTopic makes a handle for a channel.
func NewTopic[T any](db store.DB, name string) Topic[T] {
	return Topic[T]{open(db, name, codecBits[T]())}
}

// NewTopicCodec is NewTopic with a codec of the caller's.
func NewTopicCodec[T any](db store.DB, name string, c Codec[T]) Topic[T] {
	return Topic[T]{openCodec(db, name, c)}
}

// In is the same handle inside a transaction: what is published there is sent when the transaction is
// committed, and never if it is rolled back.
func (t Topic[T]) In(tx store.DB) Topic[T] { return Topic[T]{t.h.in(tx)} }

// Name is the channel's.
func (t Topic[T]) Name() string { return t.h.Key() }

// Publish sends a message to all who subscribe, and returns how many subscriptions that are. It waits
// for nobody. O(n) of those.
//
// Redis: PUBLISH
func (t Topic[T]) Publish(ctx context.Context, v T) (receivers int64, err error) {
	c := codecAt(&t.h, 0, new(codec[T]))
	err = c.encode(v, func(b []byte) error {
		receivers, err = command.PublishArgs{Channel: t.h.key().B, Message: b}.Send(ctx, t.h.tgt)
		return err
	})
	return receivers, markTopicError(err)
}

// Subscribers is how many subscribe to the topic, without those who do so by a pattern. O(1).
//
// Redis: PUBSUB NUMSUB
func (t Topic[T]) Subscribers(ctx context.Context) (int64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	return command.Subscribers(ctx, t.h.tgt, t.h.key())
}

// Subscribe yields the messages that are published after the call, also those that come before the loop
// begins, until the loop or ctx ends, whose error is yielded then, or the store closes. There can be one loop.
//
//	for order, err := range orders.Subscribe(ctx) { ... }
//
// A publisher never waits for the loop's body. If 65,536 messages wait, or 32 MiB, further ones are lost,
// and the loop gets a [store.GapError] in their place that says how many. A message that is no T is
// [ErrDecode]. The loop goes on after both. On a remote store a GapError also follows an interrupted connection.
//
// Redis: SUBSCRIBE
func (t Topic[T]) Subscribe(ctx context.Context) iter.Seq2[T, error] {
	r := subscribe(ctx, &t.h, pubsub.Channel)
	return func(yield func(T, error) bool) {
		for m, err := range r.each {
			v, err := decodeMessage[T](&t.h, m, err)
			if !yield(v, err) {
				return
			}
		}
	}
}

// Topics are all channels whose names fit a pattern.
type Topics[T any] struct{ h handle }

// NewTopics makes a handle for a pattern, see [store.Store.Keys].
func NewTopics[T any](db store.DB, pattern string) Topics[T] {
	return Topics[T]{open(db, pattern, codecBits[T]())}
}

// NewTopicsCodec is NewTopics with a codec of the caller's.
func NewTopicsCodec[T any](db store.DB, pattern string, c Codec[T]) Topics[T] {
	return Topics[T]{openCodec(db, pattern, c)}
}

// Published is a message of one of several topics.
type Published[T any] struct {
	Topic string // where it was published
	V     T      // the message
}

// Subscribe yields the messages of all these channels. Otherwise it is [Topic.Subscribe].
//
// Redis: PSUBSCRIBE
func (t Topics[T]) Subscribe(ctx context.Context) iter.Seq2[Published[T], error] {
	r := subscribe(ctx, &t.h, pubsub.Pattern)
	return func(yield func(Published[T], error) bool) {
		for m, err := range r.each {
			v, err := decodeMessage[T](&t.h, m, err)
			if !yield(Published[T]{m.topic, v}, err) {
				return
			}
		}
	}
}

func decodeMessage[T any](h *handle, m queuedMessage, err error) (v T, _ error) {
	if err != nil {
		return v, err
	}
	v, err = codecAt(h, 0, new(codec[T])).decode(m.payload)
	return v, markTopicError(err)
}

// markTopicError says in an error of a value that it is about a message.
func markTopicError(err error) error {
	var e *valueError
	if errors.As(err, &e) {
		e.topic = true
	}
	return err
}

// How much waits for a reader.
const (
	maxQueuedMessages = 1 << 16
	maxQueuedBytes    = 32 << 20 // bytes
)

// queuedMessage is a message that waits for its reader.
type queuedMessage struct {
	topic   string // of a pattern's
	payload []byte
	gap     bool // it stands for those that may have come between two connections
}

// subscriber is who subscribes by a loop.
type subscriber struct {
	ctx   context.Context
	eng   *engine.Engine
	queue *pubsub.Queue[queuedMessage]
	err   error // why there is nothing to read
	done  bool  // the loop has ended
	end   func()
}

// subscribe begins a subscription, which ends with the loop over each, or with ctx.
func subscribe(ctx context.Context, h *handle, k pubsub.Kind) *subscriber {
	r := &subscriber{ctx: ctx, eng: h.tgt.Engine, queue: pubsub.NewQueue[queuedMessage](maxQueuedMessages, maxQueuedBytes), end: func() {}}
	if r.err = ctx.Err(); r.err == nil {
		r.err = r.eng.CheckBegin(ctx)
	}
	if h.tgt.Tx != nil {
		r.err = store.ErrInTx
	}
	var unsubscribe func()
	switch {
	case r.err != nil:
	case h.tgt.Far != nil:
		unsubscribe, r.err = h.tgt.Far.Subscribe(ctx, k, h.Key(), r, r.gap)
	default:
		unsubscribe = r.eng.Hub().Subscribe(k, h.Key(), r).End
	}
	if r.err != nil {
		return r
	}
	leave := sync.OnceFunc(func() {
		unsubscribe()
		r.queue.End()
	})
	unhook := context.AfterFunc(ctx, leave)
	r.end = func() {
		unhook()
		leave()
	}
	return r
}

// Take keeps a message for the loop.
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

// each yields the messages as they come.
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

// next waits for a message, or the gap before it; last says that nothing follows.
func (r *subscriber) next() (m queuedMessage, err error, last bool) {
	if r.err != nil {
		return m, r.err, true
	}
	for closed := false; ; {
		if err := r.ctx.Err(); err != nil {
			return m, err, true
		}
		if r.queue.Ready() { // which may tell of what was written before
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
			closed = true // what is there is read first
		}
	}
}
