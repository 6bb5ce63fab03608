package main

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/types/limiter"
)

// hangGuard ends a test that would otherwise block forever.
const hangGuard = 2 * time.Minute

func TestDirectory(t *testing.T) { testRestart(t, t.TempDir()) }

func TestRedis(t *testing.T) { testRestart(t, "redis://"+oracle.StartRedis(t)) }

func TestAddressWithoutScheme(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := open(t.Context(), config{location: "localhost:6379"})
	require.ErrorContains(t, err, "redis://localhost:6379")
}

// testRestart checks that sessions, waiting jobs, scores and the rate limit survive restarts of the service.
func testRestart(t *testing.T, location string) {
	const burst = 12 // the number of requests below that are allowed
	scored := make(scoreLog, burst)
	c := config{
		location: location,
		limit:    limiter.Limit{Rate: 1, Per: 24 * time.Hour, Burst: burst}, // no token is refilled during the test
		log:      slog.New(slog.NewTextHandler(scored, nil)),
	}
	ada, bob := newClient(t), newClient(t)

	url, stop := start(t, c) // without workers, so that the jobs wait
	request(t, ada, "POST", url+"/words", "word=go", http.StatusUnauthorized)
	request(t, ada, "POST", url+"/login", "name=Ada!", http.StatusBadRequest)
	request(t, ada, "POST", url+"/login", "name=ada&padding="+strings.Repeat("x", 2000), http.StatusBadRequest)
	request(t, ada, "POST", url+"/login", "name=ada", http.StatusNoContent)
	request(t, bob, "POST", url+"/login", "name=bob", http.StatusNoContent)
	request(t, ada, "POST", url+"/words", "word=gopher", http.StatusAccepted)
	request(t, bob, "POST", url+"/words", "word=go", http.StatusAccepted)
	require.JSONEq(t, `[]`, request(t, ada, "GET", url+"/leaderboard", "", http.StatusOK))
	stop()

	c.workers = 1
	url, stop = start(t, c)
	scored.wait(t, 2)
	// Neither a repeated job nor a lower score changes the leaderboard.
	request(t, ada, "POST", url+"/words", "word=gopher", http.StatusAccepted)
	request(t, ada, "POST", url+"/words", "word=a", http.StatusAccepted)
	scored.wait(t, 2)
	const want = `[{"Member": "ada", "Score": 69}, {"Member": "bob", "Score": 22}]`
	require.JSONEq(t, want, request(t, ada, "GET", url+"/leaderboard", "", http.StatusOK))
	stop()

	url, stop = start(t, c)
	require.JSONEq(t, want, request(t, ada, "GET", url+"/leaderboard", "", http.StatusOK))
	request(t, ada, "GET", url+"/leaderboard", "", http.StatusTooManyRequests)
	stop()
}

// start runs the service on a free port. The function stop shuts it down and checks that it returned no error.
func start(t *testing.T, c config) (url string, stop func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var result error
	done := make(chan struct{})
	go func() {
		defer close(done)
		result = run(ctx, l, c)
	}()
	stop = func() {
		cancel()
		select {
		case <-done:
			require.NoError(t, result)
		case <-time.After(hangGuard):
			t.Fatal("the service did not stop")
		}
	}
	t.Cleanup(stop)
	return "http://" + l.Addr().String(), stop
}

// newClient returns a client that has its own cookies.
func newClient(t *testing.T) *http.Client {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	return &http.Client{Jar: jar, Timeout: hangGuard, Transport: &http.Transport{DisableKeepAlives: true}}
}

// request sends a form, checks the status of the response, and returns its body.
func request(t *testing.T, c *http.Client, method, url, form string, status int) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(form))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := c.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, status, resp.StatusCode, "%s", body)
	return string(body)
}

// A scoreLog receives the service's log records, and has one element for each job that has stored its score.
type scoreLog chan struct{}

func (l scoreLog) Write(record []byte) (int, error) {
	if strings.Contains(string(record), "msg=scored") {
		l <- struct{}{}
	}
	return len(record), nil
}

// wait waits until n more jobs have stored their scores.
func (l scoreLog) wait(t *testing.T, n int) {
	t.Helper()
	for range n {
		select {
		case <-l:
		case <-time.After(hangGuard):
			t.Fatal("a job did not run")
		}
	}
}
