//go:build linux

package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A kubelet runs the pods of one namespace on all of its hosts, and publishes their addresses.
type kubelet struct {
	t       *testing.T
	plane   *controlPlane
	path    string // the namespace's path in the API
	dir     string // holds the shared files, the volumes and the pods' roots
	log     *log.Logger
	service service
	tasks   sync.WaitGroup

	terminate map[string]context.CancelFunc // by the UID of each started pod; used only by watch

	mu         sync.Mutex
	known      map[string]pod // by name
	startDelay time.Duration
}

// startKubelet runs a kubelet until the test ends. The namespace's Service must exist.
func startKubelet(t *testing.T, plane *controlPlane, namespace string, logger *log.Logger) *kubelet {
	k := &kubelet{
		t:         t,
		plane:     plane,
		path:      "/api/v1/namespaces/" + namespace,
		dir:       t.TempDir(),
		log:       logger,
		terminate: map[string]context.CancelFunc{},
		known:     map[string]pod{},
	}
	require.NoError(t, plane.api.get(t.Context(), k.path+"/services/"+peersFile, &k.service))
	k.tasks.Go(func() { k.check(k.watch(t.Context())) })
	t.Cleanup(k.tasks.Wait)
	return k
}

// check fails the test for an error that was not caused by the test's end.
func (k *kubelet) check(err error) {
	if err != nil && k.t.Context().Err() == nil {
		k.t.Errorf("kubelet: %v", err)
	}
}

// watch follows the changes of pods until ctx is done.
func (k *kubelet) watch(ctx context.Context) error {
	version := "0"
	for { // the API server may end a watch at any time
		stream, err := k.plane.api.open(ctx, http.MethodGet, k.path+"/pods?watch=true&resourceVersion="+version, nil)
		if err != nil {
			return err
		}
		for decoder := json.NewDecoder(stream); decoder.More(); {
			var event struct {
				Type   string
				Object pod
			}
			if err := decoder.Decode(&event); err != nil {
				_ = stream.Close()
				return fmt.Errorf("cannot decode an event of type %q: %w", event.Type, err)
			}
			version = event.Object.Metadata.ResourceVersion
			k.update(ctx, event.Object, event.Type == "DELETED")
			k.check(k.publish())
		}
		_ = stream.Close()
	}
}

// update records the state of a pod, and starts or terminates it.
func (k *kubelet) update(ctx context.Context, p pod, deleted bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if deleted {
		delete(k.known, p.Metadata.Name)
		return
	}
	k.known[p.Metadata.Name] = p
	if p.Spec.NodeName == "" {
		return
	}

	uid := p.Metadata.UID
	if k.terminate[uid] == nil {
		wanted, terminate := context.WithCancel(ctx)
		k.terminate[uid] = terminate
		w := &podWorker{kubelet: k, pod: p, wanted: wanted, startDelay: k.startDelay}
		k.tasks.Go(func() { k.check(w.run(ctx)) })
	}
	if p.terminating() {
		k.terminate[uid]()
	}
}

// publish replaces the file that stands in for DNS. EndpointSlices cannot be used: they reject loopback addresses.
func (k *kubelet) publish() error {
	var ips []string
	for _, p := range k.pods() {
		if k.service.publishes(p) {
			ips = append(ips, p.Status.PodIP)
		}
	}
	path := filepath.Join(k.dir, peersFile)
	if err := os.WriteFile(path+".new", []byte(strings.Join(ips, "\n")), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// pods returns all pods, sorted by name.
func (k *kubelet) pods() []pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	byName := func(a, b pod) int { return strings.Compare(a.Metadata.Name, b.Metadata.Name) }
	return slices.SortedFunc(maps.Values(k.known), byName)
}

// setStartDelay sets the time that new pods take to start their container, as for pulling an image.
func (k *kubelet) setStartDelay(d time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.startDelay = d
}
