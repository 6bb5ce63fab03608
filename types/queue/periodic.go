package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue/internal/cron"
)

// A Schedule says when [Queue.Repeat] adds a job. Set either Every or Cron.
type Schedule struct {
	// Name identifies the schedule within its queue, across processes and restarts. It is required.
	Name string

	// Every is an interval of at least 10 milliseconds. The times are its multiples since the Unix epoch, so a restart
	// does not shift them.
	Every time.Duration

	// Cron has the five fields of crontab(5), such as "30 9 * * mon-fri", or is one of @hourly, @daily, @weekly,
	// @monthly and @yearly. A job for fixed hours is added once on the day that daylight saving time skips or repeats
	// its time.
	Cron string

	// Location is the time zone of Cron. The default is UTC.
	Location *time.Location

	// Job holds the options of each job. With a UniqueID, no job is added while the previous one is waiting or running.
	Job JobOptions
}

const minInterval = 10 * time.Millisecond

// Validate returns an error that matches [store.ErrOptions] if [Queue.Repeat] would reject s. Call it before you start
// the goroutine that calls Repeat.
func (s Schedule) Validate() error {
	if s.Name == "" {
		return fmt.Errorf("%w: Schedule.Name is empty", store.ErrOptions)
	}
	if _, err := s.times(); err != nil {
		return fmt.Errorf("schedule %.100q: %w: %w", s.Name, store.ErrOptions, err)
	}
	if _, err := s.Job.newJob(); err != nil {
		return fmt.Errorf("schedule %.100q: %w", s.Name, err)
	}
	return nil
}

// times returns the function that returns the schedule's first time after a given one.
func (s Schedule) times() (func(time.Time) time.Time, error) {
	switch {
	case (s.Every == 0) == (s.Cron == ""):
		return nil, errors.New("a schedule needs either Every or Cron")
	case s.Cron != "":
		spec, err := cron.Parse(s.Cron)
		return func(t time.Time) time.Time { return spec.Next(t.In(cmp.Or(s.Location, time.UTC))) }, err
	case s.Every < minInterval:
		return nil, fmt.Errorf("Schedule.Every is %v, but must be at least %v", s.Every, minInterval)
	case s.Location != nil:
		return nil, errors.New("Schedule.Location applies only to Cron")
	}
	every := millis(s.Every)
	return func(t time.Time) time.Time { return time.UnixMilli((t.UnixMilli()/every + 1) * every) }, nil
}

// Repeat adds a job with the value v at each time of the schedule s, until ctx is done. It then returns nil. Call it in
// a goroutine of every instance of your service: for each time, only one of them adds the job.
//
// If times have passed while no process called Repeat, or while the store was down, one job is added for all of
// them, and its [Job.Scheduled] is the latest. A changed schedule starts at its next time, after a job for the first
// time that the old one has missed, if any. While processes run both, the times of both add jobs. If the store's clock
// is set back by over a minute, the schedule continues from the new time, so it can repeat a time. Such steps
// are logged, and so are missed times and changes if the store has a Logger.
//
// The store's errors are handled as in [Queue.Run]. If s is invalid, the error is that of [Schedule.Validate]. Repeat
// also fails at its start for a risk that [Options.Accept] lacks; one that arises later counts as the store's error.
func (q *Queue[T]) Repeat(ctx context.Context, s Schedule, v T) error {
	return q.untyped.repeat(ctx, s, func() ([]byte, error) { return q.codec.Append(nil, v) })
}

func (q *queue) repeat(ctx context.Context, s Schedule, encode encodeFunc) error {
	if err := s.Validate(); err != nil {
		return q.wrap("repeat", err)
	}
	job, err := q.prepare(s.Job, encode)
	if err == nil && q.eng.InTx(ctx) {
		err = store.ErrInTx
	}
	if err != nil {
		return q.wrap("repeat", err)
	}
	q.register()
	next, _ := s.times() // s is valid
	r := &repeater{name: s.Name, spec: s.spec(), next: next, job: job}
	timer := alarm{clock: q.eng.Clock(), rang: make(chan struct{}, 1)}
	defer timer.stop()
	callCtx := command.WithRetryLimit(tracing.Background(ctx), func(d time.Duration) bool { return d > retryLimit })
	callCtx = overcommit.With(callCtx) // the job may be the one that frees a full store
	failures := 0
	hasStarted := false
	for {
		began := timer.clock.Now()
		wait, err := q.addIfDue(callCtx, r)
		isMisconfigured := errors.Is(err, store.ErrOptions) || errors.Is(err, store.ErrNoBackend)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, store.ErrClosed), isMisconfigured && !hasStarted:
			return q.wrap("repeat", err)
		case err != nil:
			failures++
			began = timer.clock.Now()
			wait = backoff(failures, firstRetryDelay, pollInterval)
			q.reportStore("add a periodic job", err)
		default:
			failures = 0
			hasStarted = true
		}
		timer.set(began.Add(min(wait, time.Minute))) // the store's clock may be set meanwhile
		select {
		case <-timer.rang:
		case <-ctx.Done():
		case <-q.eng.Done():
		}
	}
}
