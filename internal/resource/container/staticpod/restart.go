package staticpod

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// Restart restarts a static Pod's containers after a change to a file that they read only at startup and that the
// manifest does not track, such as a renewed certificate. It is ordered before the manifest: a Pod that does not exist
// yet needs no restart, and the kubelet restarts a Pod whose manifest changes.
type Restart struct {
	// Name is the Pod's name without the node suffix: "kube-scheduler".
	Name string `json:"name"`
	// Manifest is the path of the Pod's manifest.
	Manifest string `json:"manifest"`
	// RestartOn lists the resources in the same step whose changes trigger the restart.
	RestartOn []resource.ID `json:"restartOn"`
}

// ID identifies the resource by the Pod's name.
func (p Restart) ID() resource.ID { return resource.ID{Kind: "pod-restart", Name: p.Name} }

// Observe reports whether the manifest exists. It cannot tell which certificate the Pod started with; instead, the host
// records which resources have changed since.
func (p Restart) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	_, err := env.Files.Stat(p.Manifest)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return resource.Observed{State: resource.Absent}, nil
	case err != nil:
		return resource.Observed{}, fmt.Errorf("looking for %s: %w", p.Manifest, err)
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports no changes, because the restart happens only when it is triggered.
func (p Restart) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (p Restart) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// TriggeredBy returns the resources that the containers read at startup.
func (p Restart) TriggeredBy() []resource.ID { return p.RestartOn }

// Trigger returns the restart, or no change if the Pod does not exist.
func (p Restart) Trigger(o resource.Observed, by []resource.ID) resource.Change {
	if o.State == resource.Absent {
		return resource.Change{}
	}
	names := lists.Map(by, func(id resource.ID) string { return id.Name })
	return resource.Change{What: resource.WhatRestart,
		Why:      "it reads " + strings.Join(names, ", ") + " only at startup",
		Disturbs: true}
}

// Fire stops the running containers, and the kubelet restarts them immediately with the current files. A running
// container never sees the replacement of a file that is mounted individually.
func (p Restart) Fire(ctx context.Context, env *resource.Env, _ []resource.ID) error {
	if o, err := p.Observe(ctx, env); err != nil || o.State == resource.Absent {
		return err
	}
	return resource.StopStaticPod(ctx, env, resource.StaticPod{Name: p.Name})
}

// Ran returns false: the Pod is not restarted when the files that it reads are removed.
func (p Restart) Ran(resource.Observed) bool { return false }

// Refire does nothing.
func (p Restart) Refire(context.Context, *resource.Env) error { return nil }
