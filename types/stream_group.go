package types

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A Group is a handle for a consumer group, which distributes the entries of a stream among its consumers. Each
// entry is delivered to one consumer as a [Message], and is pending until that consumer acknowledges it. Any number
// of groups can read one stream independently.
//
// A group is stored in its stream. Calls on a group that does not exist return ErrNoGroup, except that Ack returns 0
// and Delete returns false. A change to a group does not count as a change to the stream for a [store.Watch].
type Group[T any] struct{ raw rawGroup }

// A rawGroup is the part of a Group that does not depend on the type of the entries.
type rawGroup struct {
	stream     rawHandle
	name       string
	retryAfter time.Duration
	tries      int64
}

// Group returns a handle for the stream's consumer group with the given name. It does not create the group; see
// [Group.Create].
func (s Stream[T]) Group(name string) Group[T] { return Group[T]{rawGroup{stream: s.raw, name: name}} }

// In returns a copy of the handle that operates inside the transaction tx.
func (g Group[T]) In(tx store.DB) Group[T] {
	g.raw.stream = g.raw.stream.in(tx).raw
	return g
}

// Retry returns a copy of the handle whose consumers also claim messages that have been pending for longer than the
// duration after, because their consumer may have failed. The parameter tries limits how often a message is
// delivered; zero means no limit. A message that has reached the limit stays pending: [Group.Pending] lists it, and
// [Group.Ack] removes it. Consumers log a warning about the newest such message.
func (g Group[T]) Retry(after time.Duration, tries int64) Group[T] {
	g.raw.retryAfter = max(after, time.Millisecond)
	g.raw.tries = tries
	return g
}

// Create creates the consumer group, and the stream if necessary. The group receives the entries after the given
// ID: all entries for EntryID{}, and only new ones for LastID. If the group already exists, Create leaves it
// unchanged and returns false. O(1).
//
// Redis: XGROUP CREATE
func (g Group[T]) Create(ctx context.Context, after EntryID) (created bool, err error) {
	return g.raw.create(ctx, after)
}

func (g *rawGroup) create(ctx context.Context, after EntryID) (created bool, err error) {
	_, err = command.Value(ctx, g.stream.tgt, command.XGroupCreate, g.stream.key(), g.startArgs(after))
	if errors.Is(err, command.ErrBusyGroup) {
		return false, nil
	}
	return !failed(err), err
}

// Rewind makes the group receive the entries after the given ID, which has the same meaning as in Create. Pending
// messages stay pending. Waiting iterations of Messages wake up, on a remote store within half of its Timeout. O(1).
//
// Redis: XGROUP SETID
func (g Group[T]) Rewind(ctx context.Context, after EntryID) error {
	return g.raw.rewind(ctx, after)
}

func (g *rawGroup) rewind(ctx context.Context, after EntryID) error {
	_, err := command.Value(ctx, g.stream.tgt, command.XGroupSetID, g.stream.key(), g.startArgs(after))
	return err
}

func (g *rawGroup) args() command.GroupArgs {
	return command.GroupArgs{Key: g.stream.key(), Group: []byte(g.name)}
}

func (g *rawGroup) startArgs(after EntryID) command.XGroupArgs {
	a := command.XGroupArgs{Key: g.stream.key(), Group: []byte(g.name), From: []byte(after.String()), MkStream: true}
	if after == LastID {
		a.From = []byte("$")
	}
	return a
}

// Delete deletes the group and its pending messages, and reports whether it existed. Iterations over its messages
// end with ErrNoGroup. O(n) in the number of pending messages.
//
// Redis: XGROUP DESTROY
func (g Group[T]) Delete(ctx context.Context) (bool, error) {
	return g.raw.delete(ctx)
}

func (g *rawGroup) delete(ctx context.Context) (bool, error) {
	was, err := command.Value(ctx, g.stream.tgt, command.XGroupDestroy, g.stream.key(), g.args())
	if errors.Is(err, store.ErrNoGroup) { // the stream does not exist either
		return false, nil
	}
	return was, err
}

// DeleteConsumer removes a consumer from the group and returns the number of its pending messages, which are
// discarded and not delivered again. O(n) in that number.
//
// Redis: XGROUP DELCONSUMER
func (g Group[T]) DeleteConsumer(ctx context.Context, consumer string) (pending int64, err error) {
	return g.raw.deleteConsumer(ctx, consumer)
}

func (g *rawGroup) deleteConsumer(ctx context.Context, consumer string) (pending int64, err error) {
	a := command.ConsumerArgs{Key: g.stream.key(), Group: []byte(g.name), Consumer: []byte(consumer)}
	return command.Value(ctx, g.stream.tgt, command.XGroupDelConsumer, g.stream.key(), a)
}

