//go:build linux

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster"
)

// A namespace is the installation on which one scenario runs.
type namespace struct {
	t        *testing.T
	plane    *controlPlane
	name     string
	workload workload
	zones    map[string]string // by host
	kubelet  *kubelet
	client   *client
	log      *log.Logger // interleaves the commands, the pods' output and the client's errors
}

// install applies the manual's manifests to a new namespace, and starts a client once the pods are available.
func install(t *testing.T, plane *controlPlane, name string, w workload, workers layout) *namespace {
	n := &namespace{t: t, plane: plane, name: name, workload: w, zones: map[string]string{}}
	n.openLog()
	n.provision(workers)
	n.apply(readManifest(t, "service"))
	n.kubelet = startKubelet(t, plane, name, n.log)
	if w == cache {
		n.touch(cacheFile)
	}
	n.apply(readManifest(t, w.kind))
	await(t, "the first install to finish", n.checkRollout)
	n.client = startClient(t, n.kubelet)
	n.settle()
	n.requireSpread(3)
	return n
}

func (n *namespace) logPath() string { return n.plane.logPath(n.name) }

func (n *namespace) openLog() {
	file, err := os.Create(n.logPath())
	require.NoError(n.t, err)
	n.log = log.New(file, "", log.Lmicroseconds)
	n.t.Cleanup(func() {
		_ = file.Close()
		if n.t.Failed() {
			n.t.Log("\n" + n.readLog())
		}
	})
}

func (n *namespace) readLog() string {
	text, err := os.ReadFile(n.logPath())
	require.NoError(n.t, err)
	return string(text)
}

// touch creates one of the files that the pods share.
func (n *namespace) touch(name string) {
	require.NoError(n.t, os.WriteFile(filepath.Join(n.kubelet.dir, name), nil, 0o600))
}

func (n *namespace) apply(manifest string) {
	file := n.name + ".yaml"
	require.NoError(n.t, os.WriteFile(filepath.Join(n.plane.dir, file), []byte(manifest), 0o600))
	n.kubectl("apply --validate=strict --warnings-as-errors -f %s", file)
}

// kubectl runs kubectl in the namespace, with the formatted arguments split at spaces.
func (n *namespace) kubectl(format string, values ...any) {
	n.t.Helper()
	line := fmt.Sprintf(format, values...)
	n.log.Printf("operator: %s", line)
	ctx, cancel := context.WithTimeout(n.t.Context(), hangTimeout)
	defer cancel()
	args := append([]string{"--kubeconfig=config", "--namespace=" + n.name}, strings.Fields(line)...)
	output, err := n.plane.command(ctx, "kubectl", args...).CombinedOutput()
	require.NoError(n.t, err, "kubectl %s\n%s", line, output)
}

func (n *namespace) release(image string) {
	n.kubectl("set image %s/shop shop=%s", n.workload.kind, image)
}

// settle waits until Kubernetes and the cluster have finished a change, and checks the client's writes.
func (n *namespace) settle() {
	n.t.Helper()
	await(n.t, "the rollout to finish", n.checkRollout)
	await(n.t, "a healthy cluster", n.checkCluster)
	n.client.requireWrites(n.kubelet.pods())
}

// checkRollout returns an error unless exactly the wanted pods exist, and are up to date and available.
func (n *namespace) checkRollout(ctx context.Context) error {
	var c controller
	path := fmt.Sprintf("/apis/apps/v1/namespaces/%s/%ss/shop", n.name, n.workload.kind)
	if err := n.plane.api.get(ctx, path, &c); err != nil {
		return err
	}
	pods := n.kubelet.pods()
	for _, p := range pods {
		if !p.ready() {
			return fmt.Errorf("pod %s is not ready: %+v", p.Metadata.Name, p.Status)
		}
	}
	want := c.Spec.Replicas
	updated := c.Status.ObservedGeneration == c.Metadata.Generation && c.Status.UpdatedReplicas == want
	if !updated || c.Status.AvailableReplicas != want || len(pods) != want {
		return fmt.Errorf("there are %d pods for %d replicas: %+v", len(pods), want, c.Status)
	}
	return nil
}

// checkCluster returns an error unless every pod reports three voters among the pods.
func (n *namespace) checkCluster(ctx context.Context) error {
	pods := n.kubelet.pods()
	var addrs []string
	for _, p := range pods {
		addrs = append(addrs, net.JoinHostPort(p.Status.PodIP, nodePort))
	}
	for _, p := range pods {
		var status cluster.Status
		if err := podEndpoint(p.Status.PodIP, httpPort).get(ctx, "/status", &status); err != nil {
			return err
		}
		present := map[string]bool{}
		for _, node := range status.Nodes {
			present[node.ID] = node.State == "up" && slices.Contains(addrs, node.Addr)
		}
		voters := 0
		for _, member := range status.Shards[0].Members {
			if member.Voter && present[member.Node] {
				voters++
			}
		}
		if voters != 3 {
			return fmt.Errorf("pod %s reports %+v", p.Metadata.Name, status)
		}
	}
	return nil
}

func (n *namespace) clusterID() string {
	var status cluster.Status
	ip := n.kubelet.pods()[0].Status.PodIP
	require.NoError(n.t, podEndpoint(ip, httpPort).get(n.t.Context(), "/status", &status))
	return status.Cluster
}

// awaitPods waits until at least count pods match.
func (n *namespace) awaitPods(goal string, count int, match func(pod) bool) {
	n.t.Helper()
	await(n.t, goal, func(context.Context) error {
		if found := len(n.podsWhere(match)); found < count {
			return fmt.Errorf("found %d of %d", found, count)
		}
		return nil
	})
}

func (n *namespace) podsWhere(match func(pod) bool) []pod {
	return slices.DeleteFunc(n.kubelet.pods(), func(p pod) bool { return !match(p) })
}

// awaitLog waits until the log contains text after the given offset.
func (n *namespace) awaitLog(offset int, text string) {
	n.t.Helper()
	await(n.t, "a node to log "+text, func(context.Context) error {
		if !strings.Contains(n.readLog()[offset:], text) {
			return errors.New("the log has no such line")
		}
		return nil
	})
}
