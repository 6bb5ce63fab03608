package types

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A receiver holds the state of one Group.Messages iteration.
type receiver struct {
	group  rawGroup
	claims command.ClaimArgs // the key, the group and the consumer; immutable
	keys   []engine.Key      // the key as a list; immutable

	last        EntryID // the highest ID that was yielded
	backlogDone bool    // no message after last is pending for the consumer

	claimCursor command.EntryID // where the search for abandoned messages continues
	nextClaim   int64           // when the next search starts, in Unix milliseconds

	released     atomic.Bool // the group may have released messages
	nextReleased int64       // when a remote store is next asked for them, in Unix milliseconds

	// Every search can find the same messages again, so only those with higher IDs than these are logged.
	loggedDeleted, loggedExhausted command.EntryID
}

const (
	// claimScanLimit is the number of pending messages that one XAUTOCLAIM examines.
	claimScanLimit = 1000
	// releasedInterval is the number of milliseconds after which a busy consumer asks a remote store for released
	// messages again.
	releasedInterval = 1000
)

// A delivery holds at most one message that has not been decoded yet.
type delivery struct {
	entries command.Entries
	tries   int64
	deleted []command.EntryID // pending messages that could not be claimed, because their entries were deleted
}

func (d *delivery) takeClaimed(c command.Claimed) error {
	d.entries = c.Entries.Detach()
	d.tries = c.Deliveries
	d.deleted = append(d.deleted, c.Deleted...)
	return nil
}

func newReceiver(g rawGroup, consumer string) (*receiver, error) {
	if consumer == command.ReleasedConsumer {
		return nil, fmt.Errorf("%w: the consumer name %q is reserved", store.ErrOptions, consumer)
	}
	r := &receiver{group: g, claims: g.claimArgs([]byte(consumer))}
	r.keys = []engine.Key{r.claims.Key}
	r.released.Store(true)
	return r, nil
}

// next waits for the next message. Unless the call has failed, the delivery holds one.
func (r *receiver) next(ctx context.Context) (delivery, error) {
	for {
		var got delivery
		err := r.step(ctx, &got)
		if failed(err) && errors.Is(err, command.ErrUnknown) { // the lost reply may have held a message, which is pending now
			r.backlogDone = false
			continue
		}
		if failed(err) {
			return delivery{}, err
		}
		for _, id := range got.deleted {
			r.logDeleted(id)
		}
		if len(got.entries) == 0 {
			continue
		}
		id := got.entries[0].ID
		if command.EntryID(r.last).Before(id) {
			r.last = EntryID(id)
		}
		if got.entries[0].Len() > 0 {
			return got, err
		}
		// The entry was deleted, so there is nothing to deliver.
		r.logDeleted(id)
		_, err = r.group.ack(ctx, r.claims.Consumer, []EntryID{EntryID(id)})
		if failed(err) && !errors.Is(err, command.ErrUnknown) {
			return delivery{}, err
		}
	}
}

// step makes one attempt to get a message, from the first source that is due.
func (r *receiver) step(ctx context.Context, got *delivery) (err error) {
	switch t := r.group.stream.tgt; {
	case !r.backlogDone:
		err = r.read(ctx, r.last.String(), got)
		r.backlogDone = len(got.entries) == 0
		return err
	case r.released.Swap(false), t.Remote != nil && t.Engine.Now() >= r.nextReleased:
		return r.claimReleased(ctx, got)
	case r.group.retryAfter > 0 && t.Engine.Now() >= r.nextClaim:
		return r.claim(ctx, got)
	}
	if err := r.poll(ctx, got); got.entries != nil || err != nil {
		return err
	}
	return r.wait(ctx, got)
}

// claimReleased claims the first of the group's released messages, if there is one.
func (r *receiver) claimReleased(ctx context.Context, got *delivery) error {
	t := r.group.stream.tgt
	id, ok, err := r.firstReleased(ctx)
	if t.Remote != nil {
		r.nextReleased = t.Engine.Now() + releasedInterval
		if t.Tx == nil && !isDenied(err) {
			err = nil // the next read reports or outlasts the failure
		}
	}
	if !ok {
		return err
	}
	r.released.Store(true)
	a := command.XClaimArgs{ClaimArgs: r.claims, Owner: []byte(command.ReleasedConsumer)}
	a.SetIDs(id)
	err = command.Do(ctx, t, command.XClaim, a.Key, a, got.takeClaimed)
	if failed(err) && errors.Is(err, command.ErrUnknown) && !command.EntryID(r.last).Before(id) {
		previous, _ := id.Previous() // so that the backlog includes the message
		r.last = EntryID(previous)
	}
	return err
}

func (r *receiver) firstReleased(ctx context.Context) (id command.EntryID, ok bool, err error) {
	a := command.XPendingArgs{Group: r.claims.Group, HasConsumer: true, Consumer: []byte(command.ReleasedConsumer)}
	a.Key = r.claims.Key
	a.SetRange(command.EntryID{}, command.EntryID(LastID), 1)
	err = command.Do(ctx, r.group.stream.tgt, command.XPending, a.Key, a, func(i command.PendingInfo) error {
		ok = len(i.List) > 0
		if ok {
			id = i.List[0].ID
		}
		return nil
	})
	return id, ok, err
}

