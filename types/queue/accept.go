package queue

import (
	"context"
	"log/slog"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine/protected"
)

// warnUnprefixed logs a warning if q has a prefix, and the queue with the same name and no prefix has jobs that seem to
// be left behind, as in a program that has just added the option. It ignores failures.
func (q *queue) warnUnprefixed(ctx context.Context) {
	if q.opts.Prefix == "" || !q.eng.Log().Enabled(slog.LevelWarn) {
		return
	}
	own, err := q.stats(ctx)
	if err != nil {
		return
	}

	unprefixed := *q
	unprefixed.keys = protected.Queue.Names("", protected.Tag(q.name))
	if !bridge.MayRead(ctx, bridge.Target(q.store), q.keys[readyKey], unprefixed.keys) {
		return
	}
	other, err := unprefixed.stats(ctx)
	if err != nil || numJobs(other) == 0 {
		return
	}
	// The program may have added jobs before it has called Run.
	isUnserved := other.Running == 0 && other.OldestAge > own.OldestAge
	if numJobs(own) > 0 && !isUnserved {
		return
	}
	q.log(slog.LevelWarn, "the queue with the same name and no prefix has jobs",
		"prefix", q.opts.Prefix, "key", q.keys[readyKey], "unprefixed_key", unprefixed.keys[readyKey],
		"jobs", numJobs(other), "remedy", "unless that queue has workers of its own, run it until it is empty, or "+
			"rename its keys with reside convert --prefix or remote.CopyOptions.Prefixes")
}

// numJobs returns the number of jobs that have yet to finish.
func numJobs(s Stats) int64 { return s.Ready + s.Delayed + s.Running }
