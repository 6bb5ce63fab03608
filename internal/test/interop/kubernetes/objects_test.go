//go:build linux

package kubernetes

import (
	"slices"
	"time"
)

// This file declares the fields of Kubernetes's objects that the tests read. The API server fills in the defaults.

type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int
	Labels                     map[string]string
	DeletionTimestamp          time.Time
}

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName                      string
		TerminationGracePeriodSeconds int
		Containers                    []container
		Volumes                       []struct {
			Name                  string
			PersistentVolumeClaim struct{ ClaimName string }
		}
	}
	Status struct {
		PodIP             string
		Conditions        []condition
		ContainerStatuses []struct{ RestartCount int }
	}
}

type condition struct{ Type, Status string }

func (p pod) container() container { return p.Spec.Containers[0] }

func (p pod) terminating() bool { return !p.Metadata.DeletionTimestamp.IsZero() }

// ready reports whether a Service sends requests to the pod.
func (p pod) ready() bool {
	return !p.terminating() && slices.Contains(p.Status.Conditions, condition{"Ready", "True"})
}

func (p pod) restarts() int {
	if len(p.Status.ContainerStatuses) == 0 {
		return 0
	}
	return p.Status.ContainerStatuses[0].RestartCount
}

type container struct {
	Name, Image string
	Env         []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     struct{ FieldPath string }
			SecretKeyRef struct{ Name, Key string }
		}
	}
	VolumeMounts   []struct{ Name, MountPath string }
	ReadinessProbe struct {
		HTTPGet struct {
			Path string
			Port int
		}
		PeriodSeconds, TimeoutSeconds, FailureThreshold int
	}
	Lifecycle struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
}

type service struct {
	Spec struct {
		ClusterIP                string
		Selector                 map[string]string
		PublishNotReadyAddresses bool
	}
}

// publishes reports whether the name of the Service resolves to the address of p.
func (s service) publishes(p pod) bool {
	if s.Spec.ClusterIP != "None" || p.Status.PodIP == "" {
		return false
	}
	for label, value := range s.Spec.Selector {
		if p.Metadata.Labels[label] != value {
			return false
		}
	}
	return s.Spec.PublishNotReadyAddresses || p.ready()
}

// A controller is a StatefulSet or a Deployment.
type controller struct {
	Metadata metadata
	Spec     struct{ Replicas int }
	Status   struct{ ObservedGeneration, UpdatedReplicas, AvailableReplicas int }
}
