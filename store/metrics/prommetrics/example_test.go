package prommetrics_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/prommetrics"
	"github.com/residedb/reside/types"
)

func ExampleNewCollector() {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	registry := prometheus.NewRegistry()
	registry.MustRegister(prommetrics.NewCollector(metrics.Store("users", s)))
	handler := promhttp.HandlerFor(registry, promhttp.HandlerOpts{}) // a program would serve it at /metrics

	if err := types.NewString[string](s, "user:1").Set(context.Background(), "Ada"); err != nil {
		log.Panic(err)
	}

	scrape := httptest.NewRecorder()
	handler.ServeHTTP(scrape, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for line := range strings.Lines(scrape.Body.String()) {
		if strings.HasPrefix(line, "reside_keyspace_keys") {
			fmt.Print(line)
		}
	}
	// Output: reside_keyspace_keys{store="users"} 1
}
