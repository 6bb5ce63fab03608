package queue

import (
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

// Permanent marks a handler's error as one that a retry cannot fix, so that the job becomes a dead letter at once.
// The result wraps err, and may itself be wrapped. Permanent returns nil if err is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

func isPermanent(err error) bool { return errors.As(err, new(permanentError)) }

// maxErrorText is the number of bytes of an error message that a dead letter retains.
const maxErrorText = 1024

func errorText(err error) string {
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "")
}

// A DeadLetter is a job that is no longer retried. Its Attempt is the number of its last attempt.
type DeadLetter[T any] struct {
	Job[T]
	Failed    time.Time // when the job became a dead letter
	LastError string    // the message of the last attempt's error, truncated to 1 KiB
}

// Dead returns an iterator over the dead letters, in about the order in which the jobs were added. It reads them in
// small batches, and the loop may requeue or delete them.
//
// If a value cannot be decoded, the iterator yields the dead letter without its value, together with an error that
// matches types.ErrDecode, and continues. Any other error ends the iteration.
func (q *Queue[T]) Dead(ctx context.Context) iter.Seq2[DeadLetter[T], error] {
	return func(yield func(DeadLetter[T], error) bool) {
		for from := "-"; ; {
			page, err := runRepeatable(ctx, q.store, listDeadScript, q.keys, from)
			if err != nil {
				yield(DeadLetter[T]{}, q.wrap("list dead letters", err))
				return
			}
			if len(page) == 0 {
				return
			}
			for _, member := range page {
				d, err := q.decodeDeadLetter(member)
				if !yield(d, q.wrap("read dead letter "+d.ID, err)) {
					return
				}
				from = "[" + d.ID + "!" // the character after the space that ends the ID
			}
		}
	}
}

// decodeDeadLetter decodes a member of the dead key.
func (q *Queue[T]) decodeDeadLetter(member string) (DeadLetter[T], error) {
	job, rest, err := parseHeader[T](member)
	failed, rest, _ := strings.Cut(rest, " ")
	quoted, payload, ok := strings.Cut(rest, "\n")
	ms, err1 := strconv.ParseInt(failed, 10, 64)
	text, err2 := strconv.Unquote(quoted)
	if !ok || errors.Join(err, err1, err2) != nil {
		return DeadLetter[T]{Job: job}, errCorrupt
	}
	err = q.decode(&job, payload)
	return DeadLetter[T]{Job: job, Failed: time.UnixMilli(ms), LastError: text}, err
}

// Requeue makes the dead letter with the given ID ready again, starting at attempt 1. It reports whether the dead
// letter existed. O(log n).
func (q *Queue[T]) Requeue(ctx context.Context, id string) (found bool, err error) {
	found, err = removeDeadScript.Run(ctx, q.store, q.keys, id, "requeue")
	return found, q.wrap("requeue", err)
}

// DeleteDead deletes the dead letter with the given ID, and reports whether it existed. O(log n).
func (q *Queue[T]) DeleteDead(ctx context.Context, id string) (found bool, err error) {
	found, err = removeDeadScript.Run(ctx, q.store, q.keys, id, "delete")
	return found, q.wrap("delete dead letter", err)
}
