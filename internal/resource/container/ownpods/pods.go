// Package ownpods finds the Pods of Kubewright's workloads that run on a node but do not work, and repairs them.
// Kubernetes does not notice them, because they stay ready. The package never deletes a Pod, since an admission webhook
// or a missing image could prevent its replacement.
package ownpods

import (
	"context"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Workload identifies a DaemonSet or a Deployment.
type Workload struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// owns reports whether a Pod has the name and the labels that the workload's controller gives it.
func (w Workload) owns(pod *cri.PodSandbox) bool {
	const randomSuffix = 5 // characters

	prefix := w.Name + "-"
	labels := pod.GetLabels()
	if hash := labels[appsv1.DefaultDeploymentUniqueLabelKey]; hash != "" {
		prefix += hash + "-"
	} else if labels[appsv1.DefaultDaemonSetUniqueLabelKey] == "" {
		return false
	}
	suffix, found := strings.CutPrefix(pod.GetMetadata().GetName(), prefix)
	return found && len(suffix) == randomSuffix && pod.GetMetadata().GetNamespace() == w.Namespace
}

// pod is a Pod of a workload, with its running containers.
type pod struct {
	*cri.PodSandboxMetadata
	workload   Workload
	containers []string
}

// withFault returns the Pod with a fault. The text completes a sentence that starts with the Pod's name.
func (p pod) withFault(reason condition.Reason, text string) faultyPod {
	name := p.GetNamespace() + "/" + p.GetName()
	return faultyPod{pod: p, fault: condition.New(reason, name, "Pod "+name+" "+text)}
}

// runningPods returns the Pods of the workloads that have a running container.
func runningPods(ctx context.Context, env *resource.Env, workloads []Workload) (pods []pod, err error) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	sandboxes, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return nil, err
	}

	for _, sandbox := range sandboxes {
		w, owned := lists.Find(workloads, func(w Workload) bool { return w.owns(sandbox) })
		if !owned {
			continue
		}
		containers, err := env.CRI.Containers(ctx, sandbox.GetId())
		if err != nil {
			return nil, err
		}

		running := lists.Filter(containers,
			func(c *cri.Container) bool { return c.GetState() == cri.ContainerState_CONTAINER_RUNNING })
		if len(running) > 0 {
			pods = append(pods, pod{PodSandboxMetadata: sandbox.GetMetadata(), workload: w,
				containers: lists.Map(running, (*cri.Container).GetId)})
		}
	}
	return pods, nil
}

// changesFor returns a restart for each fault in an observation.
func changesFor(o resource.Observed) []resource.Change {
	return lists.Map(resource.DetailsOf[[]string](o), func(why string) resource.Change {
		return resource.Change{What: resource.WhatRestart, Why: why, Disturbs: true}
	})
}

// observationOf returns the observation from which changesFor derives the restarts.
func observationOf(faults []faultyPod) resource.Observed {
	o := resource.Observed{State: resource.Present}
	if len(faults) == 0 {
		return o
	}
	return o.WithDetails(lists.Map(faults, func(f faultyPod) string { return f.fault.Message }))
}

type faultyPod struct {
	pod
	fault condition.Condition
}
