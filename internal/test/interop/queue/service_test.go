package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types/queue"
)

// This file is the service that TestDeployment deploys.

// serviceEnv holds a serviceConfig in JSON, and makes the test binary run as an instance of the service.
const serviceEnv = "RESIDE_QUEUE_SERVICE"

type serviceConfig struct {
	Version int
	HTTP    string   // the address of the instance's HTTP server
	Addr    string   // the address of the store's server, or of the instance's cluster node
	Dir     string   // if set, the instance serves this directory at Addr
	Peers   []string // if set, the instance is a cluster node
}

// A mail is a job. Version 1 has numbers for users. Version 2 adds jobs with names, and can decode both.
type mail[U any] struct {
	N     int
	User  U
	Fault string // empty, "hang", "crash" or "fail"
}

// faultOf returns the fault of job n of all. The faulty jobs are spread over the deployment.
func faultOf(n, all int) string {
	if step := all / 10; n > 0 && n%step == 0 {
		return []string{"fail", "hang", "crash"}[n/step%3]
	}
	return ""
}

// A serviceStatus is the reply to GET /status.
type serviceStatus struct {
	Stats queue.Stats
	Dead  map[string]int // the numbers of the dead letters, by ID
	Keys  int64
}

// runService runs an instance until its standard input is closed. It prints the number of each job that succeeds,
// and its heap size as a negative number of MiB.
func runService(c serviceConfig) error {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
		time.Sleep(hangTimeout)
		os.Exit(1)
	}()
	go func() {
		for range time.Tick(200 * time.Millisecond) {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			fmt.Println(-1 - int(m.HeapAlloc>>20))
		}
	}()
	s, closeStore, err := c.open(ctx)
	if err != nil {
		return err
	}
	if c.Version == 1 {
		err = serveQueue(ctx, c, s, 7)
	} else {
		err = serveQueue[any](ctx, c, s, "ada")
	}
	if errors.Is(err, queue.ErrShutdownTimeout) {
		err = nil
	}
	return errors.Join(err, closeStore())
}

func (c serviceConfig) open(ctx context.Context) (s *store.Store, closeStore func() error, err error) {
	logger := slog.New(slog.NewTextHandler(os.Stderr, nil))
	switch {
	case c.Peers != nil:
		node, err := cluster.Open(ctx, cluster.Options{
			Addr: c.Addr, Peers: cluster.List(c.Peers...), Secret: "for this test only", Dir: c.Dir, Logger: logger,
		})
		if err != nil {
			return nil, nil, err
		}
		return node.Store(), node.Close, nil
	case c.Dir != "":
		if s, err = store.Open(c.Dir, store.Options{Logger: logger}); err != nil {
			return nil, nil, err
		}
		go func() { log.Print(resp.NewServer(s, resp.Options{}).ListenAndServe(c.Addr)) }()
	default:
		s = remote.New(remote.Options{Addresses: []string{c.Addr}, Logger: logger})
	}
	return s, s.Close, nil
}

// serveQueue runs the workers and the HTTP server. The jobs that it adds are for the given user.
func serveQueue[U any](ctx context.Context, c serviceConfig, s *store.Store, user U) error {
	q := queue.New[mail[U]](s, "mail", queue.Options{
		MaxAttempts: 5, Timeout: time.Second, Lease: 2 * time.Second, ShutdownTimeout: time.Second, MaxDead: 1000,
	})
	page := debug.NewHandler(s, debug.Options{ShowKeys: true, ShowValues: true})
	defer func() { _ = page.Close() }()
	http.Handle("/debug/", page)
	http.HandleFunc("/add", func(w http.ResponseWriter, r *http.Request) {
		n, _ := strconv.Atoi(r.FormValue("n"))
		if _, err := q.Add(r.Context(), mail[U]{n, user, r.FormValue("fault")}); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/status", func(w http.ResponseWriter, r *http.Request) {
		stats, err1 := q.Stats(r.Context())
		keys, err2 := s.Len(r.Context())
		status, errs := serviceStatus{stats, map[string]int{}, keys}, []error{err1, err2}
		for d, err := range q.Dead(r.Context()) {
			status.Dead[d.ID], errs = d.Value.N, append(errs, err)
		}
		if err := errors.Join(errs...); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(status)
	})
	go func() { log.Fatal(http.ListenAndServe(c.HTTP, nil)) }()
	return q.Run(ctx, 16, func(_ context.Context, job queue.Job[mail[U]]) error {
		switch job.Value.Fault {
		case "hang":
			select {}
		case "crash":
			os.Exit(crashStatus)
		case "fail":
			return errors.New("the mail server refused the login")
		}
		_, err := fmt.Println(job.Value.N)
		return err
	})
}

const crashStatus = 137
