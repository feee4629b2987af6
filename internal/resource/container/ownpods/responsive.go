package ownpods

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	// stuckStopTime is the grace period of a container that does not work. A suspended process ignores SIGTERM.
	stuckStopTime = 2 * time.Second
	// restartTime limits the wait for the kubelet to start a stopped container again.
	restartTime = time.Minute
	pollEvery   = 500 * time.Millisecond
)

// Responsive restarts the containers of Pods that are suspended, or that have failed a test; see TestResult.
type Responsive struct {
	Workloads []Workload `json:"workloads"`
}

// ID is the same on every host.
func (Responsive) ID() resource.ID { return resource.ID{Kind: "responsive-pods", Name: "add-ons"} }

// stuck ignores errors, so that a broken runtime does not block its own repair.
func (r Responsive) stuck(ctx context.Context, env *resource.Env) (faults []faultyPod) {
	pods, _ := runningPods(ctx, env, r.Workloads)
	for _, p := range pods {
		if isSuspended(env, p) {
			faults = append(faults, suspended(p))
		} else if failure := failedTest(env, p); failure != "" {
			faults = append(faults, p.withFault(condition.NoResponse, "failed its test: "+failure))
		}
	}
	return faults
}

func isSuspended(env *resource.Env, p pod) bool {
	return slices.ContainsFunc(p.containers, func(container string) bool {
		process, found := resource.ContainerProcess(env, container)
		return found && (process.Suspended(env) || process.Frozen(env))
	})
}

func suspended(p pod) faultyPod {
	return p.withFault(condition.Suspended, "is suspended by SIGSTOP or a frozen cgroup")
}

// Observe lists the faults in the details.
func (r Responsive) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return observationOf(r.stuck(ctx, env)), nil
}

// Diff reports a restart for each Pod.
func (Responsive) Diff(o resource.Observed) []resource.Change { return changesFor(o) }

// Apply restarts the containers of the Pods.
func (r Responsive) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, f := range r.stuck(ctx, env) {
		if err := restart(ctx, env, f.pod); err != nil {
			return err
		}
		if err := env.Files.Remove(failedTestOf(f.workload).Path); err != nil {
			return err
		}
	}
	return nil
}

// restart stops the containers of a Pod, and waits for the new ones so that nodes take turns. If they do not start,
// the checks after the step report why.
func restart(ctx context.Context, env *resource.Env, p pod) error {
	for _, container := range p.containers {
		if err := env.CRI.StopContainer(ctx, container, stuckStopTime); err != nil {
			return resource.TransientError{Err: fmt.Errorf("stopping the containers of Pod %s: %w", p.GetName(), err)}
		}
	}

	isRestarted := func(current pod) bool {
		return current.GetUid() == p.GetUid() && len(current.containers) >= len(p.containers)
	}
	_, err := systemd.PollKubelet(ctx, env, pollEvery, restartTime, func(ctx context.Context) (string, error) {
		if pods, _ := runningPods(ctx, env, []Workload{p.workload}); slices.ContainsFunc(pods, isRestarted) {
			return "", nil
		}
		return "waiting for the kubelet to restart Pod " + p.GetName(), nil
	})
	return err
}
