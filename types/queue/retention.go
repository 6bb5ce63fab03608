package queue

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/store"
)

// This file limits the memory of dead letters.

// sweepInterval is how often a pool applies Options.MaxDeadAge, unless that is shorter.
const sweepInterval = time.Minute

// A job needs more memory as a dead letter than in the ready list. In a full store, shorter errors make up for that.
const (
	shortErrorText   = 64               // the bytes of an error that are retained; write.lua repeats it
	shortenPerLetter = 8                // the older errors that are shortened for each new dead letter
	fullPeriod       = 10 * time.Minute // how long new errors are short after the store was last full
)

// A janitor applies the limits on dead letters for a pool, in its own goroutine, so that heartbeats do not wait for it.
type janitor struct {
	buried chan struct{} // signals new dead letters
	debt   atomic.Int64  // the number of errors to shorten

	// These fields belong to the janitor's goroutine.
	shortenFrom string    // the start of the lexicographical range of the dead letters to shorten next
	oldest      []failure // the dead letters to delete next; new ones fail later, so one scan serves many deletions
}

// sweep runs the pool's janitor until ctx is done.
func (p *pool) sweep(ctx context.Context) {
	o := p.queue.opts
	timer := alarm{clock: p.clock, rang: make(chan struct{}, 1)}
	defer timer.stop()
	sweepAt := p.clock.Now()
	for {
		var err error
		if now := p.clock.Now(); o.MaxDeadAge > 0 && !now.Before(sweepAt) {
			err = p.queue.expireDead(ctx)
			sweepAt = now.Add(max(min(o.MaxDeadAge, sweepInterval), time.Second))
		}
		err = cmp.Or(err, p.janitor.limitDead(ctx, p.queue), p.janitor.shortenErrors(ctx, p.queue))
		if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrClosed) {
			p.queue.reportStore("limit dead letters", err)
		}
		if o.MaxDeadAge > 0 {
			timer.set(sweepAt)
		}
		select {
		case <-p.janitor.buried:
		case <-timer.rang:
		case <-ctx.Done():
			return
		}
	}
}

// expireDead applies Options.MaxDeadAge.
func (q *queue) expireDead(ctx context.Context) error {
	for from := "-"; from != ""; {
		r, err := onlyRow(writeDeadScript.runRepeatable(ctx, q.store, q.keys, "expire", from, millis(q.opts.MaxDeadAge)))
		if err != nil {
			return err
		}
		q.logDeleted("MaxDeadAge", r.number("deleted"))
		from = r.text("rest")
	}
	return nil
}

// limitDead applies Options.MaxDead.
func (j *janitor) limitDead(ctx context.Context, q *queue) error {
	if q.opts.MaxDead == 0 {
		return nil
	}
	mayScan := true
	for count := 4; ; count = min(4*count, maxBatch) { // usually one dead letter is too many
		args := []any{"limit", q.opts.MaxDead}
		for _, f := range j.oldest[:min(len(j.oldest), count)] {
			args = append(args, f.id, f.at)
		}
		r, err := onlyRow(writeDeadScript.runRepeatable(ctx, q.store, q.keys, args...))
		if err != nil {
			return err
		}
		q.logDeleted("MaxDead", r.number("deleted"))
		j.oldest = j.oldest[r.number("used"):]
		mayScan = mayScan || r.number("deleted") > 0
		switch {
		case r.flag("done"):
			return nil
		case len(j.oldest) > 0:
			continue
		case !mayScan: // another pool is doing the work, or the remaining letters are corrupt
			return nil
		}
		if j.oldest, err = q.sortDead(ctx, oldestFirst, nil, maxSorted); err != nil {
			return err
		}
		mayScan = false
	}
}

// shortenErrors shortens as many errors of dead letters as the janitor owes.
func (j *janitor) shortenErrors(ctx context.Context, q *queue) error {
	n := j.debt.Swap(0)
	if n == 0 {
		return nil
	}
	r, err := onlyRow(writeDeadScript.run(ctx, q.store, q.keys, "shorten", cmp.Or(j.shortenFrom, "-"), n))
	if err == nil {
		j.shortenFrom = r.text("rest")
	}
	return err
}

func (q *queue) logDeleted(option string, n int64) {
	if n > 0 {
		q.log(slog.LevelInfo, "dead letters deleted", "option", option, "count", n)
	}
}
