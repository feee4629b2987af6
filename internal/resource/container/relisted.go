package container

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Relisted restarts a control plane node's components so that they relist the cluster state after etcd's revision went
// backwards. A watch that resumes at a revision that etcd has not reached yet misses all changes up to that revision,
// and only a restart ends the watch.
type Relisted struct {
	// Since identifies the event that set the revision back.
	Since string `json:"since"`
	// Pods lists the static Pods that watch the API. The kubelet, kube-proxy and the enforcer of
	// NetworkPolicies are restarted as well.
	Pods []string `json:"pods"`
}

func (r Relisted) marker() files.EventMarker { return files.EventMarker{Event: r.Since} }

// ID returns the same ID on every host.
func (r Relisted) ID() resource.ID { return resource.ID{Kind: "relisted", Name: "watches"} }

// Observe reads the last event that the host has handled.
func (r Relisted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return r.marker().Observe(ctx, env)
}

// Diff reports the restart if the host has not handled the event yet.
func (r Relisted) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(len(r.marker().Diff(o)) > 0,
		resource.Change{What: resource.WhatRestart, Why: r.Since, Disturbs: true})
}

// Apply stops the containers that watch the API, so that they restart with new watches, and records the event as
// handled. It restarts the kubelet last, which resets the back-off of containers that crashed while etcd was down.
func (r Relisted) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	for _, app := range []string{"kube-proxy", "kubewright-policy"} {
		watchers, err := env.CRI.Pods(ctx, map[string]string{"k8s-app": app})
		if err != nil {
			return fmt.Errorf("listing Pods: %w", err)
		}
		if err := resource.StopContainers(ctx, env, watchers, resource.StopTime); err != nil {
			return fmt.Errorf("stopping %s: %w", app, err)
		}
	}

	for _, name := range r.Pods {
		if err := resource.StopStaticPod(ctx, env, resource.StaticPod{Name: name}); err != nil {
			return err
		}
	}

	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return err
	}
	return r.marker().Apply(ctx, env, o)
}
