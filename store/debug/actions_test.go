package debug

import (
	"context"
	"errors"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

var manage = Options{Password: "sesame", ManageQueues: true}

// loggedIn adds the password of manage to the requests for h.
func loggedIn(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.SetBasicAuth("", manage.Password)
		h.ServeHTTP(w, r)
	})
}

var hiddenField = regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`)

// formOf returns the body that the first form with the given button posts.
func formOf(t *testing.T, page, button string) string {
	t.Helper()
	before, _, found := strings.Cut(page, ">"+button)
	require.True(t, found, "expected the button %s in: %s", button, plain(page))
	fields := url.Values{}
	for _, m := range hiddenField.FindAllStringSubmatch(before[strings.LastIndex(before, "<form"):], -1) {
		fields.Set(m[1], html.UnescapeString(m[2]))
	}
	return fields.Encode()
}

// fromOtherPage returns the body that another rendering of the same page would post.
func fromOtherPage(body string) string {
	fields := must(url.ParseQuery(body))
	fields.Set("token", fields.Get("token")+"2")
	return fields.Encode()
}

// post sends a form with the given header lines.
func post(h http.Handler, query, body string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, "/"+query, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// submit posts a form, and returns the text of the page to which h redirects.
func submit(t *testing.T, h http.Handler, query, body string) string {
	t.Helper()
	w := post(h, query, body)
	require.Equal(t, http.StatusSeeOther, w.Code, w.Body.String())
	require.Regexp(t, `^\?`, w.Header().Get("Location"), "a redirect must change only the query")
	return plain(get(t, h, w.Header().Get("Location")))
}

// press submits the first form with the given button on a page.
func press(t *testing.T, h http.Handler, query, button string) string {
	t.Helper()
	return submit(t, h, query, formOf(t, get(t, h, query), button))
}

func TestActions(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var log strings.Builder
		s := newStore(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		h := loggedIn(newHandler(t, s, manage))
		q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
		link := queueLink("q")
		unique := queue.JobOptions{UniqueID: "secret"}
		id := must(q.AddWith(ctx, "secret", unique))
		bury(t, q, errors.New)
		duplicate := must(q.AddWith(ctx, "secret", unique))

		retry := formOf(t, get(t, h, link), "Retry")
		require.Contains(t, submit(t, h, link, retry), "Another job with its unique ID")
		require.Regexp(t, "The job was canceled. Job: "+duplicate+" .* Show all ready jobs",
			press(t, h, link+"&state=ready&q="+duplicate, "Cancel"))
		require.Contains(t, submit(t, h, link, retry), "The job will run again. Job: "+id)
		require.Contains(t, submit(t, h, link, fromOtherPage(retry)), "The job was not found")

		cause := make(chan error, 1)
		stop := work(t, q, func(ctx context.Context, _ queue.Job[string]) error {
			<-ctx.Done()
			cause <- context.Cause(ctx)
			return nil
		})
		synctest.Wait()
		press(t, h, link+"&state=running", "Cancel")
		require.ErrorIs(t, <-cause, queue.ErrCanceled)
		stop()

		for range maxOutcomes {
			require.Contains(t, press(t, h, link, "Pause"), "The queue was paused")
			require.True(t, must(q.Stats(ctx)).Paused)
			require.Contains(t, press(t, h, link, "Resume"), "The queue was resumed")
			require.Zero(t, must(q.Stats(ctx)))
		}
		require.NotContains(t, get(t, h, link+"&outcome=done"), `role="status"`)

		require.NoError(t, s.Close())
		require.Equal(t, 5+2*maxOutcomes, strings.Count(log.String(), "debug page: queue action"))
		require.Contains(t, log.String(), "action=retry queue=q outcome=duplicate client=192.0.2.1:1234 job="+id)
		require.NotRegexp(t, "secret|sesame", log.String())
		require.Contains(t, post(h, link, retry).Body.String(), "The store is closed")
	})
}

func TestActionsNeedOption(t *testing.T) {
	s := newStore(t, store.Options{})
	must(queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1))
	h := newHandler(t, s, Options{Password: manage.Password})
	const want = "set Options.ManageQueues"
	page := get(t, loggedIn(h), queueLink("q"))
	require.Contains(t, page, want)
	require.NotContains(t, page, `method="post"`)
	w := post(loggedIn(h), queueLink("q"), "action=pause&token="+h.token)
	require.Equal(t, http.StatusMethodNotAllowed, w.Code)
	require.Contains(t, w.Body.String(), want)
}

func TestFormsAreChecked(t *testing.T) {
	s := newStore(t, store.Options{})
	q := queue.New[int](s, "q", queue.Options{})
	must(q.AddWith(t.Context(), 1, queue.JobOptions{UniqueID: "unique"}))
	handler := newHandler(t, s, manage)
	h := loggedIn(handler)
	link := queueLink("q")
	pause := formOf(t, get(t, h, link), "Pause")
	check := func(name string, want int, w *httptest.ResponseRecorder) {
		t.Helper()
		require.Equal(t, want, w.Code, name)
		require.Equal(t, want == http.StatusSeeOther, must(q.Stats(t.Context())).Paused, name)
		require.NoError(t, q.Resume(t.Context()))
	}
	check("no password", 401, post(handler, link, pause))
	check("GET", 200, request(h, http.MethodGet, "/"+link+"&"+pause))
	check("PUT", 405, request(h, http.MethodPut, "/"+link+"&"+pause))
	check("no token", 403, post(h, link, "action=pause"))
	check("token in the query", 403, post(h, link+"&"+pause, "action=pause"))
	check("token of another handler", 403, post(h, link, "action=pause&token="+newHandler(t, s, manage).token))
	check("large body", 413, post(h, link, pause+"&x="+strings.Repeat("x", maxFormBytes)))
	check("malformed body", 400, post(h, link, pause+"&%"))
	check("unknown action", 400, post(h, link, "action=flush&token="+handler.token))
	check("unique ID", 400, post(h, link, "action=cancel&job=unique&token="+handler.token))
	check("needless job", 400, post(h, link, pause+"&job=text"))
	check("unknown queue", 404, post(h, queueLink("none"), pause))
	for headers, want := range map[string]int{
		"Sec-Fetch-Site: cross-site":      403,
		"Sec-Fetch-Site: same-site":       403,
		"Origin: null":                    403,
		"Origin: http://example.com:8080": 403,
		"Origin: http://example.com":      303,

		"Origin: https://proxy.test\nSec-Fetch-Site: same-origin": 303,
	} {
		check(headers, want, post(h, link, pause, strings.Split(headers, "\n")...))
	}
	require.Equal(t, "same-origin", request(h, http.MethodGet, "/").Header().Get("Referrer-Policy"))
}

func TestPageAfterActionIsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		handler := newHandler(t, s, manage)
		h := loggedIn(handler)
		must(queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1))
		pause := formOf(t, get(t, h, queueLink("q")), "Pause")
		handler.queues.updating <- struct{}{} // an update that has already read the queue
		go func() {
			synctest.Wait()
			<-handler.queues.updating
		}()
		require.Contains(t, submit(t, h, queueLink("q"), pause), "Resume queue")
	})
}

func TestActionOnReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		must(queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1))
		replica := newStore(t, store.Options{Follower: true})
		go func() { _ = s.Replicate(t.Context(), replica.Follower(), replicate.Options{}) }()
		synctest.Wait()
		h := loggedIn(newHandler(t, replica, manage))
		for _, button := range []string{"Pause", "Cancel"} {
			require.Contains(t, press(t, h, queueLink("q"), button), "Nothing was changed. The store is a replica")
		}
	})
}
