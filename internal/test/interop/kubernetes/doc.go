// Package kubernetes tests the manifests in examples/cluster/kubernetes and the commands in store/cluster/OPERATIONS.md
// on a real Kubernetes control plane. It has only tests, which need Linux.
//
// They are skipped unless the flag -kubernetes names a directory with etcd, kube-apiserver, kube-controller-manager,
// kube-scheduler and kubectl. ".ci/run -full kubernetes" installs these programs and runs all scenarios. A pattern
// such as -run TestManifests/drain/durable selects one, and -logs names a directory in which to retain the logs.
//
// The control plane listens on loopback and has its own kubeconfig. Each scenario gets a namespace with its own hosts.
// There are no containers: a stand-in kubelet runs the test binary as each pod's service, on a loopback address of
// its own. A file takes the place of DNS, and volumes are directories that every host can mount.
package kubernetes
