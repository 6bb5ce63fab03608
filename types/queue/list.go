package queue

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/store"
)

// A State selects the jobs that [Queue.Jobs] lists. [Stats] counts the jobs in each.
type State int

// The states of a job that is not a dead letter.
const (
	Ready   State = iota + 1 // waiting for a worker
	Delayed                  // not due yet, or waiting for a Limit or a unique ID
	Running                  // claimed by a worker
)

// An Entry is a waiting or running job. Its Attempt is the number of the next or the current attempt.
type Entry[T any] struct {
	Job[T]

	// Due is when the job becomes or became ready. For a running job, that is when its lease expires unless it is
	// renewed. It is zero while the job waits for its [Limit], or for another job as [JobOptions.Rerun] describes.
	Due time.Time

	// LastError is the message of the job's last error, truncated to 256 bytes. It is empty if no attempt has
	// failed, and may be dropped if the store is full.
	LastError string
}

// Jobs returns an iterator over the jobs in the given state, in about the order of their due times. It reads them in
// small batches, and the loop may cancel them. It yields every job that stays in the state throughout, and no job twice,
// for which it remembers their IDs. Errors are as for [Queue.Dead].
func (q *Queue[T]) Jobs(ctx context.Context, state State) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) {
		err := q.untyped.eachJob(ctx, state, func(it *item) bool { return yield(decodeEntry(q, it)) })
		if err != nil {
			yield(Entry[T]{}, err)
		}
	}
}

func decodeEntry[T any](q *Queue[T], it *item) (Entry[T], error) {
	job, err := q.decode(&it.stored)
	job.Attempt++
	return Entry[T]{job, it.due, it.lastError}, q.untyped.wrap("read job "+it.id, err)
}

// The number of jobs in a page. It starts small, because a loop may need only the first jobs.
const (
	firstPageSize = 32
	maxPageSize   = 1024
)

// eachJob calls visit for each job in the given state, until visit returns false.
func (q *queue) eachJob(ctx context.Context, state State, visit func(*item) bool) error {
	l := listing{size: firstPageSize}
	switch state {
	case Ready:
		l.sources = []string{"due", "expired", "unleased", "ready"}
	case Delayed:
		l.sources = []string{"delayed"}
	case Running:
		l.sources = []string{"running"}
	default:
		return q.wrap("list jobs", fmt.Errorf("%w: unknown state %d", store.ErrOptions, state))
	}

	// A listing starts the ready list again if the jobs at its cursor are gone, and a job can move to a later source.
	visited := map[string]struct{}{}
	for len(l.sources) > 0 {
		page, err := q.nextPage(ctx, &l)
		if err != nil {
			return q.wrap("list jobs", err)
		}
		for i := range page {
			if _, repeated := visited[page[i].id]; repeated {
				continue
			}
			visited[strings.Clone(page[i].id)] = struct{}{} // the ID is a part of the record
			if !visit(&page[i]) {
				return nil
			}
		}
	}
	return nil
}

// A listing is the state of an iteration with list.lua.
type listing struct {
	sources []string // those that have not ended
	cursor  row      // in the first source
	size    int      // of the next page
}

// An item is a job in a page.
type item struct {
	stored
	location  string // see the package comment; empty in the ready list
	index     int64  // in the ready list, or -1
	due       time.Time
	lastError string
}

// nextPage returns the next jobs of l, which may be none, and advances l.
func (q *queue) nextPage(ctx context.Context, l *listing) ([]item, error) {
	args := []any{l.size, l.cursor.text("position"), l.cursor.text("previous"), l.cursor.text("following")}
	for _, source := range l.sources {
		args = append(args, source)
	}
	rows, err := q.walk(ctx, listScript.runRepeatable, args...)
	if err != nil {
		return nil, err
	}
	var rest listing
	page := make([]item, 0, len(rows))
	for _, r := range rows {
		if r.kind() == "record" {
			page = append(page, parseItem(r))
		} else if i := slices.Index(l.sources, r.text("source")); i >= 0 {
			rest = listing{sources: l.sources[i:], cursor: r, size: min(2*l.size, maxPageSize)}
		}
	}
	*l = rest
	return page, nil
}

func parseItem(r row) item {
	it := item{
		stored:    parseRecord(r.text("record"), r.text("metadata")),
		location:  r.text("location"),
		index:     r.number("index"),
		lastError: r.text("lastError"),
	}
	if it.index >= 0 {
		it.due = time.UnixMilli(it.added)
	} else if score, _ := strconv.ParseFloat(r.text("due"), 64); score < heldScore {
		it.due = time.UnixMilli(int64(max(score, 0)))
	}
	return it
}
