package debug

import (
	"errors"
	"html"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

var manageAndShow = Options{Password: manage.Password, ManageQueues: true, ShowKeys: true, ShowValues: true}

var formAction = regexp.MustCompile(`<form method="post" action="([^"]*)"`)

// retryAllOf submits the form with the given label from a page, and returns the text of the next page.
func retryAllOf(t *testing.T, h http.Handler, page, label string) string {
	t.Helper()
	body := formOf(t, page, label+"<")
	before, _, _ := strings.Cut(page, ">"+label+"<")
	links := formAction.FindAllStringSubmatch(before, -1)
	return submit(t, h, html.UnescapeString(links[len(links)-1][1]), body)
}

func TestRetryAll(t *testing.T) {
	var log strings.Builder
	s := newStore(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	h := loggedIn(newHandler(t, s, manageAndShow))
	q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
	link := queueLink("q")
	for _, id := range []string{"secret1", "secret2"} {
		for range 2 {
			must(q.AddWith(t.Context(), "full", queue.JobOptions{UniqueID: id}))
			bury(t, q, errors.New)
		}
	}
	addDeadLetters(t, q, 300, "send to uNUM@secret.org: connection refused")
	addDeadLetters(t, q, 16, "user NAME not found")
	must(types.NewZSet[string](s, "queue:{q}:dead").Add(t.Context(), "corrupt", 0))
	require.NotContains(t, get(t, newHandler(t, s, showAll), link), "Retry")

	require.Contains(t, retryAllOf(t, h, get(t, h, link), "Retry all 300 with this error"), "retried: 300.")
	require.Equal(t, int64(21), must(q.Stats(t.Context())).Dead)
	require.Contains(t, retryAllOf(t, h, get(t, h, link+"&q=alice"), "Retry all 2 found with this error"),
		"Dead letters retried: 2.")
	require.Contains(t, retryAllOf(t, h, get(t, h, link), "Retry all 18 with these errors"),
		"Dead letters retried: 16. Not retried, because another job with the same unique ID is waiting or running: 2.")
	require.Equal(t, int64(318), must(q.Stats(t.Context())).Ready)

	body := formOf(t, get(t, h, link), "Retry all")
	cause := jobFilter{patterns: []pattern{{}}}.query()
	for _, query := range []string{
		cause, cause + "&until=x", cause + "&until=1&shown=-1", "&until=1", "&until=1&q=full", "&until=1&cause=x",
		strings.Repeat(cause, maxCauses+1) + "&until=1",
	} {
		require.Equal(t, http.StatusBadRequest, post(h, link+query, body).Code, query)
	}
	require.NoError(t, s.Close())
	require.Equal(t, 3, strings.Count(log.String(), "action=retry_all"))
	require.Contains(t, log.String(), "retried=16 duplicates=2 left=0")
	require.NotRegexp(t, "secret|alice", log.String())
}

func TestRetryAllSkipsLaterFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := loggedIn(newHandler(t, s, manageAndShow))
		q := queue.New[string](s, "q", queue.Options{})
		addDeadLetters(t, q, 3, "old")
		page := get(t, h, queueLink("q"))
		time.Sleep(time.Second)
		require.Contains(t, press(t, h, queueLink("q"), "Retry<"), "The job will run again")
		addDeadLetters(t, q, 4, "old", "new")
		require.Contains(t, retryAllOf(t, h, page, "Retry all 3 with this error"), "Dead letters retried: 2.")
	})
}
