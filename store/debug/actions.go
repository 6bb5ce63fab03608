package debug

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// This file handles what the forms of queues and of records have in common.

const (
	maxFormBytes  = 4 << 10
	actionTimeout = 10 * time.Second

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

// buttons makes the buttons of a page that otherwise act on one click. The second click of a double click can reach the
// page that follows an action, where another button has taken the place of the first. A page without scripts cannot
// tell that click from a deliberate one, so those buttons ask for a confirmation there.
type buttons struct{ followsAction bool }

type button struct {
	Label   string
	Confirm bool
}

func buttonsOf(q url.Values) buttons { return buttons{followsAction: q.Has("outcome")} }

// Button returns the button with the given label. The template calls it.
func (b buttons) Button(label string) button { return button{Label: label, Confirm: b.followsAction} }

// newToken returns the token for the forms of one page: the handler's secret, followed by a random ID of the page.
func (h *Handler) newToken() string { return h.token + rand.Text() }

// A requestIdentity is equal for two requests if the user has sent the same form of the same page twice.
type requestIdentity struct {
	target [sha256.Size]byte // the queue, job or record that the action changes
	input  [sha256.Size]byte // the query and the form, whose token has the ID of the page
}

// identityOf returns the identity of r, whose form has been parsed.
func identityOf(r *http.Request) requestIdentity {
	query := r.URL.Query()
	query.Del("outcome")
	target := url.Values{"db": query["db"], "id": query["id"], "key": query["key"], "job": r.PostForm["job"]}
	return requestIdentity{
		target: sha256.Sum256([]byte(target.Encode())),
		input:  sha256.Sum256([]byte(query.Encode() + "?" + r.PostForm.Encode())),
	}
}

// serveAction performs the action that r requests, and redirects to the page that had the form.
func (h *Handler) serveAction(w http.ResponseWriter, r *http.Request) {
	var result *attempt
	err := h.eng.Contain("debug page", func() (err error) {
		result, err = h.perform(w, r, r.URL.Query().Get("page") == "record")
		return err
	})
	if err != nil {
		m := message(http.StatusInternalServerError, "The action has failed", "The program's log has the details.")
		isRejected := errors.As(err, &m)
		h.eng.Log().Emit("debug page form", asynclog.Routine, "debug page: form rejected",
			"reason", m.Title, "client", r.RemoteAddr)
		h.serveRejection(w, r, *m, isRejected)
		return
	}
	query := nextQuery(r)
	query.Set("outcome", result.id)
	// http.Redirect would add the request's path, which is not the browser's behind http.StripPrefix or a proxy.
	w.Header().Set("Location", "?"+query.Encode())
	w.WriteHeader(http.StatusSeeOther)
}

// A rejectedForm is the part of a form that the browser does not keep.
type rejectedForm struct {
	Link  string // to the page that had the form
	Label string
	Value text
}

// serveRejection writes the page for a form that has failed. isRejected reports that the action has not been tried.
func (h *Handler) serveRejection(w http.ResponseWriter, r *http.Request, m messageError, isRejected bool) {
	if isRejected {
		m.Title += ". Nothing was changed"
	}
	f := rejectedForm{Link: "?" + nextQuery(r).Encode(), Label: "Your text"}
	if r.PostForm.Get("action") == "restore" {
		f.Label = "The removed record"
	}
	f.Value.Spans = spans([]byte(strings.ReplaceAll(r.PostForm.Get("value"), "\r\n", "\n")), true)

	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(m.status)
	_ = assets().template.Execute(w, &page{Message: &m, Rejected: &f}) // fails only if the client has left
}

// nextQuery returns the query of the page that follows the form r.
func nextQuery(r *http.Request) url.Values {
	query := r.URL.Query()
	if query.Get("page") != "record" {
		query.Set("page", "queue")
	}
	if r.PostForm.Get("action") == retryAllAction { // no dead letter would match its filter
		for _, name := range []string{"q", "cause", "process", "until", "shown"} {
			query.Del(name)
		}
	}
	return query
}

// perform runs and logs the action that r requests, unless an identical request has done so. It returns an error only
// if it has not tried the action.
func (h *Handler) perform(w http.ResponseWriter, r *http.Request, forRecord bool) (*attempt, error) {
	isAllowed := h.opts.ManageQueues
	limit := int64(maxFormBytes)
	change := h.changeQueue
	if forRecord {
		isAllowed = h.opts.ManageTables
		limit = maxRecordFormBytes
		change = h.changeRecord
	}
	if !isAllowed {
		return nil, message(http.StatusForbidden, "The page's options do not allow this action", "")
	}
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	f, err := h.readForm(r)
	if err != nil {
		return nil, err
	}
	if m := h.unavailable(); m != nil {
		return nil, m
	}

	// A user who leaves the page must not interrupt a write, which would make its outcome unknown. A second click
	// cancels the request too, and then waits for its result.
	r = r.WithContext(context.WithoutCancel(r.Context()))
	ctx, cancel := limitCalls(r.Context(), actionTimeout)
	defer cancel()

	identity := identityOf(r)
	for {
		a, isNew := h.outcomes.begin(identity)
		if isNew {
			a.err = h.eng.Contain("debug page", func() (err error) {
				a.outcome, err = change(ctx, r, f)
				return err
			})
			h.outcomes.finish(a)
			return a, a.err
		}
		<-a.done
		if !a.outcome.Done || !h.isPauseReverted(ctx, r.URL.Query(), f) {
			return a, a.err
		}
		h.outcomes.supersede(a)
	}
}

// isPauseReverted reports whether f pauses or resumes a queue that is in the opposite state. A program may have changed
// that state since the form was first sent. Unlike other actions, these two are idempotent, so they can run again.
func (h *Handler) isPauseReverted(ctx context.Context, q url.Values, f form) bool {
	if f.Action != "pause" && f.Action != "resume" {
		return false
	}
	state, err := h.selectedQueue(q)
	if err != nil {
		return false
	}
	stats, err := h.queues.open(state.name).Stats(ctx)
	return err == nil && stats.Paused != (f.Action == "pause")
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
	secret := f.Token[:min(len(f.Token), len(h.token))]
	if subtle.ConstantTimeCompare([]byte(secret), []byte(h.token)) != 1 {
		return form{}, message(http.StatusForbidden, "The form has expired",
			"The program has restarted, or another process served the form.")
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
