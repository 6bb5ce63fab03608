// Command cache serves a slow data source over HTTP through a typed cache.
//
//	go run ./examples/cache
//
// Concurrent requests for a city share one load. A stale value is served while it is refreshed in the background.
// When the cache is full, it evicts the least used entries first.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"time"

	"github.com/residedb/reside/types/cache"
)

// Weather is the value that is cached for a city.
type Weather struct {
	City    string
	Celsius int
	At      time.Time
}

func main() {
	addr := flag.String("addr", "127.0.0.1:8080", "`host:port` to listen on")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, *addr, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cache:", err)
		os.Exit(1)
	}
}

// An entry is fresh for the first duration, and may then be served stale for the second.
const fresh, stale = 5 * time.Second, 30 * time.Second

// run serves HTTP on addr until ctx is done.
func run(ctx context.Context, addr string, out io.Writer) error {
	weather, err := cache.New(cache.Options[string, Weather]{
		MaxEntries: 100_000,
		TTL:        fresh,
		Stale:      stale,
		Load:       measure,
	})
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	server := http.Server{Handler: handler(weather), ReadHeaderTimeout: time.Minute}
	fmt.Fprintf(out, tryIt, l.Addr(), fresh, stale)
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	select {
	case err = <-served:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}

const tryIt = `Try, in another terminal:

  curl -i http://%s/weather/Paris

The first answer takes a second (X-Cache: miss). Those of the next %v come at once
(fresh), and for %v after that too (stale) while the weather is measured anew.
Ask from many terminals at once: it is measured once.
`

// measure simulates a slow data source. It takes one second to return the weather of city.
func measure(ctx context.Context, city string) (Weather, bool, error) {
	select {
	case <-time.After(time.Second):
		now := time.Now()
		return Weather{city, 10 + now.Second()%20, now}, true, nil
	case <-ctx.Done():
		return Weather{}, false, ctx.Err()
	}
}

// handler answers GET /weather/{city} from the cache.
func handler(c *cache.Cache[string, Weather]) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /weather/{city}", func(w http.ResponseWriter, r *http.Request) {
		found, err := c.Lookup(r.Context(), r.PathValue("city"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		w.Header().Set("X-Cache", origin(found))
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(found.V)
	})
	return mux
}

func origin(found cache.Cached[Weather]) string {
	switch {
	case found.Stale:
		return "stale"
	case found.Hit:
		return "fresh"
	}
	return "miss"
}
