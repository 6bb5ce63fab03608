package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/types"
)

// The deployment system kills an instance that has not stopped within gracePeriod. Requests get httpGrace to finish,
// and the node's handover gets most of the rest. More data needs a longer period.
const (
	gracePeriod   = time.Minute
	httpGrace     = 5 * time.Second
	handoverGrace = gracePeriod - httpGrace - 5*time.Second
)

// runInstance runs one instance of the service until ctx is done.
func runInstance(ctx context.Context, httpAddr, nodeAddr string, peers []string) (err error) {
	listener, err := net.Listen("tcp", httpAddr)
	if err != nil {
		return err
	}
	node, err := cluster.Open(ctx, cluster.Options{
		Addr: nodeAddr, Peers: cluster.List(peers...), Secret: os.Getenv("RESIDE_SECRET"),
		Logger: slog.With("instance", nodeAddr),
	})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	defer func() { err = errors.Join(err, stopNode(node)) }() // after the HTTP server, whose requests need the node

	server := &http.Server{Handler: routes(node), ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	fmt.Printf("process %d serves http://%s\n", os.Getpid(), listener.Addr())
	select {
	case <-ctx.Done():
	case <-node.Done():
		err = node.Err()
	case err = <-failed:
	}
	grace, cancel := context.WithTimeout(context.Background(), httpGrace)
	defer cancel()
	return errors.Join(err, server.Shutdown(grace))
}

// stopNode hands the node's data over to the other instances. Close would wait for as long as that makes progress, so
// the process could be killed without reporting that the handover has failed.
func stopNode(node *cluster.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), handoverGrace)
	defer cancel()
	return node.Shutdown(ctx)
}

func routes(node *cluster.Node) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /visits/{page}", func(w http.ResponseWriter, r *http.Request) {
		n, err := types.NewCounter(node.Store(), "visits:"+r.PathValue("page")).Incr(r.Context())
		respond(w, n, err)
	})
	mux.HandleFunc("GET /visits/{page}", func(w http.ResponseWriter, r *http.Request) {
		// A slightly stale count is good enough here, so this read needs no round trip.
		n, _, err := types.NewCounter(node.Local(), "visits:"+r.PathValue("page")).Get(r.Context())
		respond(w, n, err)
	})
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if !node.Ready() {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(node.Status())
	})
	return mux
}

func respond(w http.ResponseWriter, n int64, err error) {
	switch {
	case errors.Is(err, cluster.ErrUnknown):
		http.Error(w, "the visit may or may not have been counted", http.StatusInternalServerError)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, n)
	}
}