// Ack acknowledges the messages with the given IDs, whichever consumer they are pending for, and returns the number
// that were pending. O(log p) per message, for p pending messages.
//
// Redis: XACK
func (g Group[T]) Ack(ctx context.Context, ids ...EntryID) (int64, error) {
	return g.raw.ack(ctx, nil, ids)
}

// ack is like Ack, but acknowledges only messages that are pending for consumer, unless consumer is nil.
func (g *rawGroup) ack(ctx context.Context, consumer []byte, ids []EntryID) (int64, error) {
	if len(ids) == 0 {
		return 0, ctx.Err()
	}
	a := command.XAckArgs{Key: g.stream.key(), Group: []byte(g.name), IDs: idArgs(ids), Consumer: consumer}
	return command.Value(ctx, g.stream.tgt, command.XAck, g.stream.key(), a)
}

func idArgs(ids []EntryID) [][]byte {
	words := make([][]byte, len(ids))
	buf := make([]byte, 0, len(ids)*len("1526919030474-555"))
	for i, id := range ids {
		from := len(buf)
		buf = command.EntryID(id).Append(buf)
		words[i] = buf[from:]
	}
	return words
}

// A Pending describes a message that has been delivered but not acknowledged.
type Pending struct {
	ID       EntryID       // the ID of the entry, which may have been deleted since
	Consumer string        // the consumer that received it last, or "reside:released" after Message.Release, or "" after XNACK
	Idle     time.Duration // the time since the last delivery, Keep or Release; negative after XNACK
	Tries    int64         // the number of deliveries
}

// Pending returns the pending messages with IDs from first to last, inclusive. It returns at most n messages, or
// all if n is 0. O(log n), plus O(1) per message returned.
//
// Redis: XPENDING
func (g Group[T]) Pending(ctx context.Context, first, last EntryID, n int64) (all []Pending, err error) {
	return g.raw.pending(ctx, first, last, n)
}

func (g *rawGroup) pending(ctx context.Context, first, last EntryID, n int64) (all []Pending, err error) {
	a := command.XPendingArgs{Group: []byte(g.name)}
	a.Key = g.stream.key()
	if n <= 0 {
		n = math.MaxInt64
	}
	a.SetRange(command.EntryID(first), command.EntryID(last), n)
	err = command.Do(ctx, g.stream.tgt, command.XPending, g.stream.key(), a, func(i command.PendingInfo) error {
		all = make([]Pending, len(i.List))
		for j, p := range i.List {
			all[j] = Pending{EntryID(p.ID), p.Consumer, command.DurationOf(p.Idle), p.Count}
		}
		return nil
	})
	return all, err
}

// A Consumer describes a member of a consumer group.
type Consumer struct {
	Name    string        // the name that was passed to Group.Messages
	Pending int64         // the number of messages that it has received but not acknowledged
	Idle    time.Duration // the time since it last asked for or received a message; it may be blocked, waiting for one
}

// Consumers returns the group's consumers, sorted by name. A consumer is a member from its first call of Messages until
// DeleteConsumer. O(n log n) for n consumers.
//
// Redis: XINFO CONSUMERS
func (g Group[T]) Consumers(ctx context.Context) (all []Consumer, err error) {
	return g.raw.consumers(ctx)
}

func (g *rawGroup) consumers(ctx context.Context) (all []Consumer, err error) {
	err = command.Do(ctx, g.stream.tgt, command.XInfoConsumers, g.stream.key(), g.args(), func(list []command.ConsumerInfo) error {
		for _, c := range list {
			if c.Name != command.ReleasedConsumer {
				all = append(all, Consumer{c.Name, c.Pending, command.DurationOf(c.Idle)})
			}
		}
		return nil
	})
	if errors.Is(err, store.ErrNoSuchKey) {
		err = command.WithKeys(store.ErrNoGroup, g.stream.key())
	}
	return all, err
}

// Lag returns the number of entries that the group has not received yet. Pending messages do not count. O(n) in the
// result, at about one step per hundred entries.
//
// On a remote store Lag takes one round trip per 1,000 unread entries if the stream has been trimmed, an entry has
// been removed, or the group has been moved. Otherwise it takes one.
//
// Redis: XINFO GROUPS
func (g Group[T]) Lag(ctx context.Context) (int64, error) {
	return g.raw.lag(ctx)
}

func (g *rawGroup) lag(ctx context.Context) (int64, error) {
	return command.Value(ctx, g.stream.tgt, command.GroupLag, g.stream.key(), command.LagArgs{GroupArgs: g.args()})
}
