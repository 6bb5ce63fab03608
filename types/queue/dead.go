package queue

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strconv"
	"strings"
	"time"
)

// ErrDead is passed to [Options.OnError] when a job becomes a dead letter. The error names the job's ID, and also
// wraps the error of its last attempt, or [ErrLeaseLost] if its lease expired. The report is lost if the process
// dies or the server's reply is lost, so alert on [Stats.Dead].
var ErrDead = errors.New("reside: the job is now a dead letter")

// A DeadLetter is a job that is no longer retried. Its Attempt is the number of its last attempt.
type DeadLetter[T any] struct {
	Job[T]
	Failed    time.Time // when the job became a dead letter
	LastError string    // the message of the last attempt's error, truncated to 1 KiB, or to 64 bytes in a full store
}

// Dead returns an iterator over the dead letters, in about the order in which the jobs were added. It reads them in
// small batches, and the loop may requeue or delete them.
//
// If a value cannot be decoded, the iterator yields the dead letter without its value, together with an error that
// matches types.ErrDecode, and continues. Any other error ends the iteration.
func (q *Queue[T]) Dead(ctx context.Context) iter.Seq2[DeadLetter[T], error] {
	return decodeLetters(ctx, q, (*queue).eachDead)
}

// DeadNewestFirst is like [Queue.Dead], but begins with the latest failure. The store has no index by that time, so it
// scans all dead letters before it yields the first, and again after every 32,768.
func (q *Queue[T]) DeadNewestFirst(ctx context.Context) iter.Seq2[DeadLetter[T], error] {
	return decodeLetters(ctx, q, (*queue).eachDeadNewestFirst)
}

// decodeLetters returns an iterator over the dead letters that each visits.
func decodeLetters[T any](
	ctx context.Context, q *Queue[T], each func(*queue, context.Context, func(*letter) bool) error,
) iter.Seq2[DeadLetter[T], error] {
	return func(yield func(DeadLetter[T], error) bool) {
		err := each(&q.untyped, ctx, func(l *letter) bool { return yield(decodeLetter(q, l)) })
		if err != nil {
			yield(DeadLetter[T]{}, q.untyped.wrap("list dead letters", err))
		}
	}
}

// A letter is a dead letter whose value is encoded.
type letter struct {
	stored
	failed    time.Time
	lastError string
}

func decodeLetter[T any](q *Queue[T], l *letter) (DeadLetter[T], error) {
	job, err := q.decode(&l.stored)
	return DeadLetter[T]{job, l.failed, l.lastError}, q.untyped.wrap("read dead letter "+l.id, err)
}

// eachDead calls visit for each dead letter, until visit returns false.
func (q *queue) eachDead(ctx context.Context, visit func(*letter) bool) error {
	from := "-"
	for {
		rows, err := q.walk(ctx, readDeadScript.runRepeatable, "page", from)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, r := range rows {
			l := letterOf(r)
			if !visit(l) {
				return nil
			}
			from = rangeAfter(l.id)
		}
	}
}

// rangeAfter returns the start of the lexicographical range that follows a dead letter.
func rangeAfter(id string) string {
	return "[" + id + "!" // the character after the space that ends the ID
}

// letterOf parses a row of dead_read.lua.
func letterOf(r row) *letter {
	s, failed, lastError := parseDeadLetter(r.text("letter"), r.text("metadata"))
	return &letter{s, failed, lastError}
}

// parseDeadLetter parses a member of the dead key and its metadata.
func parseDeadLetter(member, metadata string) (s stored, failed time.Time, lastError string) {
	s = parseRecord(member, metadata)
	when, rest, _ := strings.Cut(s.payload, " ")
	quoted, payload, ok := strings.Cut(rest, "\n")
	ms, err1 := strconv.ParseInt(when, 10, 64)
	lastError, err2 := strconv.Unquote(quoted)
	s.corrupt = s.corrupt || !ok || err1 != nil || err2 != nil
	if s.corrupt {
		return s, time.Time{}, ""
	}
	s.payload = payload
	return s, time.UnixMilli(ms), lastError
}

