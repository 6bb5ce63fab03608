//go:build linux

package kubernetes

import (
	"fmt"
	"net/http"

	"github.com/stretchr/testify/require"
)

// A layout lists the zone of each worker host. An empty zone means that the host has no zone label.
type layout []string

var (
	noZones = layout{"", "", ""}
	oneZone = layout{"a", "a", "a"}
	// Most hosts share a zone, so that spreading over hosts alone rarely reaches all zones.
	threeZones = layout{"a", "a", "a", "a", "a", "a", "b", "c"}
)

// maxPods is the largest number of replicas in any scenario.
const maxPods = 5

// provision creates the namespace, its workers and volumes, and a tainted control-plane host as kubeadm makes one.
func (n *namespace) provision(workers layout) {
	n.create("namespaces", object{"metadata": object{
		"name":        n.name,
		"annotations": object{"scheduler.alpha.kubernetes.io/node-selector": "scenario=" + n.name},
	}})
	n.create("namespaces/"+n.name+"/secrets", object{
		"metadata":   object{"name": "shop"},
		"stringData": object{"reside-secret": "the secret of " + n.name},
	})

	n.addHost("control", workers[0], object{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"})
	for i, zone := range workers {
		n.addHost(fmt.Sprint("worker", i), zone)
	}

	for i := range maxPods {
		n.create("persistentvolumes", object{
			"metadata": object{"name": fmt.Sprint(n.name, "-", i)},
			"spec": object{
				"capacity":    object{"storage": "10Gi"},
				"accessModes": []string{"ReadWriteOnce"},
				"hostPath":    object{"path": "/unused"},
			},
		})
	}
}

func (n *namespace) addHost(role, zone string, taints ...object) {
	name := n.name + "-" + role
	n.zones[name] = zone
	labels := object{"scenario": n.name, "kubernetes.io/hostname": name}
	if zone != "" {
		labels["topology.kubernetes.io/zone"] = zone
	}
	n.create("nodes", object{
		"metadata": object{"name": name, "labels": labels},
		"spec":     object{"taints": taints},
		"status": object{
			"allocatable": object{"pods": "100", "cpu": "8", "memory": "8Gi"},
			"conditions":  []object{{"type": "Ready", "status": "True"}},
		},
	})
}

func (n *namespace) create(collection string, body object) {
	require.NoError(n.t, n.plane.api.send(n.t.Context(), http.MethodPost, "/api/v1/"+collection, body))
}

// requireSpread checks that the pods run on the given number of hosts, and in every zone.
func (n *namespace) requireSpread(hosts int) {
	n.t.Helper()
	podsByHost := map[string]int{}
	podsByZone := map[string]int{}
	for _, p := range n.kubelet.pods() {
		podsByHost[p.Spec.NodeName]++
		podsByZone[n.zones[p.Spec.NodeName]]++
	}
	require.Len(n.t, podsByHost, hosts)
	for _, zone := range n.zones {
		require.Contains(n.t, podsByZone, zone, "expected a pod in every zone")
	}
}

// busiestHost returns a host with the most pods.
func (n *namespace) busiestHost() string {
	var busiest string
	podsByHost := map[string]int{}
	for _, p := range n.kubelet.pods() {
		host := p.Spec.NodeName
		podsByHost[host]++
		if podsByHost[host] > podsByHost[busiest] {
			busiest = host
		}
	}
	return busiest
}
