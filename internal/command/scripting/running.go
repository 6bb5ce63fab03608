package scripting

import (
	"sync"
	"time"
)

// runningCall publishes the function call that a client is running to other goroutines, for FUNCTION STATS.
type runningCall struct {
	mu    sync.Mutex
	job   Job // aliases the client's input; the zero value if no function is running
	start time.Time
}

func (r *runningCall) set(j Job, start time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.job = j
	r.start = start
}

// describe returns a copy of the call, or nil if no function is running.
func (r *runningCall) describe(now time.Time) *BusyCall {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.job.Function == nil {
		return nil
	}
	return &BusyCall{Name: r.job.Function.Name, Command: r.job.commandLine(), Duration: max(now.Sub(r.start), 0)}
}

// RunningFunction returns the function call that FUNCTION STATS reports. That is the result of BusyFunction if any
// code has exceeded busy-reply-threshold, and otherwise the oldest call that one of clients is running, or nil.
func (r *Runtime) RunningFunction(clients []*Client) (oldest *BusyCall, err error) {
	oldest, err = r.BusyFunction()
	if oldest != nil || err != nil {
		return oldest, err
	}
	now := r.eng.Clock().Now()
	for _, c := range clients {
		if call := c.call.describe(now); call != nil && (oldest == nil || call.Duration > oldest.Duration) {
			oldest = call
		}
	}
	return oldest, nil
}
