package debug

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// The limits on the page of a queue. It reads the jobs from the first one on, so they also limit paging and searching.
const (
	jobsPerPage  = 25
	maxJobsRead  = 100_000
	maxJobBytes  = 64 << 20
	jobsTimeout  = 5 * time.Second
	sortTimeout  = 2 * time.Second // the part of jobsTimeout for ordering the dead letters
	countTimeout = 4 * time.Second // the part of jobsTimeout after which a full page counts no more dead letters
	maxHeaders   = 16              // of one job
)

// A job is a job in any state.
type job struct {
	queue.Job[clipped]
	at        time.Time // when it is due, or when it became a dead letter
	lastError string
	corrupt   bool
}

type jobsView struct {
	queueRow
	pager
	buttons
	ID, State, Search string
	States            []stateChoice
	TimeTitle         string
	ShowValues        bool
	Schedules         *schedulesView // or nil
	Unsorted          bool           // the dead letters are in the order in which they were added
	Causes            *causesView    // or nil
	Jobs              []jobRow
	Examined          int64
	Found             int64 // the examined dead letters that match the filter; 0 on later pages
	Partial           bool  // there may be more of them
	Filtered          bool
	Exhausted         bool   // a limit has ended the reading
	ReadErr           *text  // or nil
	All               string // link to the jobs of the state
	ReadOnly          string // why the page has no forms, or ""
	token             string
	lastFailure       int64 // of the dead letters in Found, in Unix milliseconds by the store's clock
}

// Form returns the fields of a form. The template calls it.
func (v *jobsView) Form(action, jobID string) form {
	return form{Token: v.token, Action: action, Job: jobID}
}

type stateChoice struct {
	Name, Title, Link string
	Jobs              int64
}

type jobRow struct {
	ID, UniqueID, LastError text
	ErrorRest               text   // the lines of the last error after the first, such as a stack trace
	ActionID                string // the ID for forms; "" if the job has no valid one
	Attempt                 int
	Added, Scheduled, At    time.Time
	Corrupt                 bool
	Value                   *decoded // nil if it is hidden
	Headers                 []header
	MoreHeaders             int
}

type header struct{ Name, Value text }

// selectedQueue returns the queue that the query q selects.
func (h *Handler) selectedQueue(q url.Values) (*queueState, error) {
	id, err := number(q, "id", 16)
	if err != nil {
		return nil, err
	}
	queues := h.queues.report().queues
	i := slices.IndexFunc(queues, func(q queueState) bool { return q.id() == id })
	if i < 0 {
		return nil, message(http.StatusNotFound, "There is no such queue", "The tab Queues lists the known ones.")
	}
	return &queues[i], nil
}

// jobs returns one page of the jobs that a queue has in one state.
func (h *Handler) jobs(ctx context.Context, q url.Values) (*jobsView, error) {
	from, err1 := number(q, "from", 10)
	filter, err2 := parseJobFilter(q)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	state, err := h.selectedQueue(q)
	if err != nil {
		return nil, err
	}
	view := h.newJobsView(state, q)
	if !slices.ContainsFunc(view.States, func(s stateChoice) bool { return s.Name == view.State }) {
		return nil, badParameter("state")
	}
	if view.Err != nil {
		return view, nil
	}
	ctx, cancel := limitCalls(ctx, jobsTimeout)
	defer cancel()
	view.Schedules = h.schedules(ctx, state)
	view.Unsorted = view.State == "dead" && q.Has("unsorted")
	more := h.readJobs(view, jobsOf(ctx, h.queues.open(state.name), view), filter, from)

	first := view.All + filter.query()
	view.Filtered = first != view.All
	var next uint64
	if more {
		next = from + jobsPerPage
	}
	view.pager = indexPager(from, next, jobsPerPage, func(i uint64) string {
		link := first + "&from=" + strconv.FormatUint(i, 10)
		if view.Unsorted { // a change of the order would skip some jobs and repeat others
			link += "&unsorted"
		}
		return link
	})
	if from > 0 {
		view.First = first // which tries to order the jobs again
	}
	return view, nil
}

// newJobsView returns the page of a queue without its jobs. The default state is the one that most needs attention.
func (h *Handler) newJobsView(state *queueState, q url.Values) *jobsView {
	v := &jobsView{
		queueRow: h.queueRowOf(state), ID: strconv.FormatUint(state.id(), 16), Search: q.Get("q"),
		ShowValues: h.opts.ShowValues, ReadOnly: h.readOnlyReason(), token: h.newToken(), buttons: buttonsOf(q),
	}
	link := v.Link + "&state="
	v.States = []stateChoice{
		{"ready", "Ready", link + "ready", v.Ready}, {"delayed", "Delayed", link + "delayed", v.Delayed},
		{"running", "Running", link + "running", v.Running}, {"dead", "Dead", link + "dead", v.Dead},
	}
	v.State = v.States[max(slices.IndexFunc(v.States, func(s stateChoice) bool { return s.Jobs > 0 }), 0)].Name
	if v.Dead > 0 {
		v.State = "dead"
	}
	v.State = cmp.Or(q.Get("state"), v.State)
	v.All = link + v.State
	v.TimeTitle = cmp.Or(map[string]string{"running": "Lease ends", "dead": "Failed"}[v.State], "Due")
	return v
}

