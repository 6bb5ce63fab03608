package debug

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/types/queue"
)

// This file handles the forms of Options.ManageQueues. A form is posted to the address of its queue's page.

const jobIDLength = 28

// An action is a change to a queue.
type action struct {
	needsJob        bool
	done, ifMissing string // messages for the user
	run             func(q *queue.Queue[clipped], ctx context.Context, jobID string) (found bool, err error)
}

var actions = map[string]action{
	"retry": {
		needsJob: true, run: (*queue.Queue[clipped]).Requeue,
		done: "The job will run again", ifMissing: "It may have been retried or deleted already.",
	},
	"cancel": {
		needsJob: true, run: (*queue.Queue[clipped]).Cancel,
		done: "The job was canceled", ifMissing: "It may have finished, become a dead letter or been canceled already.",
	},
	"pause": {
		done: "The queue was paused",
		run:  func(q *queue.Queue[clipped], ctx context.Context, _ string) (bool, error) { return true, q.Pause(ctx) },
	},
	"resume": {
		done: "The queue was resumed",
		run:  func(q *queue.Queue[clipped], ctx context.Context, _ string) (bool, error) { return true, q.Resume(ctx) },
	},
}

// readOnlyReason explains why the handler does not accept the forms of queues. It returns "" if the handler does.
func (h *Handler) readOnlyReason() string {
	if h.opts.ManageQueues {
		return ""
	}
	return "This page is read-only. To retry, cancel and pause, set Options.ManageQueues and Options.Password " +
		"(reside serve: debug-page-manage-queues yes)."
}

// isJobID reports whether id has the form of a job's ID. Queue.Cancel also accepts unique IDs, but those are user data
// that the page may have to hide and must not log.
func isJobID(id string) bool {
	return len(id) == jobIDLength && strings.Trim(id, "0123456789abcdef") == ""
}

// changeQueue runs and logs the action of f. It returns an error only if it has not tried the action.
func (h *Handler) changeQueue(ctx context.Context, r *http.Request, f form) (outcome, error) {
	a, known := actions[f.Action]
	if f.Action == retryAllAction {
		known = h.opts.ShowValues
	}
	validJob := f.Job == ""
	if a.needsJob {
		validJob = isJobID(f.Job)
	}
	if !known || !validJob {
		return outcome{}, errInvalidForm
	}
	state, err := h.selectedQueue(r.URL.Query())
	if err != nil {
		return outcome{}, err
	}
	q := h.queues.open(state.name)
	var result outcome
	var details []any // for the log
	var failure error
	if f.Action == retryAllAction {
		request, err := parseRetryRequest(r.URL.Query())
		if err != nil {
			return outcome{}, err
		}
		var counts retryCounts
		counts, failure = retryAll(ctx, q, request)
		result = h.retryOutcome(counts, failure)
		details = []any{"retried", counts.retried, "duplicates", counts.duplicates, "left", counts.left}
	} else {
		var found bool
		found, failure = a.run(q, ctx, f.Job)
		result = h.outcomeOf(f, found, failure)
		if f.Job != "" {
			details = []any{"job", f.Job}
		}
	}

	level := slog.LevelInfo
	if failure != nil && !errors.Is(failure, queue.ErrDuplicate) {
		level = asynclog.Routine // the page shows the failure
		details = append(details, "error", failure)
	}
	args := []any{"action", f.Action, "queue", h.queueName(state), "outcome", result.summary, "client", r.RemoteAddr}
	h.logAction(level, "debug page: queue action", append(args, details...)...)

	// The next page would otherwise share an update that has read the queue before the action.
	h.queues.awaitUpdate(r.Context())
	return result, nil
}

func (h *Handler) outcomeOf(f form, found bool, err error) outcome {
	var o outcome
	switch {
	case err == nil && found:
		o = outcome{summary: "done", Title: actions[f.Action].done, Done: true}
	case err == nil:
		o = outcome{summary: "not found", Title: "The job was not found", Text: actions[f.Action].ifMissing}
	case errors.Is(err, queue.ErrDuplicate):
		o = outcome{summary: "duplicate", Title: "The job remains a dead letter",
			Text: "Another job with its unique ID is waiting or running."}
	default:
		o = h.failureOf(err)
	}
	o.Job = f.Job
	return o
}
