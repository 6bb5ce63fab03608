package observe

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/chromium"
	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/types/queue"
)

const (
	latency       = 80 * time.Millisecond // of each request
	clickInterval = 130 * time.Millisecond
)

// A slowLink delays each reply of a handler. A browser accepts a second click only until the next page arrives, which
// takes two round trips. To allow for a busy machine, the link also holds that page back until the second form arrives.
type slowLink struct {
	handler http.Handler

	mu    sync.Mutex
	forms *formPair
}

// A formPair records the two requests of a double click.
type formPair struct {
	posts         int           // guarded by slowLink.mu
	first, second chan struct{} // closed when the request has arrived
	redirects     chan string
}

// expect prepares the link for a form that is sent twice.
func (l *slowLink) expect() *formPair {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forms = &formPair{first: make(chan struct{}), second: make(chan struct{}), redirects: make(chan string, 2)}
	return l.forms
}

func (l *slowLink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	isForm := r.Method == http.MethodPost
	l.mu.Lock()
	forms := l.forms
	if isForm {
		forms.posts++
		close([]chan struct{}{forms.first, forms.second}[forms.posts-1])
	}
	isHeld := !isForm && forms.posts == 1
	l.mu.Unlock()

	if isHeld {
		select {
		case <-forms.second:
		case <-time.After(testenv.HangTimeout):
		case <-r.Context().Done():
		}
	}
	// The reply is buffered, so that it leaves only after the delay.
	reply := httptest.NewRecorder()
	l.handler.ServeHTTP(reply, r)
	if isForm {
		forms.redirects <- reply.Header().Get("Location")
	}
	<-time.After(latency)
	maps.Copy(w.Header(), reply.Header())
	w.WriteHeader(reply.Code)
	_, _ = reply.Body.WriteTo(w)
}

// A browserForm is a form that TestBrowserSendsEachFormTwice sends. Each one finds the state that the forms before it
// have left.
type browserForm struct {
	page    string // the query of the page, after the part that selects the record or the queue
	isQueue bool
	script  string // runs first
	summary string // reveals the button, or is ""
	button  string
	want    string // the outcome
	check   func(t *testing.T, f *fixture)
}

func accountIs(want ...account) func(*testing.T, *fixture) {
	return func(t *testing.T, f *fixture) { f.awaitAccounts(t, want...) }
}

func queueIs(want queue.Stats) func(*testing.T, *fixture) {
	return func(t *testing.T, f *fixture) {
		got, err := f.queue.Stats(t.Context())
		require.NoError(t, err)
		got.OldestAge = 0
		require.Equal(t, want, got)
	}
}

const editEmail = `{const area = document.querySelector("textarea");
	area.value = area.value.replace(/"Email": ".*"/, '"Email": "new@x"')}`

const deadLetters = 3

var browserForms = []browserForm{
	{script: editEmail, button: "Save record", want: "The record was saved.", check: accountIs(account{"new@x"})},
	{summary: "Remove", button: "Remove this record", want: "The record was removed.", check: accountIs()},
	{button: "Undo the removal", want: "The record was restored.", check: accountIs(account{"new@x"})},
	{summary: "Remove", button: "Remove this record", want: "The record was removed.", check: accountIs()},
	{summary: "Add another record with this key", button: "Add record", want: "The record was saved.", check: accountIs(account{})},
	{isQueue: true, page: "&state=dead", button: "Retry", want: "The job will run again.",
		check: queueIs(queue.Stats{Ready: 1, Dead: deadLetters - 1})},
	{isQueue: true, page: "&state=ready", summary: "Cancel", button: "Cancel and delete this job",
		want: "The job was canceled.", check: queueIs(queue.Stats{Dead: deadLetters - 1})},
	{isQueue: true, button: "Pause queue", want: "The queue was paused.",
		check: queueIs(queue.Stats{Dead: deadLetters - 1, Paused: true})},
	{isQueue: true, button: "Resume queue", want: "The queue was resumed.",
		check: queueIs(queue.Stats{Dead: deadLetters - 1})},
	{isQueue: true, page: "&state=dead", summary: "Retry all 2 with this error", button: "Retry 2 dead letters",
		want: "Dead letters retried: 2.", check: queueIs(queue.Stats{Ready: deadLetters - 1})},
}

func TestBrowserSendsEachFormTwice(t *testing.T) {
	chromium.Require(t)
	t.Run("local", func(t *testing.T) { sendEachFormTwice(t, localStore(t)) })
	t.Run("remote", func(t *testing.T) { sendEachFormTwice(t, backend.Redis(t).Open(t)) })
	t.Run("node", func(t *testing.T) { sendEachFormTwice(t, clusterStore(t)) })
	t.Run("copy of a follower", func(t *testing.T) {
		c := clustertest.Start(t, 3, nil)
		sendEachFormTwice(t, c.Node((c.Leader("")+1)%3).Local())
	})
}

func sendEachFormTwice(t *testing.T, s *store.Store) {
	f := newFixture(t, s)
	t.Run("dead letters", func(t *testing.T) { // the worker ends with this subtest
		for i := range deadLetters {
			_, err := f.queue.Add(t.Context(), i)
			require.NoError(t, err)
		}
		work(t.Context(), t, f.queue, func(context.Context, queue.Job[int]) error { return errors.New("mailbox is full") })
		eventually(t, func() bool { return f.queue.Counts().Dead == deadLetters })
	})
	queuePage := f.find(t, "?page=queues", `href="(\?page=queue&id=[0-9a-f]+)`)
	link := &slowLink{handler: f.handler, forms: &formPair{}}
	server := httptest.NewServer(link)
	t.Cleanup(server.Close)
	b := chromium.Start(t)

	for _, form := range browserForms {
		page := f.record
		if form.isQueue {
			page = queuePage
		}
		b.Open(server.URL + "/" + page + form.page)
		b.Eval(form.script)
		if form.summary != "" {
			b.Click(form.summary)
		}

		forms := link.expect()
		text := b.SubmitTwice(form.button, func() {
			interval := time.After(clickInterval)
			select {
			case <-forms.first:
			case <-time.After(testenv.HangTimeout):
				require.Fail(t, "the first click must send the form", form.button)
			}
			<-interval
		})
		require.Contains(t, text, form.want, form.button)
		select {
		case <-forms.second:
		default:
			require.Fail(t, "the second click must send the form again", form.button)
		}
		redirect := <-forms.redirects
		require.Equal(t, redirect, <-forms.redirects, form.button)
		form.check(t, f)
	}
}
