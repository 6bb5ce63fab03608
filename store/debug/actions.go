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
)

// This file handles what the forms of queues and of records have in common.

const (
	maxFormBytes  = 4 << 10
	actionTimeout = 10 * time.Second
	maxOutcomes   = 64 // that are retained for the pages after the redirects

	// The log limits the rate of each topic, and the number of topics. Actions take turns among several topics, so
	// that a person cannot reach the first limit and a script cannot reach the second.
	actionTopics = 32
)

// A form is the fields of a request for an action.
type form struct {
	Token, Action string
	Job           string // for a queue
	Digest, Value string // for a record
}

var errInvalidForm = message(http.StatusBadRequest, "The form is invalid", "")

// serveAction performs the action that r requests, and redirects to the page that had the form.
func (h *Handler) serveAction(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if query.Get("page") != "record" {
		query.Set("page", "queue")
	}
	var result outcome
	err := h.eng.Contain("debug page", func() (err error) {
		result, err = h.perform(w, r, query.Get("page") == "record")
		return err
	})
	if err != nil {
		m := message(http.StatusInternalServerError, "The action has failed", "The program's log has the details.")
		isRejected := errors.As(err, &m)
		h.eng.Log().Emit("debug page form", asynclog.Routine, "debug page: form rejected",
			"reason", m.Title, "client", r.RemoteAddr)
		http.Error(w, rejection(m, r.PostForm.Get("value"), isRejected), m.status)
		return
	}
	query.Set("outcome", h.outcomes.add(result))
	// http.Redirect would add the request's path, which is not the browser's behind http.StripPrefix or a proxy.
	w.Header().Set("Location", "?"+query.Encode())
	w.WriteHeader(http.StatusSeeOther)
}

// rejection returns the plain text for a form that has failed. It includes the user's text, which the browser does not
// keep. isRejected reports that the action has not been tried.
func rejection(m *messageError, userText string, isRejected bool) string {
	text := strings.TrimSpace(m.Title + ". " + m.Text + m.Cause.String())
	if isRejected {
		text += "\nNothing was changed."
	}
	if userText != "" {
		text += "\n\nYour text:\n\n" + userText
	}
	return text
}

// perform runs and logs the action that r requests. It returns an error only if it has not tried the action.
func (h *Handler) perform(w http.ResponseWriter, r *http.Request, forRecord bool) (outcome, error) {
	isAllowed := h.opts.ManageQueues
	limit := int64(maxFormBytes)
	change := h.changeQueue
	if forRecord {
		isAllowed = h.opts.ManageTables
		limit = maxRecordFormBytes
		change = h.changeRecord
	}
	if !isAllowed {
		return outcome{}, message(http.StatusForbidden, "The page's options do not allow this action", "")
	}
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	f, err := h.readForm(r)
	if err != nil {
		return outcome{}, err
	}
	if m := h.unavailable(); m != nil {
		return outcome{}, m
	}

	// A user who leaves the page must not interrupt a write, which would make its outcome unknown.
	ctx, cancel := limitCalls(context.WithoutCancel(r.Context()), actionTimeout)
	defer cancel()
	return change(ctx, r, f)
}

// readForm returns the form in r if it comes from a page of h. The password does not prove that, because a browser also
// adds it to the requests that other sites cause.
func (h *Handler) readForm(r *http.Request) (form, error) {
	if err := checkOrigin(r); err != nil {
		return form{}, err
	}
	err := r.ParseForm()
	if errors.As(err, new(*http.MaxBytesError)) {
		return form{}, message(http.StatusRequestEntityTooLarge, "The form is too large", "")
	}
	field := r.PostForm.Get
	f := form{Token: field("token"), Action: field("action"), Job: field("job"), Digest: field("digest"), Value: field("value")}
	if subtle.ConstantTimeCompare([]byte(f.Token), []byte(h.token)) != 1 {
		return form{}, message(http.StatusForbidden, "The form has expired",
			"The program has restarted, or another process served the form. Go back and open its tab again.")
	}
	if err != nil {
		return form{}, errInvalidForm
	}
	return f, nil
}

// checkOrigin returns an error unless the browser has sent r from the page's own origin.
func checkOrigin(r *http.Request) error {
	protection := http.NewCrossOriginProtection()
	if protection.Check(r) == nil {
		return nil
	}
	m := message(http.StatusForbidden, "The form was sent from another origin", "")
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return m
	}

	// Over plain HTTP the check compares Origin with Host, which a proxy may have replaced. Another site cannot make a
	// browser send X-Forwarded-Host.
	original := *r
	original.Host, _, _ = strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	if original.Host != "" && protection.Check(&original) == nil {
		return nil
	}
	m.Text = "If the page is behind a reverse proxy, the header Host or X-Forwarded-Host must have the host and the " +
		"port that the browser uses. For nginx, add: proxy_set_header X-Forwarded-Host $http_host;"
	return m
}

func (h *Handler) logAction(level slog.Level, message string, args ...any) {
	topic := "debug page action " + strconv.FormatUint(h.actionCount.Add(1)%actionTopics, 10)
	h.eng.Log().Emit(topic, level, message, args...)
}

// An outcome tells the user the result of an action.
type outcome struct {
	Done             bool
	Title, Text, Job string
	Cause            text
	summary          string // for the log
	id               string
	record           recordState
}

// failureOf returns the outcome of an action for which the store has returned err.
func (h *Handler) failureOf(err error) outcome {
	var reply arg.Error
	switch {
	case errors.Is(err, engine.ErrUnknown):
		return outcome{summary: "unknown", Title: "The store has not confirmed the action",
			Text: "It may have taken effect.", Cause: h.storeErrorText(err)}
	case errors.Is(err, store.ErrReplica), errors.Is(err, store.ErrReadOnly),
		errors.As(err, &reply) && reply.Code == "READONLY":
		return outcome{summary: "read-only", Title: "Nothing was changed",
			Text: "The store is a replica, or was opened read-only. Use the page of the primary."}
	case errors.Is(err, store.ErrNoMemory):
		return outcome{summary: "failed", Title: "Nothing was changed", Text: "The store's memory is full."}
	}
	return outcome{summary: "failed", Title: "The action has failed",
		Text: "The store is unavailable or has returned an error.", Cause: h.storeErrorText(err)}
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
