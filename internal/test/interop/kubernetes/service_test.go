//go:build linux

package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/types"
)

// The kubelet sets these variables in addition to those of the pod.
const (
	imageVariable  = "SHOP_IMAGE"  // makes the test binary run as the service
	rootVariable   = "SHOP_ROOT"   // the directory under which the pod's volumes are mounted
	sharedVariable = "SHOP_SHARED" // the directory of the files below
)

// All pods of a namespace share these files.
const (
	peersFile  = "shop-peers" // the IP addresses of the Service with that name
	cacheFile  = "cache"      // if it exists, nodes have AutoRecover
	poisonFile = "poison"     // if it exists, bad releases crash
)

// These are the releases besides the manifests' own.
const (
	goodImage     = "example.com/shop:good"
	deadImage     = "example.com/shop:dead"     // when poisoned, it crashes at once
	flappingImage = "example.com/shop:flapping" // when poisoned, it crashes once it has run for flappingUptime
)

const (
	flappingUptime = 12 * time.Second
	httpPort       = "8080"
	nodePort       = "7379"
)

func TestMain(m *testing.M) {
	log.SetFlags(0) // the kubelet adds the time
	switch os.Getenv(imageVariable) {
	case "":
		os.Exit(m.Run())
	case deadImage:
		crashIfPoisoned()
		go watchPoison()
	case flappingImage:
		time.AfterFunc(flappingUptime, watchPoison)
	}
	if err := serve(); err != nil {
		log.Fatal(err)
	}
}

func watchPoison() {
	for range time.Tick(100 * time.Millisecond) {
		crashIfPoisoned()
	}
}

func crashIfPoisoned() {
	if exists(sharedPath(poisonFile)) {
		log.Fatal("the release crashes")
	}
}

func sharedPath(name string) string { return filepath.Join(os.Getenv(sharedVariable), name) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// serve runs a service that follows the manual, with default options, until SIGTERM.
func serve() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	ip := os.Getenv("POD_IP")
	options := cluster.Options{
		Addr:        net.JoinHostPort(ip, nodePort),
		Peers:       lookUpPeers,
		Secret:      os.Getenv("RESIDE_SECRET"),
		AutoRecover: exists(sharedPath(cacheFile)),
		Logger:      slog.Default(),
	}
	if dir := filepath.Join(os.Getenv(rootVariable), "data"); exists(dir) {
		options.Dir = dir
	}
	node, err := cluster.Open(ctx, options)
	if err != nil {
		return err
	}

	server := &http.Server{Addr: net.JoinHostPort(ip, httpPort), Handler: routes(node)}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case <-ctx.Done():
	case <-node.Done():
		err = node.Err()
	case err = <-failed:
	}
	grace, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(err, server.Shutdown(grace), node.Close())
}

func lookUpPeers(context.Context) ([]string, error) {
	ips, err := os.ReadFile(sharedPath(peersFile))
	var addrs []string
	for ip := range strings.FieldsSeq(string(ips)) {
		addrs = append(addrs, net.JoinHostPort(ip, nodePort))
	}
	return addrs, err
}

func routes(node *cluster.Node) http.Handler {
	orders := types.NewSet[string](node.Store(), "orders")
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		added, err := orders.Add(r.Context(), r.PathValue("id"))
		respond(w, added, err)
	})
	mux.HandleFunc("GET /orders", func(w http.ResponseWriter, r *http.Request) {
		ids, err := orders.Members(r.Context())
		respond(w, ids, err)
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, node.Status(), nil)
	})
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if !node.Ready() {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
		}
	})
	return mux
}

func respond(w http.ResponseWriter, result any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_ = json.NewEncoder(w).Encode(result)
}