// Requeue makes the dead letter with the given ID ready again, starting at attempt 1. It reports whether the dead
// letter existed. If another job has its unique ID, the dead letter stays, and the error matches [ErrDuplicate].
// O(log n).
func (q *Queue[T]) Requeue(ctx context.Context, id string) (found bool, err error) {
	return q.untyped.requeue(ctx, id)
}

func (q *queue) requeue(ctx context.Context, id string) (found bool, err error) {
	r, err := onlyRow(q.walk(ctx, readDeadScript.runRepeatable, "get", id))
	if err != nil || r.kind() != "letter" {
		return false, q.wrap("requeue", err)
	}
	l := letterOf(r)
	if l.corrupt {
		return true, q.wrap("requeue", errCorrupt)
	}
	n, duplicates, err := q.revive(ctx, []*letter{l})
	if duplicates > 0 {
		return true, q.wrap("requeue", ErrDuplicate)
	}
	return n > 0, q.wrap("requeue", err)
}

// RequeueAll requeues the dead letters for which match returns true, as [Queue.Requeue] does, and returns their number.
// If match is nil, it requeues all of them. It is not atomic, and takes two round trips for every 256 dead letters.
//
// It skips a dead letter that cannot be decoded or whose unique ID is in use. The error then describes one of them, and
// matches types.ErrDecode or [ErrDuplicate].
func (q *Queue[T]) RequeueAll(ctx context.Context, match func(DeadLetter[T]) bool) (n int, err error) {
	n, duplicates, err := q.untyped.requeueAll(ctx, func(l *letter) (bool, error) {
		if match == nil && !l.corrupt {
			return true, nil
		}
		d, err := decodeLetter(q, l)
		return err == nil && match(d), err
	})
	if duplicates > 0 {
		err = duplicatesError{err, duplicates}
	}
	return n, err
}

// A duplicatesError is the error of a RequeueAll that has skipped duplicates, even if it has then failed.
type duplicatesError struct {
	error
	n int
}

func (e duplicatesError) Unwrap() error { return e.error }

// Duplicates returns the number of dead letters whose unique IDs were in use. The debug page calls it.
func (e duplicatesError) Duplicates() int { return e.n }

func (q *queue) requeueAll(ctx context.Context, match func(*letter) (bool, error)) (n, duplicates int, err error) {
	var skipped error
	from := "-"
	for {
		rows, err := q.walk(ctx, readDeadScript.runRepeatable, "page", from)
		if err != nil || len(rows) == 0 {
			return n, duplicates, cmp.Or(q.wrap("requeue", err), skipped)
		}
		var letters []*letter
		for _, r := range rows {
			l := letterOf(r)
			matches, err := match(l)
			skipped = cmp.Or(skipped, err)
			if matches {
				letters = append(letters, l)
			}
			from = rangeAfter(l.id)
		}
		requeued, inUse, err := q.revive(ctx, letters)
		n += requeued
		duplicates += inUse
		if err != nil {
			return n, duplicates, q.wrap("requeue", err)
		}
		if inUse > 0 {
			skipped = cmp.Or(skipped, q.wrap("requeue", ErrDuplicate))
		}
	}
}

// revive requeues dead letters in one call. It returns their number, and the number that it has skipped as duplicates.
func (q *queue) revive(ctx context.Context, letters []*letter) (n, duplicates int, err error) {
	if len(letters) == 0 {
		return 0, 0, nil
	}
	args := []any{"requeue"}
	for _, l := range letters {
		args = append(args, l.id, truncate(l.lastError, maxWaitingText))
	}
	r, err := onlyRow(writeDeadScript.run(ctx, q.store, q.keys, args...))
	return int(r.number("requeued")), int(r.number("duplicates")), err
}

// DeleteDead deletes the dead letter with the given ID, and reports whether it existed. O(log n).
func (q *Queue[T]) DeleteDead(ctx context.Context, id string) (found bool, err error) {
	return q.untyped.deleteDead(ctx, id)
}

func (q *queue) deleteDead(ctx context.Context, id string) (found bool, err error) {
	if err := q.checkData(ctx, q.store); err != nil {
		return false, q.wrap("delete dead letter", err)
	}
	r, err := onlyRow(writeDeadScript.run(ctx, q.store, q.keys, "delete", id))
	return r.flag("deleted"), q.wrap("delete dead letter", err)
}
