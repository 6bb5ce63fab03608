// Command cluster runs an HTTP service as three processes that share one keyspace, with no server besides them.
//
//	go run ./examples/cluster
//	curl -X POST localhost:8081/visits/home   # 1
//	curl -X POST localhost:8082/visits/home   # 2
//	curl localhost:8083/status
//	redis-cli -c -p 7381 GET visits:home
//
// Kill any one of the printed processes. The others continue, and the restarted process gets the data from them.
//
// instance.go is the service. This file stands in for a deployment system such as Kubernetes.
package main

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

var (
	httpAddrs = flag.String("http", "127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083", "the HTTP address of each instance")
	nodeAddrs = flag.String("nodes", "127.0.0.1:7381,127.0.0.1:7382,127.0.0.1:7383", "the cluster address of each instance")
	instance  = flag.Int("instance", -1, "run only the instance with this index, with the secret in $RESIDE_SECRET")
)

func main() {
	flag.Parse()
	if err := run(strings.Split(*httpAddrs, ","), strings.Split(*nodeAddrs, ",")); err != nil {
		log.Fatal(err)
	}
}

func run(web, nodes []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(web) != len(nodes) || *instance >= len(nodes) {
		return fmt.Errorf("-http and -nodes need one address for each instance, but have %d and %d", len(web), len(nodes))
	}
	if i := *instance; i >= 0 {
		return runInstance(ctx, web[i], nodes[i], nodes)
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	secret := rand.Text()
	var instances sync.WaitGroup
	for i := range nodes {
		instances.Go(func() { supervise(ctx, program, i, secret) })
	}
	instances.Wait()
	return nil
}

// supervise runs an instance in a process of its own, and restarts it until ctx is done.
func supervise(ctx context.Context, program string, i int, secret string) {
	for {
		cmd := exec.CommandContext(ctx, program, "-http", *httpAddrs, "-nodes", *nodeAddrs, "-instance", strconv.Itoa(i))
		cmd.Env = append(os.Environ(), "RESIDE_SECRET="+secret)
		cmd.Stdout = os.Stdout
		cmd.Stderr = os.Stderr
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		cmd.WaitDelay = gracePeriod
		err := cmd.Run()
		if ctx.Err() == nil {
			log.Printf("instance %d has ended (%v); restarting it", i, err)
		} else if state := cmd.ProcessState; state != nil && !state.Success() {
			log.Printf("instance %d did not stop cleanly: %v", i, state)
		}
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
			return
		}
	}
}
