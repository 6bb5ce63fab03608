//go:build linux

package kubernetes

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	writeInterval = 250 * time.Millisecond
	// routingDelay is how long a load balancer still sends requests to a pod that is terminating or no longer ready.
	routingDelay = time.Second
)

// A client writes through the ready pods in turn, and remembers which writes were acknowledged.
type client struct {
	t       *testing.T
	kubelet *kubelet

	mu           sync.Mutex
	acknowledged []string
	failures     []error
}

// startClient runs a client until the test ends.
func startClient(t *testing.T, k *kubelet) *client {
	c := &client{t: t, kubelet: k}
	var tasks sync.WaitGroup
	tasks.Go(func() {
		for n := 0; pause(t.Context(), writeInterval); n++ {
			tasks.Go(func() { c.record(n, c.write(t.Context(), n)) })
		}
	})
	t.Cleanup(tasks.Wait)
	return c
}

func (c *client) write(ctx context.Context, n int) error {
	ready := slices.DeleteFunc(c.kubelet.pods(), func(p pod) bool { return !p.ready() })
	if len(ready) == 0 {
		return errors.New("no pod is ready")
	}
	target := ready[n%len(ready)]
	pause(ctx, routingDelay)
	return podEndpoint(target.Status.PodIP, httpPort).send(ctx, http.MethodPut, "/orders/"+strconv.Itoa(n), nil)
}

func (c *client) record(n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.acknowledged = append(c.acknowledged, strconv.Itoa(n))
		return
	}
	repeated := len(c.failures) > 0 && c.failures[len(c.failures)-1].Error() == err.Error()
	if !repeated {
		c.kubelet.log.Printf("client: %v", err)
	}
	c.failures = append(c.failures, err)
}

func (c *client) results() (acknowledged []string, failures []error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.acknowledged), slices.Clone(c.failures)
}

// allowLoss forgets the writes that have been acknowledged so far.
func (c *client) allowLoss() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged = nil
}

// requireWrites checks that new writes succeed, and that each of the pods returns every acknowledged write.
func (c *client) requireWrites(pods []pod) {
	c.t.Helper()
	acknowledged, failures := c.results()
	goal := len(acknowledged) + 2*len(pods)
	await(c.t, "new writes", func(context.Context) error {
		acknowledged, failures = c.results()
		if len(acknowledged) < goal {
			return errors.New("too few were acknowledged")
		}
		return nil
	})

	for _, p := range pods {
		var stored []string
		require.NoError(c.t, podEndpoint(p.Status.PodIP, httpPort).get(c.t.Context(), "/orders", &stored))
		lost := map[string]bool{}
		for _, id := range acknowledged {
			lost[id] = true
		}
		for _, id := range stored {
			delete(lost, id)
		}
		require.Empty(c.t, slices.Sorted(maps.Keys(lost)), "expected every acknowledged write on %s", p.Metadata.Name)
	}
	c.t.Logf("%d acknowledged writes are stored, and %d writes have failed", len(acknowledged), len(failures))
}

// requireNoFailures checks that no write has failed.
func (c *client) requireNoFailures() {
	c.t.Helper()
	_, failures := c.results()
	require.NoError(c.t, errors.Join(failures...), "expected a planned change to fail no request")
}
