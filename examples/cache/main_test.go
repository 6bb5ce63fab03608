package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types/cache"
)

func TestHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		weather, err := cache.New(cache.Options[string, Weather]{TTL: fresh, Stale: stale, Load: measure})
		require.NoError(t, err)
		ask := func() *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			handler(weather).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/weather/Paris", nil))
			return w
		}
		for _, origin := range []string{"miss", "fresh", "stale", "fresh"} {
			w := ask()
			require.Equal(t, origin, w.Header().Get("X-Cache"))
			require.Contains(t, w.Body.String(), `"City":"Paris"`)
			time.Sleep(3 * time.Second)
		}
		require.NoError(t, weather.Close())
		require.Equal(t, http.StatusBadGateway, ask().Code)
	})
}

// TestProgram runs the program and requests the URL that it prints.
func TestProgram(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	out, in := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, "127.0.0.1:0", in) }()
	b := make([]byte, 1000)
	n, err := out.Read(b)
	require.NoError(t, err)
	url := regexp.MustCompile(`http://\S+`).FindString(string(b[:n]))
	for _, found := range []string{"miss", "fresh"} {
		r, err := http.Get(url)
		require.NoError(t, err)
		require.NoError(t, r.Body.Close())
		require.Equal(t, found, r.Header.Get("X-Cache"))
	}
	http.DefaultClient.CloseIdleConnections()
	cancel()
	require.NoError(t, <-ended)
}
