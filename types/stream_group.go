package types

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// Group is consumers who share the entries of a stream out: each entry is given to one of them, as
// a [Message], who acknowledges it when he is done. Until then it is pending for him. Any number
// of groups read the same stream, each on its own. A group is kept with the stream; a call on one
// that is not there returns ErrNoGroup. What happens in a group is no change of the stream for a
// [store.Watch].
type Group[T any] struct {
	stream     Stream[T]
	name       string
	retryAfter time.Duration
	tries      int64
}

// Group is a group of the stream's, which [Group.Create] makes.
func (s Stream[T]) Group(name string) Group[T] { return Group[T]{stream: s, name: name} }

// In is the same group inside a transaction.
func (g Group[T]) In(tx store.DB) Group[T] {
	g.stream = g.stream.In(tx)
	return g
}

// Retry is the same group whose consumers take over what has been pending for longer than after,
// whoever has it: he may have failed, or be gone. A message that was given to somebody so often as
// tries says is given to nobody any more, as it would fail for ever; 0 is for no end. It stays
// pending: [Group.Pending] tells of it, and [Group.Ack] ends that.
func (g Group[T]) Retry(after time.Duration, tries int64) Group[T] {
	g.retryAfter, g.tries = max(after, time.Millisecond), tries
	return g
}

// Create makes the group, which is given the entries behind an ID: all for EntryID{}, those to come
// for LastID. It reports false if the group was there; that stays as it is. The stream is made if it
// is missing. O(1).
//
// Redis: XGROUP CREATE
func (g Group[T]) Create(ctx context.Context, after EntryID) (created bool, err error) {
	_, err = command.Value(ctx, g.stream.tgt, command.XGroupCreate, g.stream.key(), g.startArgs(after))
	if errors.Is(err, command.ErrBusyGroup) {
		return false, nil
	}
	return err == nil, err
}

// Rewind makes the group be given the entries behind an ID, as Create does. What is pending stays so. O(1).
//
// Redis: XGROUP SETID
func (g Group[T]) Rewind(ctx context.Context, after EntryID) error {
	_, err := command.Value(ctx, g.stream.tgt, command.XGroupSetID, g.stream.key(), g.startArgs(after))
	return err
}

func (g Group[T]) startArgs(after EntryID) command.XGroupArgs {
	a := command.XGroupArgs{Key: g.stream.key(), Group: []byte(g.name), From: []byte(after.String()), Make: true}
	if after == LastID {
		a.From = []byte("$")
	}
	return a
}

// Delete deletes the group, with what is pending in it, and reports whether it was there. Loops over
// its messages end with ErrNoGroup. O(what is pending).
//
// Redis: XGROUP DESTROY
func (g Group[T]) Delete(ctx context.Context) (bool, error) {
	was, err := command.Value(ctx, g.stream.tgt, command.XGroupDestroy, g.stream.key(), command.GroupArgs{Key: g.stream.key(), Group: []byte(g.name)})
	if errors.Is(err, store.ErrNoGroup) { // nor is there a stream
		return false, nil
	}
	return was, err
}

// DeleteConsumer makes the group forget a consumer, and returns how many messages were pending for him:
// they are given to nobody any more. O(n) of those.
//
// Redis: XGROUP DELCONSUMER
func (g Group[T]) DeleteConsumer(ctx context.Context, consumer string) (pending int64, err error) {
	a := command.ConsumerArgs{Key: g.stream.key(), Group: []byte(g.name), Consumer: []byte(consumer)}
	return command.Value(ctx, g.stream.tgt, command.XGroupDelConsumer, g.stream.key(), a)
}

// Ack ends that messages are pending, whoever has them, and returns how many were. O(n log(what is pending)).
//
// Redis: XACK
func (g Group[T]) Ack(ctx context.Context, ids ...EntryID) (int64, error) { return g.ack(ctx, "", ids) }

// ack is Ack for what is pending for a consumer, "" for any.
func (g Group[T]) ack(ctx context.Context, consumer string, ids []EntryID) (int64, error) {
	if len(ids) == 0 {
		return 0, ctx.Err()
	}
	a := command.XAckArgs{Key: g.stream.key(), Group: []byte(g.name), IDs: idArgs(ids)}
	if consumer != "" {
		a.Consumer = []byte(consumer)
	}
	return command.Value(ctx, g.stream.tgt, command.XAck, g.stream.key(), a)
}

func idArgs(ids []EntryID) [][]byte {
	words := make([][]byte, len(ids))
	for i, id := range ids {
		words[i] = []byte(id.String())
	}
	return words
}

// Pending is a message that somebody was given and has not acknowledged.
type Pending struct {
	ID       EntryID       // of the entry, which may have been deleted since
	Consumer string        // who was given it last
	Idle     time.Duration // since then
	Tries    int64         // how often it was given to somebody
}

// Pending returns what is pending from one ID to another, both included, and n messages at most, all for 0.
// O(log(n)) and those that are returned.
//
// Redis: XPENDING
func (g Group[T]) Pending(ctx context.Context, first, last EntryID, n int64) (all []Pending, err error) {
	a := command.XPendingArgs{Group: []byte(g.name)}
	a.Key = g.stream.key()
	if n <= 0 {
		n = math.MaxInt64
	}
	a.Between(command.EntryID(first), command.EntryID(last), n)
	err = command.Do(ctx, g.stream.tgt, command.XPending, g.stream.key(), a, func(i command.PendingInfo) error {
		all = make([]Pending, len(i.List))
		for j, p := range i.List {
			all[j] = Pending{EntryID(p.ID), p.Consumer, command.DurationOf(p.Idle), p.Count}
		}
		return nil
	})
	return all, err
}
