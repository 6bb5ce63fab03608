package debug

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

// sendTwice posts a form twice, and returns the address to which both requests are redirected.
func sendTwice(t *testing.T, h http.Handler, query, body string) string {
	t.Helper()
	first := post(h, query, body)
	require.Equal(t, http.StatusSeeOther, first.Code, first.Body.String())
	location := first.Header().Get("Location")
	require.Equal(t, location, post(h, query, body).Header().Get("Location"))
	return location
}

func TestFormSentTwiceHasOneEffect(t *testing.T) {
	var log strings.Builder
	s := newStore(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	addCustomers(t, s, 1)
	q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
	must(q.Add(t.Context(), "failure"))
	bury(t, q, errors.New)
	options := manageTables
	options.ManageQueues = true
	h := loggedIn(newHandler(t, s, options))

	link := customerLink(t, h, "1")
	link = sendTwice(t, h, link, edited(t, get(t, h, link), "Save", "1001", "7"))
	require.Contains(t, get(t, h, link), "The record was saved.")
	twice := func(button, want string) {
		link = sendTwice(t, h, link, formOf(t, get(t, h, link), button))
		require.Contains(t, get(t, h, link), want)
	}
	twice("Remove this", "The record was removed.")
	twice("Undo", "The record was restored.")
	link = queueLink("q")
	twice("Retry<", "The job will run again.")
	twice("Cancel", "The job was canceled.")
	twice("Pause", "The queue was paused.")
	twice("Resume", "The queue was resumed.")

	require.NoError(t, s.Close())
	require.Equal(t, 7, strings.Count(log.String(), " action="))
}

func TestSecondRequestWaitsForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		handler := newHandler(t, s, manage)
		h := loggedIn(handler)
		must(queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1))
		cancel := formOf(t, get(t, h, queueLink("q")), "Cancel")

		// The first request waits for an update that has already read the queue. The second click cancels it.
		handler.queues.updating <- struct{}{}
		canceled, stop := context.WithCancel(t.Context())
		stop()
		abandoned := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			h.ServeHTTP(w, r.WithContext(canceled))
		})
		locations := make(chan string, 2)
		for _, h := range []http.Handler{abandoned, h} {
			go func() { locations <- post(h, queueLink("q"), cancel).Header().Get("Location") }()
			synctest.Wait()
		}
		early := len(locations)
		<-handler.queues.updating
		require.Zero(t, early, "both requests must wait for the update")
		location := <-locations
		require.Equal(t, location, <-locations)
		require.Contains(t, get(t, h, location), "The job was canceled")
	})
}

func TestPauseAfterBack(t *testing.T) {
	s := newStore(t, store.Options{})
	q := queue.New[int](s, "q", queue.Options{})
	must(q.Add(t.Context(), 1))
	h := loggedIn(newHandler(t, s, manage))
	link := queueLink("q")
	pause := formOf(t, get(t, h, link), "Pause")

	paused := sendTwice(t, h, link, pause)
	press(t, h, paused, "Resume")
	require.NotContains(t, get(t, h, paused), "The queue was paused")
	sendTwice(t, h, link, pause)
	require.True(t, must(q.Stats(t.Context())).Paused)

	require.NoError(t, q.Resume(t.Context()))
	sendTwice(t, h, link, pause)
	require.True(t, must(q.Stats(t.Context())).Paused)
}

func TestRetryAfterBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
		must(q.Add(t.Context(), "failure"))
		bury(t, q, errors.New)
		h := loggedIn(newHandler(t, s, manage))
		link := queueLink("q")
		retry := formOf(t, get(t, h, link), "Retry")

		submit(t, h, link, retry)
		bury(t, q, errors.New)
		press(t, h, link, "Pause") // it has another target
		time.Sleep(time.Minute)
		require.Regexp(t, `Result from 1 min 0 s ago: The job will run again\. Nothing was done just now`,
			submit(t, h, link, retry))
		require.EqualValues(t, 1, must(q.Stats(t.Context())).Dead)

		retry = formOf(t, get(t, h, link), "Retry")
		require.NotContains(t, submit(t, h, link, retry), "Result from", "a new page must have new forms")
		press(t, h, link, "Cancel")
		require.Contains(t, submit(t, h, link, retry), "The job was not found")
	})
}

