package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/txn"
)

// This file reruns a transaction after conflicts, and reports those that do not end.

const (
	// conflictRetryTimeout limits the retries of a transaction after conflicts if Options.RetryTimeout is negative.
	conflictRetryTimeout = 30 * time.Second
	// longConflict is the time after which a transaction that keeps conflicting is logged.
	longConflict = 3 * time.Second
)

// conflictTimeout returns how long a call is retried after conflicts.
func (s *servers) conflictTimeout() time.Duration {
	if s.opts.RetryTimeout < 0 {
		return conflictRetryTimeout
	}
	return s.opts.RetryTimeout
}

// Turns implements [command.TurnSource].
func (s *servers) Turns() command.Turns { return s.turns.NewTaker(false, s.conflictTimeout()) }

// sendForTurn is the [turn.Sender] of the store. Unlike Do, it neither waits for replicas nor counts as a call.
func (s *servers) sendForTurn(ctx context.Context, q *command.Request) (v reply.Value, err error) {
	attempt := func(prev *failure) error {
		r, err := s.route(ctx, q.DB, q.Keys, prev)
		if err != nil {
			return err
		}
		v, err = s.attemptShared(ctx, q, endpoint{r.addr, q.DB, pipelined}, r)
		return err
	}
	if s.local.Closed() { // the store is leaving its lists, and retry would refuse
		err = attempt(nil)
	} else {
		err = s.retry(ctx, policy{}, attempt) // the requests are idempotent
	}
	return v, err
}

func (s *servers) Transact(ctx context.Context, p command.RemoteTx) error {
	return s.transact(ctx, s.txConfig, p, s.turns.NewTaker(p.ReadOnly, s.conflictTimeout()), nil)
}

// transact runs the optimistic transaction p, and retries it after each conflict until it commits or fails for
// another reason. turns and hook may be nil.
func (s *servers) transact(
	ctx context.Context, config txn.Config, p command.RemoteTx, turns command.Turns, hook commitHook,
) error {
	written := func(command.Item) bool { return false }
	if turns != nil {
		defer func() { turns.End(ctx, written) }()
	}

	start := time.Now()
	var pauses backoff
	var full error
	history := conflicts{readOnly: p.ReadOnly}
	for {
		var result error
		var last *txConn
		err := s.retry(ctx, policy{}, func(prev *failure) (err error) {
			keys := last.redirectedKeys(prev)
			last = &txConn{servers: s, db: p.DB, prev: prev, hook: hook, full: full, turns: turns, keys: keys}
			defer last.release()
			result, err = last.attempt(ctx, config, p)
			return s.explain(err, last.keys)
		})
		if err != nil && full == nil && isFull(err) {
			s.handles.Reclaimer.Start(p.DB)
			if overcommit.Enabled(ctx) { // the refused commit has ended the watch, so the function must run again
				full = err
				continue
			}
		}
		if err == nil && result == nil {
			written = last.tx.WritesItem
		}
		if err != store.ErrChanged {
			return s.count.call(cmp.Or(history.explainTimeout(err), result))
		}

		history.count++
		history.suspects = last.tx.Suspects()
		if pauses.elapsed() > s.conflictTimeout() {
			return s.count.call(history.abandon())
		}
		if !history.logged && history.count > 1 && time.Since(start) > longConflict {
			history.logged = true
			history.log(s.log)
		}
		if turns != nil {
			turns.Conflict(ctx, history.suspects, last.tx.WritesItem)
		}
		s.count.retries.Add(1)
		s.sleep(ctx, pauses.next()) // if it is interrupted, retry reports the reason
	}
}

// conflicts describes the conflicts that a transaction has had.
type conflicts struct {
	readOnly bool
	count    int
	suspects []command.Item // of the last conflict
	logged   bool
}

// abandon returns the error for a transaction that is not retried further.
func (c *conflicts) abandon() error {
	return fmt.Errorf("remote: transaction abandoned after %d conflicts: %w; %s; %s",
		c.count, store.ErrChanged, c.cause(), c.remedy())
}

// explainTimeout adds the conflicts to err if that is the end of the time for a read-only transaction.
func (c *conflicts) explainTimeout(err error) error {
	if c.count == 0 || !c.readOnly || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("remote: transaction timed out after %d conflicts: %w; %s; %s", c.count, err, c.cause(), c.remedy())
}

// log logs a transaction that keeps conflicting, long before it fails.
func (c *conflicts) log(l *asynclog.Log) {
	const message = "transaction keeps conflicting"
	caller := asynclog.Caller()
	l.Emit(message+caller, slog.LevelWarn, message,
		"caller", caller, "attempts", c.count, "cause", c.cause(), "remedy", c.remedy())
}

// cause says what the other clients have changed. It names tables, but no keys, which may be private.
func (c *conflicts) cause() string {
	for _, item := range c.suspects {
		table, ok := protected.Table.Parse([]byte(item.Key))
		if !ok {
			continue
		}
		name, _ := protected.ParseTag(string(table.Tag))
		if item.High == "" {
			return fmt.Sprintf("it reads so much of table %q that every write to the table is a conflict", name)
		}
		return fmt.Sprintf("other clients keep changing what it reads in table %q", name)
	}
	return "other clients keep changing the keys that it reads"
}

func (c *conflicts) remedy() string {
	if c.readOnly {
		return "for a long read, call Range outside a transaction, " +
			"or use table.NewSnapshot on a cluster node's Local() or on a live copy"
	}
	return "shorten the transaction; if it changes its own keys from outside, use handle.In(tx)"
}
