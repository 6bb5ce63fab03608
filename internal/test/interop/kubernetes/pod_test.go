//go:build linux

package kubernetes

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// As in Kubernetes, the first restart is immediate, and the delay of later ones doubles between these bounds.
const (
	minBackOff = 10 * time.Second
	maxBackOff = 5 * time.Minute
)

// A podWorker runs the container of one pod as a process.
type podWorker struct {
	kubelet    *kubelet
	pod        pod
	wanted     context.Context // done once the pod is terminating
	startDelay time.Duration

	ip       string
	restarts int
}

func (w *podWorker) path() string { return w.kubelet.path + "/pods/" + w.pod.Metadata.Name }

func (w *podWorker) root() string { return filepath.Join(w.kubelet.dir, "pods", w.pod.Metadata.UID) }

func (w *podWorker) logf(format string, args ...any) {
	w.kubelet.log.Printf("%s %s: %s", w.pod.Metadata.Name, w.ip, fmt.Sprintf(format, args...))
}

// run restarts the container until the pod terminates, and then removes the pod.
func (w *podWorker) run(ctx context.Context) (err error) {
	if w.ip, err = w.kubelet.plane.newPodIP(); err != nil {
		return err
	}
	if err := w.mountVolumes(); err != nil {
		return err
	}
	env, err := w.environment(ctx)
	if err != nil {
		return err
	}

	pause(w.wanted, w.startDelay)
	var backOff time.Duration
	for w.wanted.Err() == nil {
		if err := w.runContainer(ctx, env); err != nil {
			return err
		}
		pause(w.wanted, backOff)
		backOff = min(max(2*backOff, minBackOff), maxBackOff)
		w.restarts++
	}
	return w.kubelet.plane.api.send(ctx, http.MethodDelete, w.path()+"?gracePeriodSeconds=0", nil)
}

// mountVolumes links the directory of each claim into the pod's root.
func (w *podWorker) mountVolumes() error {
	claims := map[string]string{}
	for _, volume := range w.pod.Spec.Volumes {
		claims[volume.Name] = volume.PersistentVolumeClaim.ClaimName
	}
	if err := os.MkdirAll(w.root(), 0o700); err != nil {
		return err
	}
	for _, mount := range w.pod.container().VolumeMounts {
		dir := filepath.Join(w.kubelet.dir, "claims", claims[mount.Name])
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		if err := os.Symlink(dir, filepath.Join(w.root(), mount.MountPath)); err != nil {
			return err
		}
	}
	return nil
}

func (w *podWorker) environment(ctx context.Context) ([]string, error) {
	env := []string{
		"GOMAXPROCS=1", // dozens of pods share the machine
		imageVariable + "=" + w.pod.container().Image,
		rootVariable + "=" + w.root(),
		sharedVariable + "=" + w.kubelet.dir,
	}
	for _, variable := range w.pod.container().Env {
		value := variable.Value
		if variable.ValueFrom.FieldRef.FieldPath == "status.podIP" {
			value = w.ip
		}
		if ref := variable.ValueFrom.SecretKeyRef; ref.Name != "" {
			var secret struct{ Data map[string][]byte }
			if err := w.kubelet.plane.api.get(ctx, w.kubelet.path+"/secrets/"+ref.Name, &secret); err != nil {
				return nil, err
			}
			value = string(secret.Data[ref.Key])
		}
		env = append(env, variable.Name+"="+value)
	}
	return env, nil
}

// runContainer runs the service until it exits.
func (w *podWorker) runContainer(ctx context.Context, env []string) error {
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = env
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	output, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	w.logf("started %s on %s", w.pod.container().Image, w.pod.Spec.NodeName)

	running, exited := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	tasks.Go(func() { w.followReadiness(ctx, running) })
	tasks.Go(func() { w.stopOnTermination(running, cmd.Process) })
	for lines := bufio.NewScanner(output); lines.Scan(); {
		w.logf("%s", lines.Text())
	}
	_ = cmd.Wait()
	w.logf("%v", cmd.ProcessState)
	exited()
	tasks.Wait()
	return nil
}

// stopOnTermination waits until the pod terminates, and then runs the preStop hook and signals the process.
func (w *podWorker) stopOnTermination(running context.Context, process *os.Process) {
	select {
	case <-running.Done():
		return
	case <-w.wanted.Done():
	}
	grace := seconds(w.pod.Spec.TerminationGracePeriodSeconds)
	preStop := seconds(w.pod.container().Lifecycle.PreStop.Sleep.Seconds)
	if pause(running, preStop) {
		w.logf("SIGTERM")
		_ = process.Signal(syscall.SIGTERM)
	}
	if pause(running, grace-preStop) {
		w.kubelet.check(fmt.Errorf("pod %s has not stopped within its grace period", w.pod.Metadata.Name))
		_ = process.Kill()
	}
}

// followReadiness reports the results of the readiness probe while the container is running.
func (w *podWorker) followReadiness(ctx, running context.Context) {
	w.report(ctx, false)
	defer w.report(ctx, false)

	probe := w.pod.container().ReadinessProbe
	target := podEndpoint(w.ip, strconv.Itoa(probe.HTTPGet.Port))
	ready := false
	failures := 0
	for pause(running, seconds(probe.PeriodSeconds)) {
		attempt, cancel := context.WithTimeout(running, seconds(probe.TimeoutSeconds))
		err := target.send(attempt, http.MethodGet, probe.HTTPGet.Path, nil)
		cancel()

		wasReady := ready
		if err == nil {
			failures = 0
			ready = true
		} else {
			failures++
			ready = ready && failures < probe.FailureThreshold
		}
		if ready != wasReady {
			w.logf("ready: %t", ready)
			w.report(ctx, ready)
		}
	}
}

// report writes the pod's status.
func (w *podWorker) report(ctx context.Context, ready bool) {
	readiness := object{"type": "Ready", "status": "False", "lastTransitionTime": time.Now()}
	if ready {
		readiness["status"] = "True"
	}
	status := object{
		"phase":             "Running",
		"podIP":             w.ip,
		"conditions":        []object{readiness},
		"containerStatuses": []object{{"name": w.pod.container().Name, "ready": ready, "restartCount": w.restarts}},
	}
	// The API server times out on a busy machine.
	w.kubelet.check(retry(ctx, func(ctx context.Context) error {
		return w.kubelet.plane.api.send(ctx, http.MethodPatch, w.path()+"/status", object{"status": status})
	}))
}
