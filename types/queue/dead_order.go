package queue

import (
	"cmp"
	"context"
	"slices"
)

// This file sorts dead letters by their times of failure. The store has them by ID only, and an index would change the
// stored format.

// maxSorted is the number of dead letters that one scan selects. It bounds the scan's memory.
const maxSorted = 1 << 15

// A failure identifies a dead letter.
type failure struct {
	at int64 // in Unix milliseconds
	id string
}

func oldestFirst(a, b failure) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.id, b.id)) }
func newestFirst(a, b failure) int { return oldestFirst(b, a) }

// sortDead scans all dead letters, and returns the first n in the given order. If after is not nil, it considers only
// those that follow it.
func (q *queue) sortDead(ctx context.Context, order func(a, b failure) int, after *failure, n int) ([]failure, error) {
	var selected []failure
	from := "-"
	for {
		rows, err := q.walk(ctx, readDeadScript.runRepeatable, "times", from)
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			f := failure{at: r.number("failed"), id: r.text("id")}
			if after == nil || order(*after, f) < 0 {
				selected = append(selected, f)
			}
			from = rangeAfter(f.id)
		}
		if len(rows) == 0 || len(selected) >= 2*n {
			slices.SortFunc(selected, order)
			selected = selected[:min(len(selected), n)]
		}
		if len(rows) == 0 {
			return selected, nil
		}
	}
}

// eachDeadNewestFirst calls visit for each dead letter, latest failure first, until visit returns false.
func (q *queue) eachDeadNewestFirst(ctx context.Context, visit func(*letter) bool) error {
	return q.eachRecentDead(ctx, maxSorted, visit)
}

// eachRecentDead is eachDeadNewestFirst with scans that each select perScan dead letters.
func (q *queue) eachRecentDead(ctx context.Context, perScan int, visit func(*letter) bool) error {
	var after *failure
	for {
		selected, err := q.sortDead(ctx, newestFirst, after, perScan)
		if err != nil {
			return err
		}
		for rest := selected; len(rest) > 0; {
			args := []any{"get"}
			for _, f := range rest[:min(len(rest), maxBatch)] {
				args = append(args, f.id)
			}
			rows, err := q.walk(ctx, readDeadScript.runRepeatable, args...)
			if err != nil {
				return err
			}
			for _, r := range rows {
				if r.kind() == "letter" && !visit(letterOf(r)) {
					return nil
				}
			}
			rest = rest[len(rows):]
		}
		if len(selected) < perScan {
			return nil
		}
		after = &selected[len(selected)-1]
	}
}
