package metrics

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/types/queue"
)

// The limits on reading the depth of a queue from its store.
const (
	queueTimeout    = 2 * time.Second
	queueRetryLimit = 200 * time.Millisecond
)

// Queue returns a source for q, which is a *queue.Queue of any type. Its counters describe the workers of this
// process. Its gauges describe the whole queue, and take one call to the store per scrape. If that call fails or takes
// more than two seconds, reside.queue.up is 0 and the other gauges are omitted.
func Queue(name string, q interface {
	Stats(context.Context) (queue.Stats, error)
	Counts() queue.Counts
}) Source {
	gauges := newGroup(queueMetrics, func() (queue.Stats, bool) {
		ctx, cancel := context.WithTimeout(context.Background(), queueTimeout)
		defer cancel()
		stats, err := q.Stats(command.WithRetryLimit(ctx, func(d time.Duration) bool { return d > queueRetryLimit }))
		return stats, err == nil
	})
	return Source{label: "queue", name: name, isNil: isNil(q), groups: []metricGroup{
		withUp(queueUp, gauges),
		newGroup(workerMetrics, func() (queue.Counts, bool) { return q.Counts(), true }),
	}}
}

// withUp returns g preceded by the metric up, which is 1 if g has values.
func withUp(up Metric, g metricGroup) metricGroup {
	return metricGroup{append([]Metric{up}, g.metrics...), func() []float64 {
		values := g.read()
		return append([]float64{boolValue(values != nil)}, values...)
	}}
}

var queueUp = Metric{"reside.queue.up", Gauge, "", "1 if the queue could be read from its store."}

var queueMetrics = []metricDef[queue.Stats]{
	{Metric{"reside.queue.ready_jobs", Gauge, "{job}", "Jobs that wait for a worker."},
		func(s queue.Stats) float64 { return float64(s.Ready) }},
	{Metric{"reside.queue.delayed_jobs", Gauge, "{job}", "Jobs that are not due yet, including retries."},
		func(s queue.Stats) float64 { return float64(s.Delayed) }},
	{Metric{"reside.queue.running_jobs", Gauge, "{job}", "Jobs that are running in any process."},
		func(s queue.Stats) float64 { return float64(s.Running) }},
	{Metric{"reside.queue.dead_letters", Gauge, "{job}", "Dead letters in the queue."},
		func(s queue.Stats) float64 { return float64(s.Dead) }},
	{Metric{"reside.queue.oldest_age", Gauge, Seconds, "How long the oldest ready job has been ready."},
		func(s queue.Stats) float64 { return s.OldestAge.Seconds() }},
	{Metric{"reside.queue.paused", Gauge, "", "1 while the queue is paused."},
		func(s queue.Stats) float64 { return boolValue(s.Paused) }},
}

var workerMetrics = []metricDef[queue.Counts]{
	{Metric{"reside.queue.successes", Counter, "{attempt}", "Attempts that succeeded in this process."},
		func(c queue.Counts) float64 { return float64(c.Succeeded) }},
	{Metric{"reside.queue.failures", Counter, "{attempt}", "Attempts that failed in this process."},
		func(c queue.Counts) float64 { return float64(c.Failed) }},
	{Metric{"reside.queue.timeouts", Counter, "{attempt}", "Attempts that timed out in this process."},
		func(c queue.Counts) float64 { return float64(c.TimedOut) }},
	{Metric{"reside.queue.dead_lettered", Counter, "{job}", "Jobs that this process has made dead letters."},
		func(c queue.Counts) float64 { return float64(c.Dead) }},
	{Metric{"reside.queue.store_errors", Counter, "{call}", "Failed calls of this process's workers to the store."},
		func(c queue.Counts) float64 { return float64(c.StoreErrors) }},
}
