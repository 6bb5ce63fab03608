package observe

import (
	"context"
	"errors"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/otelmetrics"
	"github.com/residedb/reside/store/metrics/prommetrics"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// work runs the handler f on q until the test ends.
func work[T any](ctx context.Context, t *testing.T, q *queue.Queue[T], f func(context.Context, queue.Job[T]) error) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = q.Run(ctx, 1, f)
	}()
	t.Cleanup(func() { cancel(); <-done })
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, testenv.HangTimeout, time.Millisecond)
}

func newPage(t *testing.T, s *store.Store, o debug.Options) (get func(query string) string) {
	o.Unprotected = true
	h := debug.NewHandler(s, o)
	t.Cleanup(func() { _ = h.Close() })
	return func(query string) string {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/"+query, nil))
		require.Equal(t, http.StatusOK, w.Code, query)
		return html.UnescapeString(w.Body.String())
	}
}

var detailsLink = regexp.MustCompile(`href="([^"]*)">Details`)

// checkDeadLetter makes a dead letter through worker, and checks that the page of viewer explains it.
func checkDeadLetter(t *testing.T, worker, viewer *store.Store) {
	type email struct{ To string }
	q := queue.New[email](worker, "emails", queue.Options{Prefix: "shop:", MaxAttempts: 1})
	_, err := q.Add(t.Context(), email{"ada@example.com"})
	require.NoError(t, err)
	work(t.Context(), t, q, func(context.Context, queue.Job[email]) error { return errors.New("mailbox is full") })
	eventually(t, func() bool { return q.Counts().Dead == 1 })

	get := newPage(t, viewer, debug.Options{ShowKeys: true, ShowValues: true})
	overview := get("")
	require.Contains(t, overview, "Queue emails. Jobs that are no longer retried: 1.")
	require.Contains(t, overview, `href="?page=queues"`)
	page := get(detailsLink.FindStringSubmatch(overview)[1])
	require.Contains(t, page, "mailbox is full")
	require.Contains(t, page, `"To": "ada@example.com"`)
}

func TestPageExplainsDeadLetterOfAnotherProcess(t *testing.T) {
	backend.Each(t, func(t *testing.T, b backend.Backend) { checkDeadLetter(t, b.Open(t), b.Open(t)) })
	t.Run("node", func(t *testing.T) {
		c := clustertest.Start(t, 3, nil)
		checkDeadLetter(t, c.Node(0).Store(), c.Node(1).Local())
		require.Contains(t, newPage(t, c.Node(0).Local(), debug.Options{})(""), "Queue emails.",
			"the two stores of a node must share the names of their queues")
	})
}

// openForm opens the page of the only queue of s. submit posts a form from it, and returns the resulting page.
func openForm(t *testing.T, s *store.Store) (submit func(fields string) string) {
	h := debug.NewHandler(s, debug.Options{Password: "sesame", ManageQueues: true})
	t.Cleanup(func() { _ = h.Close() })
	send := func(method, query, body string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, "/"+query, strings.NewReader(body))
		r.SetBasicAuth("", "sesame")
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w
	}
	get := func(query string) string { return send(http.MethodGet, query, "").Body.String() }
	link := "?page=queue&" + regexp.MustCompile(`id=[0-9a-f]+`).FindString(get("?page=queues"))
	token := regexp.MustCompile(`name="token" value="(\w+)"`).FindStringSubmatch(get(link))[1]
	return func(fields string) string {
		token += "0" // each rendering of a page has its own token
		w := send(http.MethodPost, link, fields+"&token="+token)
		require.Equal(t, http.StatusSeeOther, w.Code)
		return get(w.Header().Get("Location"))
	}
}

func TestPageManagesQueueOfAnotherProcess(t *testing.T) {
	check := func(t *testing.T, producer, viewer *store.Store) {
		id, err := queue.New[int](producer, "q", queue.Options{Prefix: "shop:"}).Add(t.Context(), 1)
		require.NoError(t, err)
		submit := openForm(t, viewer)
		require.Contains(t, submit("action=pause"), "Resume queue")
		require.Contains(t, submit("action=cancel&job="+id), "The job was canceled")
		require.Contains(t, submit("action=cancel&job="+id), "The job was not found")
	}
	backend.Each(t, func(t *testing.T, b backend.Backend) { check(t, b.Open(t), b.Open(t)) })
	t.Run("node", func(t *testing.T) {
		c := clustertest.Start(t, 3, nil)
		check(t, c.Node(0).Store(), c.Node(1).Local())
	})
}

