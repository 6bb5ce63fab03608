package types

import (
	"context"
	"errors"
	"iter"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Message is an entry that has been delivered to a consumer of a group.
type Message[T any] struct {
	Entry[T]
	group    Group[T]
	consumer string
}

// In returns a copy of the message that operates inside the transaction tx. Its Ack then commits atomically with
// the transaction's other changes, so the result of processing the message is stored exactly once, whatever fails.
func (m Message[T]) In(tx store.DB) Message[T] {
	m.group = m.group.In(tx)
	return m
}

// Ack acknowledges the message. It returns false if the message is no longer pending for this consumer, for example
// because another consumer has claimed it. O(log p) for p pending messages.
//
// Redis: XACK
func (m Message[T]) Ack(ctx context.Context) (bool, error) {
	n, err := m.group.ack(ctx, m.consumer, []EntryID{m.ID})
	return n > 0, err
}

// Keep resets the idle time of the message, which keeps other consumers from claiming it until the timeout given to
// Group.Retry has passed again. It returns false if another consumer has already claimed the message. O(log p) for
// p pending messages.
//
// Redis: XCLAIM
func (m Message[T]) Keep(ctx context.Context) (bool, error) {
	a := command.XClaimArgs{ClaimArgs: m.group.claimArgs(m.consumer), OwnedOnly: true}
	a.MinIdle, a.JustID = 0, true
	a.SetIDs(command.EntryID(m.ID))
	kept := false
	err := command.Do(ctx, m.group.stream.tgt, command.XClaim, a.Key, a, func(r command.Claimed) error {
		kept = len(r.Entries) > 0
		return nil
	})
	return kept, err
}

func (g Group[T]) claimArgs(consumer string) command.ClaimArgs {
	return command.ClaimArgs{Key: g.stream.key(), Group: []byte(g.name), Consumer: []byte(consumer), MinIdle: g.retryAfter.Milliseconds()}
}

// Messages returns an iterator over the messages that the group delivers to the named consumer. No other iteration
// may use that name at the same time. It first yields the messages that are already pending for the consumer, such
// as after a crash. It then waits for new messages and, with [Group.Retry], claims those that other consumers have
// abandoned. O(log n) per message.
//
// A message is delivered only when the loop is ready for it, so a slow consumer receives fewer. No lock is held
// while the loop body runs.
//
// An entry that cannot be decoded is yielded with ErrDecode and can be acknowledged; the iteration continues. Any
// other error ends it: the context's error, ErrClosed or ErrNoGroup.
//
// On a remote store the iteration survives lost connections, restarts and failovers. If too few replicas confirm a
// message's delivery, the message is yielded with remote.ErrUnknown, and the iteration continues.
//
// Redis: XREADGROUP, XAUTOCLAIM
func (g Group[T]) Messages(ctx context.Context, consumer string) iter.Seq2[Message[T], error] {
	return func(yield func(Message[T], error) bool) {
		r := receiver[T]{group: g, consumer: consumer, fields: newFieldCodec[T](g.stream.Key())}
		r.claims = g.claimArgs(consumer)
		for {
			m, err := r.next(ctx)
			if !yield(m, err) || failed(err) && !errors.Is(err, ErrDecode) {
				return
			}
		}
	}
}

// A receiver holds the state of one Group.Messages iteration.
type receiver[T any] struct {
	group    Group[T]
	consumer string
	fields   fieldCodec

	last        EntryID // the highest ID that was yielded
	backlogDone bool    // no message after last is pending for the consumer

	claims      command.ClaimArgs
	claimCursor command.EntryID // where the search for abandoned messages continues
	nextClaim   int64           // when the next search starts, in Unix milliseconds
}

// claimScanLimit is the number of pending messages that one XAUTOCLAIM examines.
const claimScanLimit = 1000

func (r *receiver[T]) next(ctx context.Context) (m Message[T], err error) {
	for {
		got := entries{}
		switch {
		case !r.backlogDone:
			err = r.read(ctx, r.last.String(), &got)
			r.backlogDone = len(got.ids) == 0
		case r.group.retryAfter > 0 && r.group.stream.tgt.Engine.Now() >= r.nextClaim:
			err = r.claim(ctx, &got)
		default:
			err = r.wait(ctx, &got)
		}
		if failed(err) && errors.Is(err, command.ErrUnknown) { // the lost reply may have held a message, which is pending now
			r.backlogDone = false
			continue
		}
		if failed(err) {
			return Message[T]{}, err
		}
		if len(got.ids) == 0 {
			continue
		}
		m = Message[T]{Entry[T]{ID: got.ids[0]}, r.group, r.consumer}
		if command.EntryID(m.ID).Compare(command.EntryID(r.last)) > 0 {
			r.last = m.ID
		}
		if len(got.parts) > 0 {
			return m, joinErrors(err, r.fields.decode(got.parts, &m.V))
		}
		if _, err := m.Ack(ctx); err != nil && !errors.Is(err, command.ErrUnknown) { // the entry was deleted
			return m, err
		}
	}
}

// read reads at most one message for the consumer with XREADGROUP, and appends it to got. If the parameter after is
// an entry ID, read takes the consumer's first pending message with a greater ID. If it is ">", read waits for a
// new message.
func (r *receiver[T]) read(ctx context.Context, after string, got *entries) error {
	a := command.XReadGroupArgs{Group: r.claims.Group, Consumer: r.claims.Consumer, MaxDeliveries: r.group.tries}
	a.Keys, a.IDs, a.Count, a.HasBlock = []engine.Key{r.claims.Key}, [][]byte{[]byte(after)}, 1, true
	return command.DoWait(ctx, r.group.stream.tgt, command.XReadGroup, a, func(all []command.StreamRead) error {
		got.take(all[0].Entries)
		return nil
	})
}

// wait waits for a new message. If Group.Retry is in effect, it returns without a message when it is time to search
// for messages that other consumers have abandoned.
func (r *receiver[T]) wait(ctx context.Context, got *entries) error {
	if r.group.retryAfter == 0 {
		return r.read(ctx, ">", got)
	}
	e := r.group.stream.tgt.Engine
	short, cancel := context.WithCancel(ctx)
	defer cancel()
	defer e.Clock().AfterFunc(command.DurationOf(r.nextClaim-e.Now()), cancel).Stop()
	err := r.read(short, ">", got)
	switch {
	case short.Err() == nil || !errors.Is(err, context.Canceled) || errors.Is(err, command.ErrUnknown):
		return err
	case len(got.ids) > 0: // a message arrived before the timeout, and its delivery must still become durable
		return e.AwaitCommit(ctx, e.Latest())
	}
	return ctx.Err()
}

// claim continues the search of the group's pending list for a message that another consumer has abandoned, and
// claims at most one. On reaching the end of the list, it schedules the next search.
func (r *receiver[T]) claim(ctx context.Context, got *entries) error {
	a := command.XAutoClaimArgs{ClaimArgs: r.claims, HasCount: true, Count: 1, MaxScanned: claimScanLimit, MaxDeliveries: r.group.tries}
	a.SetStart(r.claimCursor)
	err := command.Do(ctx, r.group.stream.tgt, command.XAutoClaim, a.Key, a, func(c command.Claimed) error {
		got.take(c.Entries)
		r.claimCursor = c.Next
		return nil
	})
	if r.claimCursor == (command.EntryID{}) {
		r.nextClaim = r.group.stream.tgt.Engine.Now() + r.claims.MinIdle
	}
	return err
}
