package types

import (
	"context"
	"errors"
	"iter"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Message is an entry that a consumer of a group was given.
type Message[T any] struct {
	Entry[T]
	group    Group[T]
	consumer string
}

// In is the same message inside a transaction. An Ack there counts together with what else the
// transaction does, or not at all: so the work on a message is stored once, whatever fails.
func (m Message[T]) In(tx store.DB) Message[T] {
	m.group = m.group.In(tx)
	return m
}

// Ack says that the consumer is done with the message. It reports false if that is not pending for him
// any more, as others have taken it over. O(log(what is pending)).
//
// Redis: XACK
func (m Message[T]) Ack(ctx context.Context) (bool, error) {
	n, err := m.group.ack(ctx, m.consumer, []EntryID{m.ID})
	return n > 0, err
}

// Keep says that the consumer still works on the message, so that nobody takes it over for as long again
// as Group.Retry has said. It reports false if somebody has. O(log(what is pending)).
//
// Redis: XCLAIM
func (m Message[T]) Keep(ctx context.Context) (bool, error) {
	a := command.XClaimArgs{ClaimArgs: m.group.claimArgs(m.consumer), Mine: true}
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

// Messages yields the messages that the group gives to a consumer, whose name is his own for as long as
// the loop runs: first those that are pending for him, from the time before a crash, then new ones, for
// which it waits, and with [Group.Retry] those that others have left. A message is given when the loop asks
// for it, so a slow consumer gets fewer. No lock is held while the loop's body runs.
//
// An entry that is no T is yielded with ErrDecode, and can be acknowledged; then the loop goes on. Any
// other error ends it: that of ctx, ErrClosed, or ErrNoGroup. O(log(n)) for each message.
//
// On a remote store the loop outlasts lost connections, restarts and failovers. A message whose delivery too few
// replicas have confirmed is yielded with remote.ErrUnknown, and the loop goes on.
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

// receiver is a loop over messages.
type receiver[T any] struct {
	group    Group[T]
	consumer string
	fields   fieldCodec

	last        EntryID // the highest ID that was yielded
	backlogDone bool    // no message after it is pending for the consumer

	claims      command.ClaimArgs
	claimCursor command.EntryID // where the search for what others have left goes on
	nextClaim   int64           // when it begins anew, in unix ms
}

// claimScanLimit is how many pending messages a search looks at in one step.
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

// read asks for one message behind an ID, or for a new one, for which it waits.
func (r *receiver[T]) read(ctx context.Context, after string, got *entries) error {
	a := command.XReadGroupArgs{Group: r.claims.Group, Consumer: r.claims.Consumer, Tries: r.group.tries}
	a.Keys, a.IDs, a.Count, a.HasBlock = []engine.Key{r.claims.Key}, [][]byte{[]byte(after)}, 1, true
	return command.DoWait(ctx, r.group.stream.tgt, command.XReadGroup, a, func(all []command.StreamRead) error {
		got.take(all[0].Entries)
		return nil
	})
}

// wait waits for a new message, until it is time to look for what others have left.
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
	case len(got.ids) > 0: // a message was given before the time had come, and is still to be durable
		return e.AwaitCommit(ctx, e.Latest())
	}
	return ctx.Err()
}

// claim takes over one message that was left, if there is one.
func (r *receiver[T]) claim(ctx context.Context, got *entries) error {
	a := command.XAutoClaimArgs{ClaimArgs: r.claims, HasCount: true, Count: 1, Looks: claimScanLimit, Tries: r.group.tries}
	a.From(r.claimCursor)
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
