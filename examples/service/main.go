// Command service is an HTTP service for a word game, with sessions, a rate limit, a leaderboard and background jobs.
//
//	go run ./examples/service -store game-data                # a directory, for one process
//	go run ./examples/service -store redis://localhost:6379   # Redis or any node of a cluster, for many processes
//
// Log in, play a word, and read the leaderboard:
//
//	curl -c cookies -d name=ada http://127.0.0.1:8080/login
//	curl -b cookies -d word=gopher http://127.0.0.1:8080/words
//	curl http://127.0.0.1:8080/leaderboard
//
// A background job scores each word, and the leaderboard has each player's best score. All state is in the store, so
// sessions, limits and waiting jobs survive a restart. On SIGINT or SIGTERM the service finishes its running requests
// and jobs before it exits.
//
// Anyone can log in under any name. A real service would check credentials, use TLS and mark the cookie as Secure.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/limiter"
)

const (
	requestTimeout  = 5 * time.Second  // for reading a request, and again for handling it
	shutdownTimeout = 15 * time.Second // for the requests that are running at shutdown
)

// config holds the settings of the service.
type config struct {
	location string        // a directory or a Redis URL
	workers  int           // the number of concurrent jobs; 0 leaves the jobs to other processes
	limit    limiter.Limit // the rate of requests per IP address
	log      *slog.Logger
}

func main() {
	c := config{limit: limiter.Limit{Rate: 5, Per: time.Second, Burst: 20}, log: slog.Default()}
	addr := flag.String("addr", "127.0.0.1:8080", "`host:port` to listen on")
	flag.StringVar(&c.location, "store", "", "`directory` or redis:// URL that holds the data (required)")
	flag.IntVar(&c.workers, "workers", 4, "`number` of concurrent jobs; 0 leaves the jobs to other processes")
	flag.Parse()
	if c.location == "" || c.workers < 0 || flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process immediately
	l, err := net.Listen("tcp", *addr)
	if err == nil {
		err = run(ctx, l, c)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "service:", err)
		os.Exit(1)
	}
}

// open opens the store at c.location. No other code depends on where the data is.
func open(ctx context.Context, c config) (*store.Store, error) {
	if strings.Contains(c.location, "://") {
		return remote.Open(ctx, remote.Options{Addresses: []string{c.location}, Logger: c.log})
	}
	if _, port, err := net.SplitHostPort(c.location); err == nil && strings.Trim(port, "0123456789") == "" {
		return nil, fmt.Errorf("-store: write redis://%s for a server", c.location)
	}
	return store.Open(c.location, store.Options{Logger: c.log})
}

// run serves HTTP on listener and runs jobs until ctx is done or either fails. It closes listener, and it closes the
// store after the requests and jobs have finished.
func run(ctx context.Context, listener net.Listener, c config) (err error) {
	defer func() { _ = listener.Close() }()
	s, err := open(ctx, c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	g := newGame(s, c.log)
	handler, err := g.handler(c.limit)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	worked := make(chan error, 1)
	if c.workers == 0 {
		worked <- nil
	} else {
		go func() {
			defer cancel()
			worked <- g.plays.Run(ctx, c.workers, g.score)
		}()
	}
	c.log.Info("listening", "addr", listener.Addr())
	err = serve(ctx, listener, handler)
	cancel()
	return errors.Join(err, <-worked)
}

// serve serves HTTP on l until ctx is done, and then waits for the running requests.
func serve(ctx context.Context, l net.Listener, h http.Handler) error {
	server := &http.Server{
		// TimeoutHandler sets a deadline on the request's context, which also limits the calls to the store.
		Handler:        http.MaxBytesHandler(http.TimeoutHandler(h, requestTimeout, "timeout\n"), 1<<10),
		MaxHeaderBytes: 8 << 10,
		ReadTimeout:    requestTimeout,
		WriteTimeout:   2 * requestTimeout,
		IdleTimeout:    time.Minute,
	}
	defer func() { _ = server.Close() }()
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	return server.Shutdown(ctx)
}
