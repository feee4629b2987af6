package staticpod

import (
	"context"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// RestartHung returns the escalation for a static Pod whose server does not respond. For url, see HungPodRestarted.
func RestartHung(name, url string) resource.Escalation {
	return resource.Escalation{Action: "restart " + name + " if its process hangs",
		Fix: HungPodRestarted{Name: name, URL: url}, After: timing.Patience,
		Restarts: manifestID(name)}
}

// manifestID returns the ID of a static Pod's manifest.
func manifestID(name string) resource.ID {
	return resource.ID{Kind: "file", Name: Dir + "/" + name + ".yaml"}
}

// HungPodRestarted kills the container of a static Pod whose process hangs, and the kubelet starts a new one. It is an
// escalation, and never one of a step's resources.
//
// A process hangs if it is suspended, or if it sends no HTTP response at all long after its start. An etcd member
// without a quorum and an API server without etcd still respond, so they are left alone.
type HungPodRestarted struct {
	// Name is the Pod's name without the node suffix: "etcd".
	Name string `json:"name"`
	// URL is a local endpoint that responds, with any status, without asking another server. If it is empty, only a
	// suspended process is restarted.
	URL string `json:"url,omitempty"`
}

const (
	// startupTime exceeds the four minutes that the startup probes of static Pods allow.
	startupTime = 5 * time.Minute
	// silentAttempts is the number of consecutive requests that must time out.
	silentAttempts = 3
	// hungStopTime is the grace period of a process that hangs.
	hungStopTime = 2 * time.Second
)

// ID identifies the resource by the Pod's name.
func (r HungPodRestarted) ID() resource.ID {
	return resource.ID{Kind: "hung-pod-restarted", Name: r.Name}
}

// Observe sets the value "container" to the ID of the container that hangs.
func (r HungPodRestarted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	c, _ := runningStaticPod(ctx, env, r.Name) // a runtime that does not respond is no evidence of a hang
	if c != nil && (suspended(env, c.ID) || (env.Kernel.Now().Sub(c.Created) > startupTime && r.silent(ctx, env))) {
		o.Values = map[string]string{"container": c.ID}
	}
	return o, nil
}

func (r HungPodRestarted) silent(ctx context.Context, env *resource.Env) bool {
	if r.URL == "" {
		return false
	}
	for range silentAttempts {
		why, _ := systemd.HTTPAnswers{Name: r.Name, URL: r.URL, SelfSigned: true}.Check(ctx, env)
		if why.Reason != condition.NoResponse {
			return false
		}
	}
	return true
}

// Diff reports the restart if the process hangs.
func (r HungPodRestarted) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("container") != "",
		resource.Change{What: resource.WhatRestart, Why: "its process hangs", Disturbs: true})
}

// Apply kills the container, and waits for its replacement so that hosts restart one after another. If none starts, the
// step's probes report why.
func (r HungPodRestarted) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	hung := before.Value("container")
	if err := env.CRI.StopContainer(ctx, hung, hungStopTime); err != nil {
		return resource.TransientError{Err: fmt.Errorf("stopping %s, which hangs: %w", r.Name, err)}
	}
	_, err := systemd.PollKubelet(ctx, env, pollInterval, startTimeout, func(ctx context.Context) (string, error) {
		if c, _ := runningStaticPod(ctx, env, r.Name); c != nil && c.ID != hung {
			return "", nil
		}
		return "waiting for the kubelet to start " + r.Name, nil
	})
	return err
}

// runningStaticPod returns the running container of a static Pod, or nil if there is none.
func runningStaticPod(ctx context.Context, env *resource.Env, name string) (*container.RunningContainer, error) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	pods, err := resource.StaticPods(ctx, env, name)
	if err != nil {
		return nil, err
	}
	return container.RunningIn(ctx, env, pods...)
}

// suspended reports whether a signal has stopped the process of a container.
func suspended(env *resource.Env, container string) bool {
	p, found := resource.ContainerProcess(env, container)
	return found && p.Suspended(env)
}
