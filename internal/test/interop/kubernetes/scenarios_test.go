//go:build linux

package kubernetes

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// concurrentScenarios suits two cores. Scenarios mostly wait, but all of them together would starve the API server.
const concurrentScenarios = 7

func TestManifests(t *testing.T) {
	plane := startControlPlane(t)
	both := []workload{durable, memory}
	all := []workload{durable, memory, cache}
	scenarios := []struct {
		name      string
		workloads []workload
		workers   layout
		run       func(*namespace)
	}{
		{"rollout", both, threeZones, rollOut},
		{"scale", both, oneZone, scale},
		{"drain", both, noZones, drain},
		{"shared-host", []workload{memory}, noZones, drainSharedHost},
		{"bad-release", all, oneZone, stopBadRelease},
		{"all-dead", all, noZones, rollBackDeadPods},
		{"all-flapping", all, noZones, rollBackFlappingPods},
		{"delete-pods", both, noZones, deleteAllPods},
	}

	// Unlike t.Parallel, this starts the scenarios in order. Those of the StatefulSet take longest, and come first.
	slots := make(chan struct{}, concurrentScenarios)
	var running sync.WaitGroup
	for _, w := range all {
		for _, s := range scenarios {
			if !slices.Contains(s.workloads, w) {
				continue
			}
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				t.Run(s.name+"/"+w.name, func(t *testing.T) {
					s.run(install(t, plane, s.name+"-"+w.name, w, s.workers))
				})
			})
		}
	}
	running.Wait()
}

func rollOut(n *namespace) {
	n.release(goodImage)
	n.settle()
	n.requireSpread(3)
	n.client.requireNoFailures()
}

// scale runs more pods than there are hosts, and then returns to three.
func scale(n *namespace) {
	for _, replicas := range []int{maxPods, 3} {
		n.kubectl("scale %s/shop --replicas=%d", n.workload.kind, replicas)
		n.settle()
	}
	n.client.requireNoFailures()
}

// drainSharedHost drains two hosts in turn without minDomains. The second has two voters, so only the
// PodDisruptionBudget protects the majority.
func drainSharedHost(n *namespace) {
	const patch = `[{"op":"remove","path":"/spec/template/spec/topologySpreadConstraints/0/minDomains"}]`
	n.kubectl("patch %s/shop --type=json --patch=%s", n.workload.kind, patch)
	n.settle()

	for range 2 {
		host := n.busiestHost()
		n.kubectl("drain %s", host)
		n.settle()
		n.requireSpread(2)
		n.kubectl("uncordon %s", host)
	}
	n.kubectl("rollout restart %s/shop", n.workload.kind)
	n.settle()
	n.requireSpread(3)
	n.client.requireNoFailures()
}

// drain drains one of three hosts. Its pod must wait for it instead of sharing a host with another voter.
func drain(n *namespace) {
	host := n.busiestHost()
	n.kubectl("drain %s", host)
	n.awaitPods("a pending pod", 1, func(p pod) bool {
		return slices.Contains(p.Status.Conditions, condition{"PodScheduled", "False"})
	})
	n.client.requireWrites(n.podsWhere(pod.ready))
	n.kubectl("uncordon %s", host)
	n.settle()
	n.requireSpread(3)
	n.client.requireNoFailures()
}

// stopBadRelease rolls out a release that becomes ready, but crashes within minReadySeconds.
func stopBadRelease(n *namespace) {
	n.touch(poisonFile)
	n.release(flappingImage)
	isBad := func(p pod) bool { return p.container().Image == flappingImage }
	n.awaitPods("a ready pod of the bad release", 1, func(p pod) bool { return isBad(p) && p.ready() })
	// By the third restart, more than minReadySeconds have passed since then.
	n.awaitPods("a crash loop", 1, func(p pod) bool { return p.restarts() >= 3 })

	old := n.podsWhere(func(p pod) bool { return !isBad(p) && p.ready() })
	if n.workload == durable {
		require.Equal(n.t, 2, len(old), "expected the release to replace only one pod")
	} else {
		require.Equal(n.t, 3, len(old), "expected the release to replace no pod")
	}
	n.client.requireWrites(old)

	n.kubectl("rollout undo %s/shop", n.workload.kind)
	n.settle()
}

// rollBackDeadPods rolls back a release whose pods never answer again.
func rollBackDeadPods(n *namespace) {
	crashEverywhere(n, deadImage)
	if n.workload != durable {
		n.client.allowLoss()
	}

	// The PodDisruptionBudget is exhausted, but must not protect a crashing pod.
	host := n.busiestHost()
	n.kubectl("drain %s", host)
	n.kubectl("uncordon %s", host)

	advice := map[workload]string{durable: "kubectl delete pods", memory: "kubectl scale"}
	rollBack(n, advice[n.workload])
	n.settle()
}

// rollBackFlappingPods rolls back a release whose pods run for a while after each restart, so that the new pods may
// join them.
func rollBackFlappingPods(n *namespace) {
	crashEverywhere(n, flappingImage)
	rollBack(n, "")
	if n.workload != durable {
		// For as long as bad pods exist, they may have the only copies of a write.
		await(n.t, "the rollback to finish", n.checkRollout)
		n.client.allowLoss()
	}
	n.settle()
}

// crashEverywhere rolls a release out completely, and then makes it crash.
func crashEverywhere(n *namespace, image string) {
	n.release(image)
	n.settle()
	n.client.requireNoFailures()
	n.touch(poisonFile)
	n.awaitPods("a crash loop on every pod", 3, func(p pod) bool { return p.restarts() >= 2 })
}

// rollBack runs the manual's commands. After the first, it waits until a node logs advice, which may be empty.
func rollBack(n *namespace, advice string) {
	offset := len(n.readLog())
	for i, command := range strings.Split(manualCommands(n.t, n.workload.rollback), "\n") {
		n.kubectl("%s", strings.TrimPrefix(command, "kubectl "))
		if i == 0 {
			n.awaitLog(offset, advice)
		}
	}
}

// deleteAllPods deletes all pods at once. A Deployment's new pods then start before, while or after the old ones close.
func deleteAllPods(n *namespace) {
	if n.workload == durable {
		n.kubectl("delete pods -l app=shop")
		n.settle()
		return
	}
	preStop := seconds(n.kubelet.pods()[0].container().Lifecycle.PreStop.Sleep.Seconds)
	for _, delay := range []time.Duration{0, preStop - 200*time.Millisecond, preStop, preStop + time.Second} {
		before := n.clusterID()
		n.kubelet.setStartDelay(delay)
		n.kubectl("delete pods -l app=shop")
		await(n.t, "new pods", n.checkRollout)
		if n.clusterID() != before { // the new pods came too late for a handover
			n.client.allowLoss()
		}
		n.settle()
	}
}
