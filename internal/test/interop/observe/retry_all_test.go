package observe

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/queue"
)

// addDeadLetters returns a queue with n dead letters that have one cause, and one that has another.
func addDeadLetters(t *testing.T, s *store.Store, n int) *queue.Queue[int] {
	q := queue.New[int](s, "q", queue.Options{OnError: func(error) {}})
	values := make([]int, n+1)
	for i := range values {
		values[i] = i
	}
	_, err := q.AddMany(t.Context(), values, nil)
	require.NoError(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() {
		done <- q.Run(ctx, 64, func(_ context.Context, j queue.Job[int]) error {
			cause := "connection refused"
			if j.Value == 0 {
				cause = "i/o timeout"
			}
			return queue.Permanent(fmt.Errorf("send to u%d@example.com: %s", j.Value, cause))
		})
	}()
	eventually(t, func() bool { return q.Counts().Dead == int64(len(values)) })
	cancel()
	<-done
	return q
}

var retryAllForm = regexp.MustCompile(`(?s)<form method="post" action="([^"]*)".*?name="token" value="(\w+)"`)

// openRetryAll opens the page of the only queue of s. submit retries its most frequent cause, and returns the
// next page.
func openRetryAll(t *testing.T, s *store.Store) (submit func() string) {
	h := debug.NewHandler(s, debug.Options{Unprotected: true, ManageQueues: true, ShowKeys: true, ShowValues: true})
	t.Cleanup(func() { _ = h.Close() })
	send := func(method, query, body string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, "/"+html.UnescapeString(query), strings.NewReader(body))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w
	}
	get := func(query string) string { return send(http.MethodGet, query, "").Body.String() }
	form := retryAllForm.FindStringSubmatch(get(detailsLink.FindStringSubmatch(get("?page=queues"))[1]))
	return func() string {
		w := send(http.MethodPost, form[1], "action=retry_all&token="+form[2])
		require.Equal(t, http.StatusSeeOther, w.Code)
		return get(w.Header().Get("Location"))
	}
}

func TestPageRetriesAllOfAnotherProcess(t *testing.T) {
	check := func(t *testing.T, worker, viewer *store.Store) {
		n := testenv.Long(10_000, 300)
		q := addDeadLetters(t, worker, n)
		page := openRetryAll(t, viewer)()
		require.Contains(t, strings.ReplaceAll(page, ",", ""), fmt.Sprintf("Dead letters retried: %d.", n))
		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, n, stats.Ready)
		require.EqualValues(t, 1, stats.Dead)
	}
	t.Run("redis", func(t *testing.T) {
		b := backend.Redis(t)
		check(t, b.Open(t), b.Open(t))
	})
	t.Run("node", func(t *testing.T) {
		c := clustertest.Start(t, 3, nil)
		check(t, c.Node(0).Store(), c.Node(1).Local())
	})
}

func TestPageReportsUnfinishedRetryAll(t *testing.T) {
	// The action alternates between reading 256 dead letters and retrying them. Its first write takes two calls, to
	// load the script, so the fifth call is the second write.
	for name, c := range map[string]struct {
		fault redistest.Fault
		want  string
		dead  int64
	}{
		"slow":       {redistest.Fault{Delay: time.Second}, "retried: 767.* limit. Left to retry: 33", 34},
		"failure":    {redistest.Fault{Nth: 5, Error: "ERR failure"}, "retried: 255.* retry: about 545", 546},
		"lost reply": {redistest.Fault{Nth: 5, Cut: redistest.CutAfter}, "retried: 255.* may have been retried", 290},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fake := redistest.New(t, redistest.Options{})
				q := addDeadLetters(t, fake.Store(), 800)
				submit := openRetryAll(t, connect(t, fake, remote.Options{}))
				c.fault.Key = "queue:{q}:dead"
				fake.Fault(c.fault)
				require.Regexp(t, c.want, submit())
				stats, err := q.Stats(t.Context())
				require.NoError(t, err)
				require.Equal(t, c.dead, stats.Dead)
			})
		})
	}
}
