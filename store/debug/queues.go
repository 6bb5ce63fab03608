package debug

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/types/queue"
)

// The thresholds from which the state of a queue is reported as a problem.
const (
	minBacklogGrowth = 10               // ready jobs, since the oldest sample
	minBacklogAge    = 10 * time.Second // of the oldest job of a growing backlog
	maxUnservedAge   = time.Minute      // of the oldest job, while none is running
	maxNamedQueues   = 3                // problems of one kind that name their queue
)

type queuesView struct {
	Rows       []queueRow
	Overflow   bool
	HasHidden  bool   // the name of a queue is hidden
	ScanStatus string // "" if the search has failed
	ScanErr    text
}

type queueRow struct {
	queue.Stats
	Name   text
	Prefix text
	DB     int
	Link   string
	Growth string // of the ready jobs, or ""
	Err    *text  // why the statistics are missing, or nil
}

// id identifies the queue in addresses, which keeps its name out of access logs.
func (q *queueState) id() uint64 {
	return xxhash.Sum64String(fmt.Sprintf("%d %q %q", q.name.DB, q.name.Prefix, q.name.Name))
}

func (q *queueState) link() string { return "?page=queue&id=" + strconv.FormatUint(q.id(), 16) }

// growth returns the change in the number of ready jobs since the oldest sample, and the age of that sample.
func (q *queueState) growth() (jobs int64, period time.Duration) {
	if len(q.samples) == 0 {
		return 0, 0
	}
	return q.stats.Ready - q.samples[0].ready, q.read.Sub(q.samples[0].at).Round(time.Second)
}

// showsName reports whether the name of q may be shown. The program's logs and spans have the names of its own queues
// too, whereas other names were read from keys.
func (h *Handler) showsName(q *queueState) bool { return q.used || h.opts.ShowKeys }

func (h *Handler) queueName(q *queueState) string {
	if h.showsName(q) {
		return q.name.Name
	}
	return fmt.Sprintf("#%04x", q.id()&0xffff)
}

func (h *Handler) queueRowOf(q *queueState) queueRow {
	row := queueRow{Stats: q.stats, Name: lineOf(h.queueName(q)), DB: q.name.DB, Link: q.link()}
	if h.opts.ShowKeys {
		row.Prefix = lineOf(q.name.Prefix)
	}
	if jobs, period := q.growth(); jobs != 0 && period > 0 {
		sign := "+"
		if jobs < 0 {
			sign = "−"
			jobs = -jobs
		}
		row.Growth = sign + formatCount(jobs) + " in " + formatDuration(period)
	}
	if q.err != nil {
		why := h.errorText(q.err)
		row.Stats = queue.Stats{}
		row.Growth = ""
		row.Err = &why
	}
	return row
}

func (h *Handler) queuesView(r queueReport) *queuesView {
	v := &queuesView{Overflow: r.overflow}
	for i := range r.queues {
		v.Rows = append(v.Rows, h.queueRowOf(&r.queues[i]))
		v.HasHidden = v.HasHidden || !h.showsName(&r.queues[i])
	}
	if r.scan.err != nil {
		v.ScanErr = h.errorText(r.scan.err)
	} else {
		v.ScanStatus = r.scan.status()
	}
	return v
}

// minFailures is the number of recent failed attempts below which they are not a problem.
const minFailures = 10

// queueChecks lists the problems that a queue can have. detail returns "" if q does not have the problem.
var queueChecks = []struct {
	title, state string
	detail       func(q *queueState) string
}{
	{"A queue has dead letters", "dead", func(q *queueState) string {
		if q.stats.Dead == 0 {
			return ""
		}
		return "Jobs that are no longer retried: " + formatCount(q.stats.Dead) + "."
	}},
	{"A queue's backlog is growing", "ready", func(q *queueState) string {
		jobs, period := q.growth()
		if jobs < minBacklogGrowth || period == 0 || q.stats.OldestAge < minBacklogAge {
			return ""
		}
		return backlogOf(q) + " " + formatCount(jobs) + " more are ready than " + formatDuration(period) + " ago."
	}},
	{"Most attempts in a queue fail", "delayed", func(q *queueState) string {
		if len(q.samples) == 0 || q.stats.Delayed == 0 {
			return ""
		}
		before := q.samples[0].counts
		failed := q.counts.Failed - before.Failed
		succeeded := q.counts.Succeeded - before.Succeeded
		if failed < minFailures || failed <= succeeded {
			return ""
		}
		return fmt.Sprintf("Recent attempts in this process: %s failed, %s succeeded.",
			formatCount(failed), formatCount(succeeded))
	}},
	{"No worker is running a queue's jobs", "ready", func(q *queueState) string {
		if q.stats.Running > 0 || q.stats.OldestAge < maxUnservedAge {
			return ""
		}
		return backlogOf(q)
	}},
}

func backlogOf(q *queueState) string {
	s := fmt.Sprintf("Ready jobs: %s. The oldest has waited %s.",
		formatCount(q.stats.Ready), formatDuration(q.stats.OldestAge))
	if q.stats.Ready == 0 {
		s = "A rate-limited job has waited " + formatDuration(q.stats.OldestAge) + " for a worker."
	}
	if q.stats.Paused {
		s += " The queue is paused."
	}
	return s
}

// queueProblems returns the problems of the queues as of the last update.
func (h *Handler) queueProblems() (all []problem) {
	queues := h.queues.report().queues
	// Keys that only look like those of a queue must not cause a permanent warning.
	failed := func(q queueState) bool { return q.err != nil && (q.used || !q.read.IsZero()) }
	if i := slices.IndexFunc(queues, failed); i >= 0 {
		why := h.errorText(queues[i].err)
		all = append(all, problem{Title: "A queue cannot be read", Detail: why, Link: "?page=queues"})
	}
	for _, check := range queueChecks {
		n := 0
		for i := range queues {
			q := &queues[i]
			if detail := check.detail(q); detail != "" && q.err == nil {
				n++
				if n <= maxNamedQueues {
					name := h.queueName(q)
					p := warning(check.title, "Queue "+name[:min(len(name), maxListedKey)]+". "+detail)
					p.Link = q.link() + "&state=" + check.state
					if check.state == "ready" && q.stats.Ready == 0 { // rate-limited jobs are listed as delayed
						p.Link = q.link() + "&state=delayed"
					}
					all = append(all, p)
				}
			}
		}
		if n > maxNamedQueues {
			p := warning(check.title, fmt.Sprintf("Other queues with this problem: %d.", n-maxNamedQueues))
			p.Link = "?page=queues"
			all = append(all, p)
		}
	}
	return all
}