func TestPageReportsFailedAction(t *testing.T) {
	for want, fault := range map[string]redistest.Fault{
		"timed out.</strong> It may have taken effect": {Delay: time.Minute},
		"The store is unavailable":                     {Error: redistest.Loading},
		"The store is a replica":                       {Command: "evalsha", Error: redistest.ReadOnly},
		"memory is full":                               {Command: "evalsha", Error: redistest.OutOfMemory},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fake := redistest.New(t, redistest.Options{})
				s := connect(t, fake, remote.Options{})
				_, err := queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1)
				require.NoError(t, err)
				submit := openForm(t, s)
				fake.Fault(fault)
				require.Contains(t, submit("action=pause"), want)
			})
		})
	}
}

func TestDeadLetterReachesLoggerOfRemoteStore(t *testing.T) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	s := connect(t, redistest.New(t, redistest.Options{}), remote.Options{Logger: logger})
	t.Run("worker", func(t *testing.T) { checkDeadLetter(t, s, s) })
	require.NoError(t, s.Close())
	require.Contains(t, log.String(), "queue=emails")
}

func TestPageScansServerOnlyDuringVisits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		for i := range 20_000 {
			require.NoError(t, types.NewString[int](fake.Store(), strconv.Itoa(i)).Set(t.Context(), i))
		}
		get := newPage(t, connect(t, fake, remote.Options{}), debug.Options{})
		time.Sleep(time.Hour + time.Second) // a visit during a background update would share that update
		require.Empty(t, fake.Commands())
		get("")
		scans := fake.Count("scan")
		require.Greater(t, scans, 10)
		for range 5 {
			time.Sleep(2 * time.Second)
			require.Contains(t, get("?page=queues"), "is not repeated for")
		}
		require.Equal(t, scans, fake.Count("scan"))
	})
}

func TestPageWithoutPermissionToScan(t *testing.T) {
	fake := redistest.New(t, redistest.Options{})
	fake.Fault(redistest.Fault{Command: "scan", Error: "NOPERM this user has no permissions to run the 'scan' command"})
	s := connect(t, fake, remote.Options{})
	_, err := queue.New[int](s, "emails", queue.Options{}).Add(t.Context(), 1)
	require.NoError(t, err)
	page := newPage(t, s, debug.Options{})("?page=queues")
	require.Contains(t, page, "emails")
	require.Contains(t, page, "ACL denies a command")
}

func TestOutageDoesNotBlockScrapeOrPage(t *testing.T) {
	for name, fault := range map[string]redistest.Fault{"silent": {Delay: time.Minute}, "refused": {Refuse: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fake := redistest.New(t, redistest.Options{})
				fake.Fault(fault)
				s := connect(t, fake, remote.Options{})
				var sources []metrics.Source
				for i := range 20 {
					q := queue.New[int](s, fmt.Sprint(i), queue.Options{})
					sources = append(sources, metrics.Queue(fmt.Sprint(i), q))
				}
				registry, reader := prometheus.NewRegistry(), sdkmetric.NewManualReader()
				registry.MustRegister(prommetrics.NewCollector(sources...))
				_, err := otelmetrics.Register(sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader)), sources...)
				require.NoError(t, err)

				deadline, cancel := context.WithTimeout(t.Context(), 9*time.Second)
				defer cancel()
				families, err := registry.Gather()
				require.NoError(t, err)
				up := families[len(families)-1]
				require.Equal(t, "reside_queue_up", up.GetName())
				require.Len(t, up.GetMetric(), 20)
				require.Zero(t, up.GetMetric()[0].GetGauge().GetValue())

				var data metricdata.ResourceMetrics
				require.NoError(t, reader.Collect(t.Context(), &data))
				require.Equal(t, 20, strings.Count(fmt.Sprintf("%v", data.ScopeMetrics[0].Metrics[0].Data), " 0 []}"))

				require.Contains(t, newPage(t, s, debug.Options{})("?page=queues"), "A queue cannot be read")
				require.NoError(t, deadline.Err())
			})
		})
	}
}