// jobsOf returns the jobs of q in the state of view. An error ends the iteration.
func jobsOf(ctx context.Context, q *queue.Queue[clipped], view *jobsView) iter.Seq2[job, error] {
	return func(yield func(job, error) bool) {
		emit := func(j job, err error) bool {
			j.corrupt = errors.Is(err, types.ErrDecode)
			if j.corrupt { // clipCodec itself never fails
				err = nil
			}
			return yield(j, err) && err == nil
		}
		if view.State == "dead" {
			view.deadLetters(ctx, q)(func(d queue.DeadLetter[clipped], err error) bool {
				return emit(job{Job: d.Job, at: d.Failed, lastError: d.LastError}, err)
			})
			return
		}
		states := map[string]queue.State{"ready": queue.Ready, "delayed": queue.Delayed, "running": queue.Running}
		q.Jobs(ctx, states[view.State])(func(e queue.Entry[clipped], err error) bool {
			return emit(job{Job: e.Job, at: e.Due, lastError: e.LastError}, err)
		})
	}
}

// A deadLister lists the dead letters of a queue.
type deadLister interface {
	Dead(ctx context.Context) iter.Seq2[queue.DeadLetter[clipped], error]
	DeadNewestFirst(ctx context.Context) iter.Seq2[queue.DeadLetter[clipped], error]
}

// deadLetters returns the dead letters of q, the latest failure first unless v.Unsorted is set. It sets v.Unsorted if
// ordering them takes longer than sortTimeout.
func (v *jobsView) deadLetters(ctx context.Context, q deadLister) iter.Seq2[queue.DeadLetter[clipped], error] {
	if v.Unsorted {
		return q.Dead(ctx)
	}
	return func(yield func(queue.DeadLetter[clipped], error) bool) {
		// A deadline would also limit the reads that follow the first result.
		sortCtx, cancel := context.WithCancel(ctx)
		defer cancel()
		timer := time.AfterFunc(sortTimeout, cancel)
		defer timer.Stop()
		first := true
		for d, err := range q.DeadNewestFirst(sortCtx) {
			if first && !timer.Stop() {
				v.Unsorted = true
				break
			}
			first = false
			if !yield(d, err) {
				return
			}
		}
		if v.Unsorted {
			q.Dead(ctx)(yield)
		}
	}
}

// readJobs fills view with a page of the jobs that match filter, after the first skip of them, and reports whether more
// follow. For the first page of dead letters it reads on for countTimeout, to count and to group them.
func (h *Handler) readJobs(view *jobsView, jobs iter.Seq2[job, error], filter jobFilter, skip uint64) (more bool) {
	count := view.State == "dead" && skip == 0
	countUntil := time.Now().Add(countTimeout)
	var causes errorCounts
	size := 0
	for j, err := range jobs {
		if err != nil {
			why := h.errorText(err)
			view.ReadErr = &why
			view.Partial = true
			break
		}
		view.Exhausted = view.Examined == maxJobsRead || size > maxJobBytes
		isLate := more && time.Now().After(countUntil)
		if view.Exhausted || isLate || causes.bytes > maxErrorBytes {
			view.Partial = true
			break
		}
		view.Examined++
		size += j.Value.size + len(j.lastError)
		j = h.redact(j)
		if !filter.matches(j) {
			continue
		}
		if count && !j.corrupt {
			view.Found++
			view.lastFailure = max(view.lastFailure, j.at.UnixMilli())
			causes.add(j.lastError)
		}
		switch {
		case skip > 0:
			skip--
		case len(view.Jobs) < jobsPerPage:
			view.Jobs = append(view.Jobs, h.jobRowOf(j))
		default:
			more = true
		}
		if more && !count {
			break
		}
	}
	view.Exhausted = view.Exhausted && !more
	view.Causes = view.causesView(&causes, filter.search)
	return more
}

// redact returns j without the parts that the options hide, so that a search cannot reveal them either.
func (h *Handler) redact(j job) job {
	if !h.opts.ShowKeys {
		j.UniqueID = ""
	}
	if !h.opts.ShowValues {
		// The field for the headers is not exported.
		j.Job = queue.Job[clipped]{
			ID: j.ID, Attempt: j.Attempt, Added: j.Added, UniqueID: j.UniqueID, Scheduled: j.Scheduled,
		}
		j.lastError = publicCause(j.lastError)
		if j.corrupt || strings.Trim(j.ID, "0123456789abcdef") != "" { // the start of a record that is not a job's
			j.ID = ""
		}
	}
	return j
}

func (h *Handler) jobRowOf(j job) jobRow {
	first, rest, _ := strings.Cut(j.lastError, "\n")
	row := jobRow{
		ID: lineOf(j.ID), UniqueID: lineOf(j.UniqueID), LastError: errorLines(first), ErrorRest: errorLines(rest),
		Attempt: j.Attempt, Added: j.Added, Scheduled: j.Scheduled, At: j.at, Corrupt: j.corrupt,
	}
	if isJobID(j.ID) {
		row.ActionID = j.ID
	}
	if !h.opts.ShowValues || j.corrupt {
		return row
	}
	value := decode(j.Value, false)
	headers := j.Headers()
	row.Value = &value
	row.MoreHeaders = max(len(headers)-maxHeaders, 0)
	for _, name := range slices.Sorted(maps.Keys(headers))[:len(headers)-row.MoreHeaders] {
		row.Headers = append(row.Headers, header{lineOf(name), lineOf(headers[name])})
	}
	return row
}

// errorLines returns the text of a job's error, which may have several lines.
func errorLines(s string) text {
	c := clip([]byte(strings.ReplaceAll(strings.Trim(s, "\n"), "\t", "  ")), maxElement)
	return text{Spans: spans(c.whole(), true), Omitted: int64(c.omitted())}
}
