package debug

import (
	"context"
	"crypto/rand"
	"errors"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// This file retains the outcomes of actions, for the page after the redirect and for a form that is sent again.

const (
	maxOutcomes = 64               // of finished actions
	freshFor    = 10 * time.Second // an older outcome is shown with its age
)

// An outcome tells the user the result of an action.
type outcome struct {
	Done             bool
	Title, Text, Job string
	Cause            text
	summary          string // for the log
	record           recordState
}

// isRetryable reports whether the action has failed, so that the same form may run it again.
func (o *outcome) isRetryable() bool {
	failures := []string{"failed", "read-only", "not found", "conflict", "invalid", "duplicate", "expired"}
	return !o.Done && slices.Contains(failures, o.summary)
}

// isUnknown reports whether a write that has returned err may have taken effect.
func isUnknown(err error) bool {
	return errors.Is(err, engine.ErrUnknown) || errors.Is(err, engine.ErrNotDurable)
}

// isTimeout reports whether err is the end of a context's deadline or of a connection's.
func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// failureOf returns the outcome of an action for which the store has returned err.
func (h *Handler) failureOf(err error) outcome {
	var reply arg.Error
	switch {
	case isUnknown(err) && isTimeout(err):
		return outcome{summary: "unknown", Title: "The action has timed out",
			Text: "It may have taken effect.", Cause: h.errorText(err)}
	case isUnknown(err):
		return outcome{summary: "unknown", Title: "The store has not confirmed the action",
			Text: "It may have taken effect.", Cause: h.errorText(err)}
	case errors.Is(err, store.ErrReplica), errors.Is(err, store.ErrReadOnly),
		errors.As(err, &reply) && reply.Code == "READONLY":
		return outcome{summary: "read-only", Title: "Nothing was changed",
			Text: "The store is a replica, or was opened read-only. Use the page of the primary."}
	case errors.Is(err, store.ErrNoMemory):
		return outcome{summary: "failed", Title: "Nothing was changed", Text: "The store's memory is full."}
	case isTimeout(err):
		return outcome{summary: "failed", Title: "The action has timed out",
			Text:  "The store has not answered in time. A running transaction may have locked the data.",
			Cause: h.errorText(err)}
	}
	return outcome{summary: "failed", Title: "The action has failed",
		Text: "The store is unavailable or has returned an error.", Cause: h.errorText(err)}
}

// An attempt is one run of an action. All requests with its identity share it.
type attempt struct {
	id       string // in the address of the next page
	identity requestIdentity

	done    chan struct{} // closed when the following two are set
	outcome outcome
	err     error // why the action has no outcome, or nil

	// recentOutcomes.mu guards the following.
	finished   time.Time // zero while the action runs
	superseded bool      // the target has been changed again
}

// recentOutcomes holds the running attempts and the latest finished ones. An address has only the random ID of an
// attempt, so a link cannot make the page report an action that never happened. It is safe for concurrent use.
type recentOutcomes struct {
	mu       sync.Mutex
	running  []*attempt // at most one for each request that is being served
	finished []*attempt // oldest first
}

// begin returns the attempt that a request shares. If isNew is true, the caller must run the action and call finish.
func (r *recentOutcomes) begin(identity requestIdentity) (_ *attempt, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.running {
		if a.identity == identity {
			return a, false
		}
	}
	for _, a := range r.finished {
		if a.identity == identity && !a.superseded && !a.outcome.isRetryable() {
			return a, false
		}
	}
	a := &attempt{id: rand.Text(), identity: identity, done: make(chan struct{})}
	r.running = append(r.running, a)
	return a, true
}

// finish publishes the result of a.
func (r *recentOutcomes) finish(a *attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer close(a.done)
	r.running = slices.DeleteFunc(r.running, func(other *attempt) bool { return other == a })
	if a.err != nil {
		return
	}

	// After Pause, Resume and Back, the first form must pause the queue again.
	for _, earlier := range r.finished {
		if earlier.identity.target == a.identity.target && !a.outcome.isRetryable() {
			earlier.superseded = true
		}
	}
	if len(r.finished) == maxOutcomes {
		r.finished = slices.Delete(r.finished, 0, 1)
	}
	a.finished = time.Now()
	r.finished = append(r.finished, a)
}

// supersede makes the next request with the identity of a run the action again.
func (r *recentOutcomes) supersede(a *attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.superseded = true
}

// selected returns a copy of the outcome that the query q selects, or nil. Back and Reload also lead to old outcomes,
// which must not pass for the current state.
func (r *recentOutcomes) selected(q url.Values) *outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.finished, func(a *attempt) bool { return a.id == q.Get("outcome") })
	if i < 0 {
		return nil
	}
	a := r.finished[i]
	o := a.outcome
	if a.superseded && o.Done {
		return nil
	}
	if age := time.Since(a.finished); age > freshFor {
		o.Title = "Result from " + formatDuration(age.Truncate(time.Second)) + " ago: " + o.Title
		o.Text += " Nothing was done just now. The rest of this page shows the current state."
	}
	return &o
}
