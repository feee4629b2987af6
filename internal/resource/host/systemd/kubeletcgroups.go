package systemd

import (
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// KubeletCgroups restarts a kubelet that may still use the cgroup driver of an earlier container runtime. The kubelet
// asks the runtime for its driver only at startup. If the runtime then restarts with another one, no Pod can start.
type KubeletCgroups struct {
	// Runtime lists the units of the container runtime.
	Runtime []string `json:"runtime"`
}

// cgroupfsRoots lists where a kubelet with the driver cgroupfs creates the cgroup of all Pods, in cgroup v2 and v1.
// With the driver systemd, its name is kubepods.slice.
var cgroupfsRoots = []string{"/sys/fs/cgroup/kubepods", "/sys/fs/cgroup/memory/kubepods"}

// ID is the same on every host.
func (KubeletCgroups) ID() resource.ID {
	return resource.ID{Kind: "kubelet-cgroups", Name: KubeletUnit}
}

// Upstream implements resource.Downstream.
func (k KubeletCgroups) Upstream() (process resource.ID, sources []resource.ID) {
	for _, unit := range k.Runtime {
		sources = append(sources, Unit{Name: unit}.ID(), Inputs{Unit: unit}.ID())
	}
	return Unit{Name: KubeletUnit}.ID(), sources
}

// Observe returns Absent unless the kubelet is running, and has used the driver cgroupfs since the host booted. The
// value "restarted" names a unit of the runtime that is younger than the kubelet.
func (k KubeletCgroups) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	usedCgroupfs := slices.ContainsFunc(cgroupfsRoots, func(dir string) bool {
		_, err := env.Files.Stat(dir)
		return err == nil
	})
	if !usedCgroupfs {
		return resource.Observed{State: resource.Absent}, nil
	}

	kubelet, err := env.Systemd.Unit(ctx, KubeletUnit)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", KubeletUnit, err)
	}
	if kubelet.Active != "active" {
		return resource.Observed{State: resource.Absent}, nil
	}

	for _, name := range k.Runtime {
		runtime, err := env.Systemd.Unit(ctx, name)
		if err != nil {
			return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", name, err)
		}
		// A start in the future means that the clock was set back. No restart of the kubelet could be later than that.
		if runtime.Since.After(kubelet.Since) && !runtime.Since.After(env.Kernel.Now()) {
			return resource.Observed{State: resource.Present, Values: map[string]string{"restarted": name}}, nil
		}
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports the restart if the runtime is younger than the kubelet.
func (KubeletCgroups) Diff(o resource.Observed) []resource.Change {
	runtime := o.Value("restarted")
	return resource.ChangeIf(runtime != "", resource.Change{What: resource.WhatRestart, Disturbs: true,
		Why: "it may still use the cgroup driver cgroupfs, which it read before " + runtime + " restarted"})
}

// Apply restarts the kubelet.
func (KubeletCgroups) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Restart(ctx, KubeletUnit)
}