// read reads at most one message for the consumer with XREADGROUP, and stores it in got. If the parameter after is
// an entry ID, read takes the consumer's first pending message with a greater ID. If it is ">", read waits for a
// new message, or until there may be a released one.
func (r *receiver) read(ctx context.Context, after string, got *delivery) error {
	a := r.readArgs([][]byte{[]byte(after)})
	a.HasBlock = true
	return command.DoWait(ctx, r.group.stream.tgt, command.XReadGroup, a, func(all []command.StreamRead) error {
		r.take(&all[0], after == ">", got)
		return nil
	})
}

// onlyNew is the list of IDs that selects new messages.
var onlyNew = [][]byte{{'>'}}

// poll reads a new message from a store in the process, if there is one. A busy consumer thus saves the preparations
// for waiting, which cost more than the read. On a remote store they cost less than another request.
func (r *receiver) poll(ctx context.Context, got *delivery) error {
	t := r.group.stream.tgt
	if t.Remote != nil {
		return nil
	}
	return command.DoKeys(ctx, t, command.XReadGroup, r.keys, r.readArgs(onlyNew), func(all []command.StreamRead) error {
		if len(all) > 0 {
			r.take(&all[0], true, got)
		}
		return nil
	})
}

// take stores the result of XREADGROUP in got. isNew reports whether the command has asked for a new message.
func (r *receiver) take(result *command.StreamRead, isNew bool, got *delivery) {
	got.entries = result.Entries.Detach()
	got.tries = result.Deliveries
	if isNew && len(got.entries) == 0 {
		r.released.Store(true)
	}
}

// readArgs returns the arguments of an XREADGROUP for one message that does not block.
func (r *receiver) readArgs(ids [][]byte) command.XReadGroupArgs {
	a := command.XReadGroupArgs{
		Group:         r.claims.Group,
		Consumer:      r.claims.Consumer,
		MaxDeliveries: r.group.tries,
		Redeliver:     true,
	}
	a.Keys = r.keys
	a.IDs = ids
	a.Count = 1
	return a
}

// wait waits for a new message. If Group.Retry is in effect, it returns without a message when it is r's turn to search
// for messages that other consumers have abandoned.
func (r *receiver) wait(ctx context.Context, got *delivery) error {
	if r.group.retryAfter == 0 {
		return r.read(ctx, ">", got)
	}
	e := r.group.stream.tgt.Engine
	short, cancel := context.WithCancel(ctx)
	defer cancel()
	leave := joinIdleQueue(r.group.idleKey(), command.DurationOf(r.nextClaim-e.Now()), cancel)
	defer leave()

	err := r.read(short, ">", got)
	if short.Err() != nil {
		r.nextClaim = 0
	}
	switch {
	case err == nil || short.Err() == nil || errors.Is(err, command.ErrUnknown):
		return err
	case errors.Is(err, context.Canceled): // the read has had no effect
		return ctx.Err()
	case !failed(err) && ctx.Err() == nil:
		// A message arrived just before the timeout, which must not limit the wait for its delivery to become durable.
		return e.AwaitCommit(ctx, engine.CommitPoint{Position: e.Latest().Position, Wrote: true})
	}
	return err
}

// claim continues the search of the group's pending list for a message that another consumer has abandoned, and
// claims at most one. On reaching the end of the list, it schedules the next search.
func (r *receiver) claim(ctx context.Context, got *delivery) error {
	a := command.XAutoClaimArgs{
		ClaimArgs:     r.claims,
		HasCount:      true,
		Count:         1,
		MaxScanned:    claimScanLimit,
		OnlyIdle:      true,
		MaxDeliveries: r.group.tries,
	}
	a.MinIdle = r.group.retryAfter.Milliseconds()
	a.SetStart(r.claimCursor)
	err := command.Do(ctx, r.group.stream.tgt, command.XAutoClaim, a.Key, a, func(c command.Claimed) error {
		r.claimCursor = c.Next
		r.logExhausted(c.Exhausted)
		return got.takeClaimed(c)
	})
	if r.claimCursor == (command.EntryID{}) {
		r.nextClaim = r.group.stream.tgt.Engine.Now() + a.MinIdle
	}
	if len(got.entries) > 0 { // there may be more, and r is now busy
		wakeIdleConsumer(r.group.idleKey())
	}
	return err
}

func (r *receiver) logDeleted(id command.EntryID) {
	if r.loggedDeleted.Before(id) {
		r.loggedDeleted = id
		r.warn("stream: a message was trimmed or deleted before it was acknowledged",
			"id", id.String(), "remedy", "retain more entries, or trim with Stream.TrimAcknowledged")
	}
}

func (r *receiver) logExhausted(id command.EntryID) {
	if r.loggedExhausted.Before(id) {
		r.loggedExhausted = id
		r.warn("stream: an unacknowledged message has reached its delivery limit",
			"id", id.String(), "remedy", "list such messages with Group.Pending, and remove them with Group.Ack")
	}
}

// isDenied reports whether err is a denial by the server's ACL.
func isDenied(err error) bool {
	var reply arg.Error
	return errors.As(err, &reply) && reply.Code == "NOPERM"
}

// warn logs a message with the name of the group. It omits the stream's key.
func (r *receiver) warn(message string, args ...any) {
	client, _ := r.group.stream.tgt.Client()
	args = append([]any{"group", r.group.name}, args...)
	client.Log().Emit(message+r.group.name, slog.LevelWarn, message, args...)
}
