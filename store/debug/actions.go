package debug

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

// This file handles the forms of Options.ManageQueues. A form is posted to the address of its queue's page.

const (
	maxFormBytes  = 4 << 10
	actionTimeout = 10 * time.Second
	maxOutcomes   = 64 // that are retained for the pages after the redirects
	jobIDLength   = 28

	// The log limits the rate of each topic, and the number of topics. Actions take turns among several topics, so
	// that a person cannot reach the first limit and a script cannot reach the second.
	actionTopics = 32
)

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

// A form is the fields of a request for an action.
type form struct{ Token, Action, Job string }

// managesQueues reports whether the handler accepts forms.
func (h *Handler) managesQueues() bool { return h.opts.ManageQueues && h.opts.Password != "" }

// readOnlyReason explains why the handler does not accept forms. It returns "" if the handler does.
func (h *Handler) readOnlyReason() string {
	switch {
	case h.managesQueues():
		return ""
	case h.opts.ManageQueues:
		return "This page is read-only, because Options.ManageQueues requires Options.Password."
	}
	return "This page is read-only. To retry, cancel and pause, set Options.ManageQueues and Options.Password " +
		"(reside serve: debug-page-manage-queues yes)."
}

// isJobID reports whether id has the form of a job's ID. Queue.Cancel also accepts unique IDs, but those are user data
// that the page may have to hide and must not log.
func isJobID(id string) bool {
	return len(id) == jobIDLength && strings.Trim(id, "0123456789abcdef") == ""
}

// serveAction performs the action that r requests, and redirects to the page that had the form.
func (h *Handler) serveAction(w http.ResponseWriter, r *http.Request) {
	f, err := h.readForm(w, r)
	var result outcome
	if err == nil {
		err = h.eng.Contain("debug page", func() (err error) {
			result, err = h.perform(r, f)
			return err
		})
	}
	if err != nil {
		m := message(http.StatusInternalServerError, "The action has failed", "The program's log has the details.")
		errors.As(err, &m)
		h.eng.Log().Emit("debug page form", asynclog.Routine, "debug page: form rejected",
			"reason", m.Title, "client", r.RemoteAddr)
		http.Error(w, m.Title+". "+m.Text, m.status)
		return
	}
	query := r.URL.Query()
	query.Set("page", "queue")
	query.Set("outcome", h.outcomes.add(result))
	// http.Redirect would add the request's path, which is not the browser's behind http.StripPrefix or a proxy.
	w.Header().Set("Location", "?"+query.Encode())
	w.WriteHeader(http.StatusSeeOther)
}

// readForm returns the form in r if it is valid and comes from a page of h. The password does not prove that, because
// a browser also adds it to the requests that other sites cause.
func (h *Handler) readForm(w http.ResponseWriter, r *http.Request) (form, error) {
	if http.NewCrossOriginProtection().Check(r) != nil {
		return form{}, message(http.StatusForbidden, "The form was sent from another origin",
			"If the page is behind a reverse proxy, the proxy must use HTTPS or preserve the Host header.")
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	err := r.ParseForm()
	if errors.As(err, new(*http.MaxBytesError)) {
		return form{}, message(http.StatusRequestEntityTooLarge, "The form is too large", "Nothing was changed.")
	}
	f := form{Token: r.PostForm.Get("token"), Action: r.PostForm.Get("action"), Job: r.PostForm.Get("job")}
	if subtle.ConstantTimeCompare([]byte(f.Token), []byte(h.token)) != 1 {
		return form{}, message(http.StatusForbidden, "The form has expired",
			"The program has restarted, or another process served the form. Go back and open the tab Queues again.")
	}
	a, known := actions[f.Action]
	validJob := f.Job == ""
	if a.needsJob {
		validJob = isJobID(f.Job)
	}
	if err != nil || !known || !validJob {
		return form{}, message(http.StatusBadRequest, "The form is invalid", "Nothing was changed.")
	}
	return f, nil
}

// perform runs and logs the action of f. It returns an error only if it has not tried the action.
func (h *Handler) perform(r *http.Request, f form) (outcome, error) {
	if m := h.unavailable(); m != nil {
		return outcome{}, m
	}
	state, err := h.selectedQueue(r.URL.Query())
	if err != nil {
		return outcome{}, err
	}
	// A user who leaves the page must not interrupt a write, which would make its outcome unknown.
	ctx, cancel := limitCalls(context.WithoutCancel(r.Context()), actionTimeout)
	defer cancel()
	found, err := actions[f.Action].run(h.queues.open(state.name), ctx, f.Job)
	result := h.outcomeOf(f, found, err)

	level := slog.LevelInfo
	args := []any{"action", f.Action, "queue", h.queueName(state), "outcome", result.summary, "client", r.RemoteAddr}
	if f.Job != "" {
		args = append(args, "job", f.Job)
	}
	if err != nil && !errors.Is(err, queue.ErrDuplicate) {
		level = asynclog.Routine // the page shows the failure
		args = append(args, "error", err)
	}
	topic := "debug page action " + strconv.FormatUint(h.actionCount.Add(1)%actionTopics, 10)
	h.eng.Log().Emit(topic, level, "debug page: queue action", args...)

	// The next page would otherwise share an update that has read the queue before the action.
	h.queues.awaitUpdate(r.Context())
	return result, nil
}

// An outcome tells the user the result of an action.
type outcome struct {
	Done             bool
	Title, Text, Job string
	Cause            text
	summary          string // for the log
	id               string
}

func (h *Handler) outcomeOf(f form, found bool, err error) outcome {
	var o outcome
	var reply arg.Error
	switch {
	case err == nil && found:
		o = outcome{summary: "done", Title: actions[f.Action].done, Done: true}
	case err == nil:
		o = outcome{summary: "not found", Title: "The job was not found", Text: actions[f.Action].ifMissing}
	case errors.Is(err, queue.ErrDuplicate):
		o = outcome{summary: "duplicate", Title: "The job remains a dead letter",
			Text: "Another job with its unique ID is waiting or running."}
	case errors.Is(err, engine.ErrUnknown):
		o = outcome{summary: "unknown", Title: "The store has not confirmed the action",
			Text: "It may have taken effect.", Cause: h.storeErrorText(err)}
	case errors.Is(err, store.ErrReplica), errors.Is(err, store.ErrReadOnly),
		errors.As(err, &reply) && reply.Code == "READONLY":
		o = outcome{summary: "read-only", Title: "Nothing was changed",
			Text: "The store is a replica, or was opened read-only. Use the page of the primary."}
	case errors.Is(err, store.ErrNoMemory):
		o = outcome{summary: "failed", Title: "Nothing was changed", Text: "The store's memory is full."}
	default:
		o = outcome{summary: "failed", Title: "The action has failed",
			Text: "The store is unavailable or has returned an error.", Cause: h.storeErrorText(err)}
	}
	o.Job = f.Job
	return o
}

// recentOutcomes carries outcomes across redirects. An address has only a random ID, so a link cannot make the page
// report an action that never happened. It is safe for concurrent use.
type recentOutcomes struct {
	mu   sync.Mutex
	list []outcome // oldest first
}

// add retains o, and returns its ID.
func (r *recentOutcomes) add(o outcome) string {
	o.id = rand.Text()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.list) == maxOutcomes {
		r.list = r.list[1:]
	}
	r.list = append(r.list, o)
	return o.id
}

// selected returns the outcome that the query q selects, or nil.
func (r *recentOutcomes) selected(q url.Values) *outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range r.list {
		if o.id == q.Get("outcome") {
			return &o
		}
	}
	return nil
}
