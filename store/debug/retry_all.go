package debug

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// This file handles the forms that retry many dead letters. They select only errors that their page has shown.

const retryAllAction = "retry_all"

// retryTimeout is the time after which the action starts no further batch. The rest of actionTimeout lets the last
// batch finish, so that its outcome is known, and serves to count the dead letters that are left.
const retryTimeout = actionTimeout * 7 / 10

// A retryForm retries the dead letters that match a filter.
type retryForm struct {
	Form                form
	Link                string // has the retryRequest
	Label, Confirmation string
}

// retryForm returns the form for a filter that n of the examined dead letters match. The page must show all patterns
// of the filter. It returns nil if the page is read-only, or hides the errors.
func (v *jobsView) retryForm(filter jobFilter, n int64) *retryForm {
	if v.ReadOnly != "" || !v.ShowValues {
		return nil
	}
	count := formatCount(n)
	if v.Partial {
		count += " or more"
	}
	f := &retryForm{
		Form:  v.Form(retryAllAction, ""),
		Link:  fmt.Sprintf("%s%s&until=%d&shown=%d", v.All, filter.query(), v.lastFailure, n),
		Label: "Retry all " + count, Confirmation: "Retry " + count + " dead letters",
	}
	if count == "1" {
		f.Label = "Retry 1"
		f.Confirmation = "Retry 1 dead letter"
	}
	if filter.search != "" {
		f.Label += " found"
	}
	if len(filter.patterns) == 1 {
		f.Label += " with this error"
	} else {
		f.Label += " with these errors"
	}
	return f
}

// A retryRequest is the parameters of a retryForm.
type retryRequest struct {
	filter jobFilter
	until  time.Time // the latest failure that the page has seen, so no other clock than the store's is involved
	shown  int64     // the number in the form's label
}

func parseRetryRequest(q url.Values) (retryRequest, error) {
	filter, err1 := parseJobFilter(q)
	until, err2 := number(q, "until", 10)
	shown, err3 := number(q, "shown", 10)
	if cmp.Or(err1, err2, err3) != nil || !q.Has("until") || shown > maxJobsRead {
		return retryRequest{}, errInvalidForm
	}
	if filter.patterns == nil { // the filter would select errors that the page has not shown
		return retryRequest{}, errInvalidForm
	}
	return retryRequest{filter: filter, until: time.UnixMilli(int64(until)), shown: int64(shown)}, nil
}

// retryCounts divides the dead letters that a retryRequest selects.
type retryCounts struct{ retried, duplicates, left int64 }

// retryAll retries the dead letters that r selects. If it returns an error, the count of those left is an estimate.
func retryAll(ctx context.Context, q *queue.Queue[clipped], r retryRequest) (c retryCounts, _ error) {
	stop := time.Now().Add(retryTimeout)
	n, err := q.RequeueAll(ctx, func(d queue.DeadLetter[clipped]) bool {
		if d.Failed.After(r.until) || !r.filter.matches(job{Job: d.Job, lastError: d.LastError}) {
			return false
		}
		if time.Now().After(stop) {
			c.left++
			return false
		}
		return true
	})
	c.retried = int64(n)
	var skipped interface{ Duplicates() int }
	if errors.As(err, &skipped) {
		c.duplicates = int64(skipped.Duplicates())
	}

	// These errors do not end RequeueAll. The page has not counted the corrupt dead letters either.
	if err == nil || errors.Is(err, queue.ErrDuplicate) || errors.Is(err, types.ErrDecode) {
		return c, nil
	}
	c.left = max(c.left, r.shown-c.retried-c.duplicates)
	return c, err
}

// retryOutcome describes the results of retryAll.
func (h *Handler) retryOutcome(c retryCounts, err error) outcome {
	if err != nil && c.retried+c.duplicates == 0 {
		return h.failureOf(err)
	}
	o := outcome{summary: "done", Title: "Dead letters retried: " + formatCount(c.retried)}
	if c.duplicates > 0 {
		o.summary = "partial"
		o.Text = "Not retried, because another job with the same unique ID is waiting or running: " +
			formatCount(c.duplicates) + ". "
	}
	switch {
	case err != nil:
		o.summary = "stopped"
		if isTimeout(err) {
			o.Text += "The action has timed out."
		} else {
			o.Text += "The action has stopped early."
		}
		o.Text += " Left to retry: about " + formatCount(c.left) + "."
		if isUnknown(err) {
			o.Text += " The store has not confirmed the last batch, so some of those may have been retried."
		}
		o.Cause = h.errorText(err)
	case c.left > 0:
		o.summary = "stopped"
		o.Text += "The action has reached its time limit. Left to retry: " + formatCount(c.left) + "."
	case c == retryCounts{}:
		o.summary = "not found"
		o.Text = "They may have been retried or deleted already."
	}
	o.Done = o.summary == "done"
	return o
}
