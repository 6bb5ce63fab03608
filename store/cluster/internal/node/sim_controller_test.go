package node

import (
	"slices"
	"time"
)

// A release is a version of the program in the pods.
type release struct {
	lifetime time.Duration // how long a process runs before it crashes, or 0 if it does not
}

// A strategy holds the settings of a Deployment or StatefulSet.
type strategy struct {
	surgePercent, unavailablePercent int // only for a Deployment
	minReady, probePeriod, preStop   time.Duration
}

var (
	defaultStrategy    = strategy{surgePercent: 25, unavailablePercent: 25, probePeriod: 10 * time.Second}
	documentedStrategy = strategy{
		surgePercent: 100, minReady: 30 * time.Second, probePeriod: 2 * time.Second, preStop: 5 * time.Second,
	}
)

// A controller is an orchestrator that follows the rules of Kubernetes, and spares no majority. It acts as a StatefulSet
// with parallel pods if the machines have directories, and otherwise as a Deployment.
type controller struct {
	*sim
	strategy
	replicas   int
	current    *release
	pods       []*pod // of a StatefulSet, by ordinal; of a Deployment, oldest first
	prepare    func(*machine)
	startDelay time.Duration // the least time between the creation of a pod and its start
}

type pod struct {
	*machine
	release             *release
	startAt, probeAt    time.Duration
	backoff             time.Duration
	readyAt             time.Duration // 0 while the pod is not ready
	failedProbes        int
	terminating, exited bool
}

// newController replaces the machines of s by pods of a good release. prepare, if not nil, adjusts each new machine.
func newController(s *sim, st strategy, prepare func(*machine)) *controller {
	s.machines = nil
	c := &controller{sim: s, strategy: st, replicas: s.nodes, current: new(release), prepare: prepare}
	c.reconcile()
	c.awaitRollout()
	return c
}

func (c *controller) reconcile() {
	for _, p := range c.pods {
		c.supervise(p)
	}
	if c.durable {
		c.reconcileStatefulSet()
	} else {
		c.reconcileDeployment()
	}
	c.after(simTick, c.reconcile)
}

func (c *controller) reconcileStatefulSet() {
	for len(c.pods) < c.replicas {
		c.pods = append(c.pods, c.newPod())
	}
	for i, p := range c.pods {
		if p.exited {
			c.pods[i] = c.newPod()
			c.pods[i].mem = p.mem
		}
	}
	for _, p := range slices.Backward(c.pods) {
		if !c.updated(p) {
			c.delete(p)
		}
		if !c.available(p) {
			return
		}
	}
}

func (c *controller) reconcileDeployment() {
	c.pods = slices.DeleteFunc(c.pods, func(p *pod) bool { return p.terminating })
	maxPods := c.replicas + (c.replicas*c.surgePercent+99)/100
	minAvailable := c.replicas - c.replicas*c.unavailablePercent/100
	for c.count(c.updated) < c.replicas && len(c.pods) < maxPods {
		c.pods = append(c.pods, c.newPod())
	}

	// Even old pods that are not available are deleted only as new ones become available.
	surplus := c.count(func(p *pod) bool { return !c.updated(p) || c.available(p) }) - minAvailable
	for _, p := range c.pods {
		scaledDown := c.updated(p) && c.count(c.updated) > c.replicas
		dispensable := !c.available(p) || c.count(c.available) > minAvailable
		if scaledDown || (!c.updated(p) && surplus > 0 && dispensable) {
			c.delete(p)
			surplus--
		}
	}
}

func (c *controller) newPod() *pod {
	p := &pod{machine: c.addMachine(), release: c.current, startAt: c.now + c.startDelay + c.upTo(2*time.Second)}
	if c.prepare != nil {
		c.prepare(p.machine)
	}
	return p
}

// supervise does the work of the kubelet, and crashes the process of a bad release.
func (c *controller) supervise(p *pod) {
	switch lifetime := p.release.lifetime; {
	case p.terminating || c.now < p.startAt:
	case p.Node == nil:
		p.start()
	case lifetime > 0 && c.now-p.startAt > lifetime:
		p.crash()
		p.readyAt = 0
		p.startAt = c.now + p.backoff + c.upTo(time.Second)
		p.backoff = min(max(2*p.backoff, 10*time.Second), 5*time.Minute)
	case c.now >= p.probeAt:
		p.probeAt = c.now + c.probePeriod
		p.probe()
	}
}

func (p *pod) probe() {
	const failureThreshold = 3
	if !p.Topology().Ready() {
		p.failedProbes++
		if p.failedProbes >= failureThreshold {
			p.readyAt = 0
		}
		return
	}
	p.failedProbes = 0
	if p.readyAt == 0 {
		p.readyAt = p.sim.now
	}
}

// delete stops pods gracefully, and kills them after the grace period.
func (c *controller) delete(pods ...*pod) {
	for _, p := range pods {
		if p.terminating {
			continue
		}
		p.terminating = true
		c.after(gracePeriod, p.crash)
		c.after(c.preStop+c.upTo(c.upTo(2*time.Second)+1), func() {
			p.beginClose(func(error) {
				p.exited = true
				c.remove(p.machine)
			})
		})
	}
}

// remove takes the addresses of stopped machines off the list of seeds.
func (s *sim) remove(machines ...*machine) {
	s.machines = slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return slices.Contains(machines, m) })
}

func (c *controller) updated(p *pod) bool { return p.release == c.current && !p.terminating }

func (c *controller) available(p *pod) bool {
	return !p.terminating && p.readyAt != 0 && c.now-p.readyAt >= c.minReady
}

func (c *controller) count(match func(*pod) bool) (count int) {
	for _, p := range c.pods {
		if match(p) {
			count++
		}
	}
	return count
}

func (c *controller) rolledOut() bool {
	done := c.count(func(p *pod) bool { return c.updated(p) && c.available(p) })
	return done == c.replicas && len(c.machines) == c.replicas
}

// awaitRollout waits until all pods have the current release, for up to the progress deadline of Kubernetes.
func (c *controller) awaitRollout() {
	c.t.Helper()
	for deadline := c.now + 10*time.Minute; !c.rolledOut(); c.run(simTick) {
		if c.now > deadline {
			c.t.Fatalf("the rollout has not finished:\n%s", c.sim)
		}
	}
}
