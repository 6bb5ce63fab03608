package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/bridge/scriptrun"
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

// next returns the function that returns the schedule's first time after a given one.
func (s Schedule) next() (func(time.Time) time.Time, error) {
	switch {
	case s.Name == "":
		return nil, errors.New("Schedule.Name is empty")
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

// repeatScript takes a schedule's name and specification, and optionally a time and the arguments of luaAdd's function.
// It adds the job if the schedule's last time is still the given one. It returns the current time, the last time,
// whether that time is of the same specification, and whether the job was a duplicate. The last time of a new schedule
// is the current time.
var repeatScript = scriptrun.New(luaStart + luaAdd + `
local field, duplicate = 'repeat:' .. ARGV[1], 0
local last, spec = string.match(call('HGET', state, field) or '', '^(%d+) (.*)')
if last and last == ARGV[3] then
	duplicate, last = add(unpack(ARGV, 4)) == '' and 0 or 1, nil
end
if not last then
	last, spec = now, ARGV[2]
	call('HSET', state, field, now .. ' ' .. spec)
end
return {now, last + 0, spec == ARGV[2] and 1 or 0, duplicate}`)

// Repeat adds a job with the value v at each time of the schedule s, until ctx is done. It then returns nil. Call it in
// a goroutine of every instance of your service: for each time, only one of them adds the job.
//
// If times have passed while no process called Repeat, or while the store was down, one job is added for all of them.
// A changed schedule starts at its next time. The store's errors are handled as in [Queue.Run]. If s is invalid, the
// error matches [store.ErrOptions].
func (q *Queue[T]) Repeat(ctx context.Context, s Schedule, v T) error {
	return q.untyped.repeat(ctx, s, func() ([]byte, error) { return q.codec.Append(nil, v) })
}

func (q *queue) repeat(ctx context.Context, s Schedule, encode encodeFunc) error {
	next, err := s.next()
	if err != nil {
		return q.wrap("repeat", fmt.Errorf("%w: %w", store.ErrOptions, err))
	}
	job, err := q.prepare(s.Job, encode)
	if err == nil && q.eng.InTx(ctx) {
		err = store.ErrInTx
	}
	if err != nil {
		return q.wrap("repeat", err)
	}
	q.register()
	r := &repeater{name: s.Name, spec: fmt.Sprint(s.Every, " ", s.Location, " ", s.Cron), next: next, job: job}
	timer := alarm{clock: q.eng.Clock(), rang: make(chan struct{}, 1)}
	defer timer.stop()
	callCtx := command.WithRetryLimit(tracing.Background(ctx), func(d time.Duration) bool { return d > retryLimit })
	failures := 0
	for {
		began := timer.clock.Now()
		wait, err := q.addIfDue(callCtx, r)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, store.ErrClosed):
			return q.wrap("repeat", err)
		case err != nil:
			failures++
			began = timer.clock.Now()
			wait = backoff(failures, firstRetryDelay, pollInterval)
			q.reportStore("add a periodic job", err)
		default:
			failures = 0
		}
		timer.set(began.Add(min(wait, time.Minute))) // the store's clock may be set meanwhile
		select {
		case <-timer.rang:
		case <-ctx.Done():
		case <-q.eng.Done():
		}
	}
}

// A repeater is the state of one call of Repeat.
type repeater struct {
	name, spec string
	next       func(time.Time) time.Time
	job        newJob
	began      int64 // the store's time at the first call, in Unix milliseconds
}

// addIfDue adds a copy of r.job if the schedule is due, and returns the time until it is due next.
func (q *queue) addIfDue(ctx context.Context, r *repeater) (time.Duration, error) {
	args := []any{r.name, r.spec}
	for {
		reply, err := scriptrun.Run[[]int64](ctx, q.store, repeatScript, q.keys, args...)
		if err != nil {
			return 0, err
		}
		now := time.UnixMilli(reply[0])
		last := reply[1]
		sameSpec := reply[2] == 1
		duplicate := reply[3] == 1
		if duplicate {
			q.log(slog.LevelWarn, "periodic job skipped: the previous one has not finished", "schedule", r.name)
		}
		from := last
		r.began = cmp.Or(r.began, reply[0])
		if !sameSpec { // the new schedule has not missed any time
			from = max(last, r.began)
		}
		if due := r.next(time.UnixMilli(from)); due.After(now) {
			return due.Sub(now), nil
		}
		args = append(args[:2], last, newID(now), r.job.payload, r.job.delay, r.job.metadata, r.job.uniqueID)
	}
}
