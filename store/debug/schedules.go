package debug

import (
	"context"
	"time"
)

// overdueAfter is how late a schedule's next job can be before it is marked. It allows for a restart of the process
// that runs the schedule, and for a small difference between clocks.
const overdueAfter = 10 * time.Second

type schedulesView struct {
	Rows       []scheduleRow
	More       int // schedules that are not listed
	ShowNames  bool
	HasOverdue bool
	Err        *text // or nil
}

type scheduleRow struct {
	Name, Spec text
	Last, Next time.Time
	Overdue    bool
}

// schedules returns the schedules of a queue, or nil if it has none. An overdue schedule is not reported as a problem,
// because it may have been retired.
func (h *Handler) schedules(ctx context.Context, q *queueState) *schedulesView {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	all, err := h.queues.open(q.name).Schedules(ctx)
	if err != nil {
		why := h.errorText(err)
		return &schedulesView{Err: &why}
	}
	if len(all) == 0 {
		return nil
	}
	view := &schedulesView{More: max(len(all)-maxRows, 0), ShowNames: h.showsName(q)}
	now := time.UnixMilli(h.eng.Now())
	for _, s := range all[:len(all)-view.More] {
		overdue := !s.Next.IsZero() && now.Sub(s.Next) > overdueAfter
		view.Rows = append(view.Rows, scheduleRow{lineOf(s.Name), lineOf(s.Spec), s.Last, s.Next, overdue})
		view.HasOverdue = view.HasOverdue || overdue
	}
	return view
}