func TestRemoveAfterBack(t *testing.T) {
	s := newStore(t, store.Options{})
	customers := addCustomers(t, s, 1)
	h := loggedIn(newHandler(t, s, manageTables))
	link := customerLink(t, h, "1")
	remove := formOf(t, get(t, h, link), "Remove this")
	for range 2 {
		removed := sendTwice(t, h, link, remove)
		require.Empty(t, must(customers.Values(t.Context(), customers.ByKey())))
		require.Contains(t, press(t, h, removed, "Undo"), "The record was restored.")
	}
}

func TestFailedFormCanBeSentAgain(t *testing.T) {
	s := newStore(t, store.Options{})
	customers := addCustomers(t, s, 2)
	h := loggedIn(newHandler(t, s, manageTables))
	link := customerLink(t, h, "1")
	page := get(t, h, link)
	save := edited(t, page, "Save", "c1@x", "c2@x")
	require.Contains(t, submit(t, h, link, save), "Nothing was changed")
	require.NoError(t, customers.Set(t.Context(), 2, customer{}))
	require.Contains(t, submit(t, h, link, save), "The record was saved")
	require.Contains(t, submit(t, h, link, edited(t, page, "Save", "c1@x", "c3@x")), "Nothing was changed",
		"other text must be a new request")
}

func TestOutcomesAreBounded(t *testing.T) {
	var r recentOutcomes
	slow, _ := r.begin(requestIdentity{})
	for i := range 2 * maxOutcomes {
		a, _ := r.begin(requestIdentity{input: [32]byte{1, byte(i)}})
		r.finish(a)
	}
	require.Len(t, r.finished, maxOutcomes)
	require.Equal(t, []*attempt{slow}, r.running)
}

func TestTimeoutIsCalledATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		handler := newHandler(t, s, manageAndShow)
		h := loggedIn(handler)
		q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
		addDeadLetters(t, q, 2, "failure")
		page := get(t, h, queueLink("q"))
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			must(q.In(tx).Add(ctx, "locks the queue"))
			for _, next := range []string{
				submit(t, h, queueLink("q"), formOf(t, page, "Pause")),
				retryAllOf(t, h, page, "Retry all 2 with this error"),
			} {
				require.Contains(t, next, "The action has timed out.")
				require.NotContains(t, next, "unavailable")
			}
			return nil
		}))
		stopped := handler.retryOutcome(retryCounts{retried: 1}, context.DeadlineExceeded)
		require.Contains(t, stopped.Text, "The action has timed out.")

		// The program's server can limit the time of a request.
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		limited := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.ServeHTTP(w, r.WithContext(ctx)) })
		for range 20 { // the request fails before or after it gets its turn
			require.Contains(t, request(limited, http.MethodGet, "/?page=keys").Body.String(), "request has timed out")
		}
	})
}

// The group of bareButton matches the label of a button that changes data with one click. A stray click on
// "Save record" saves the text that was just sent or stored.
var bareButton = regexp.MustCompile(`(?s)<details>.*?</details>|<button>(?:Search|Save record)<|<button[^>]*>([^<]*)`)

func TestPageAfterAnActionAsksForConfirmations(t *testing.T) {
	oneClickButtons := func(page string) (labels []string) {
		for _, m := range bareButton.FindAllStringSubmatch(page, -1) {
			if m[1] != "" {
				labels = append(labels, m[1])
			}
		}
		return labels
	}
	s := newStore(t, store.Options{Logger: slog.New(slog.DiscardHandler)})
	addCustomers(t, s, 1)
	addDeadLetters(t, queue.New[string](s, "q", queue.Options{}), 1, "failure")
	options := manageTables
	options.ManageQueues = true
	h := loggedIn(newHandler(t, s, options))
	record := customerLink(t, h, "1")
	missing := linkIn(t, get(t, h, customersLink+"&q=2"), "Add a record with this key.")
	for _, c := range []struct {
		link, button string
		want         []string // on a later visit
	}{
		{queueLink("q"), "Pause", []string{"Resume queue", "Retry"}},
		{queueLink("q"), "Resume", []string{"Pause queue", "Retry"}},
		{record, "Remove this", []string{"Undo the removal"}},
		{missing, "Add record", []string{"Add record"}}, // the form has no text, so it fails
	} {
		require.Empty(t, oneClickButtons(follow(t, h, c.link, formOf(t, get(t, h, c.link), c.button))), c.button)
		require.Equal(t, c.want, oneClickButtons(get(t, h, c.link)), c.button)
	}
}
