package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A Message is an entry that has been delivered to a consumer of a group. The zero Message, which Group.Messages yields
// with the error that ends it, is not pending: its methods do nothing and return false.
type Message[T any] struct {
	Entry[T]
	// Tries is the number of times that the message has been delivered, including this time. It starts again at 1 if
	// the message is delivered after Group.Rewind, and can decrease when a Redis server restarts.
	Tries int64

	receiver *receiver // nil in the zero Message
	group    rawGroup  // the receiver's group, possibly in a transaction
}

// In returns a copy of the message that operates inside the transaction tx. Its Ack then commits atomically with
// the transaction's other changes, so the result of processing the message is stored exactly once, whatever fails.
func (m Message[T]) In(tx store.DB) Message[T] {
	m.group.stream = m.group.stream.in(tx).raw
	return m
}

// Ack acknowledges the message. It returns false if the message is no longer pending for this consumer, for example
// because another consumer has claimed it. O(log p) for p pending messages.
//
// Redis: XACK
func (m Message[T]) Ack(ctx context.Context) (bool, error) {
	if m.receiver == nil {
		return false, nil
	}
	n, err := m.group.ack(ctx, m.receiver.claims.Consumer, []EntryID{m.ID})
	return n > 0, err
}

// Keep resets the idle time of the message, which keeps other consumers from claiming it until the timeout given to
// Group.Retry has passed again. It returns false if another consumer has already claimed the message. O(log p) for
// p pending messages.
//
// Redis: XCLAIM
func (m Message[T]) Keep(ctx context.Context) (bool, error) {
	if m.receiver == nil {
		return false, nil
	}
	return m.group.assign(ctx, m.ID, m.receiver.claims.Consumer, m.receiver.claims.Consumer)
}

// Release gives the message back to the group, which delivers it again before any new entry, without waiting for the
// timeout given to Group.Retry. Any consumer may receive it, including this one. It returns false, and does nothing,
// if the message is no longer pending for this consumer or has reached the delivery limit of Group.Retry. Without a
// limit, check Tries, or a message that always fails is delivered forever. O(log p) for p pending messages.
//
// Until then the message is pending for the reserved consumer name "reside:released". On a remote store, other
// iterations notice it within a second or half of the store's Timeout, whichever is longer.
//
// Redis: XCLAIM
func (m Message[T]) Release(ctx context.Context) (bool, error) {
	if m.receiver == nil {
		return false, nil
	}
	return m.group.release(ctx, m.receiver, m.ID, m.Tries)
}

func (g *rawGroup) release(ctx context.Context, owner *receiver, id EntryID, tries int64) (bool, error) {
	if g.tries > 0 && tries >= g.tries {
		return false, nil
	}
	released, err := g.assign(ctx, id, owner.claims.Consumer, []byte(command.ReleasedConsumer))
	owner.released.Store(true)
	return released, err
}

// assign makes a message pending for consumer, without counting a delivery, if it is still pending for owner.
func (g *rawGroup) assign(ctx context.Context, id EntryID, owner, consumer []byte) (ok bool, err error) {
	a := command.XClaimArgs{ClaimArgs: g.claimArgs(consumer), Owner: owner}
	a.JustID = true
	a.SetIDs(command.EntryID(id))
	err = command.Do(ctx, g.stream.tgt, command.XClaim, a.Key, a, func(r command.Claimed) error {
		ok = len(r.Entries) > 0
		return nil
	})
	return ok, err
}

func (g *rawGroup) claimArgs(consumer []byte) command.ClaimArgs {
	return command.ClaimArgs{Key: g.stream.key(), Group: []byte(g.name), Consumer: consumer}
}

// Messages returns an iterator over the messages that the group delivers to the named consumer. No other iteration
// may use that name at the same time. It first yields the messages that are already pending for the consumer, such
// as after a crash. It then waits for new and released messages and, with [Group.Retry], claims those that other
// consumers have abandoned. While it waits, it writes nothing. O(log n) per message.
//
// A message is delivered only when the loop is ready for it, so a slow consumer receives fewer. No lock is held
// while the loop body runs. A pending message whose entry has been trimmed or deleted cannot be delivered again, so it
// is acknowledged and a warning is logged.
//
// An entry that cannot be decoded is yielded with ErrDecode and can be acknowledged; the iteration continues. Any
// other error ends it: the context's error, ErrClosed, ErrNoGroup, or ErrOptions for the name "reside:released".
// [store.ErrNotDurable] is an exception too: it is yielded with the message whose delivery the disk has not confirmed.
//
// On a remote store the iteration survives lost connections, restarts and failovers. If too few replicas confirm a
// message's delivery, the message is yielded with remote.ErrUnknown, and the iteration continues.
//
// Redis: XREADGROUP, XAUTOCLAIM
func (g Group[T]) Messages(ctx context.Context, consumer string) iter.Seq2[Message[T], error] {
	return func(yield func(Message[T], error) bool) { yieldMessages(ctx, g.raw, consumer, yield) }
}

func yieldMessages[T any](ctx context.Context, g rawGroup, consumer string, yield func(Message[T], error) bool) {
	r, err := newReceiver(g, consumer)
	if err != nil {
		yield(Message[T]{}, err)
		return
	}
	d := entryDecoder{entryCodec: entryCodecFor[T](&g.stream)}
	for {
		got, err := r.next(ctx)
		if failed(err) {
			yield(Message[T]{}, err)
			return
		}
		var entry Entry[T]
		decodeErr := decodeEntry(&d, got.entries, &entry)
		if !yield(Message[T]{entry, got.tries, r, g}, joinErrors(err, decodeErr)) {
			return
		}
	}
}
