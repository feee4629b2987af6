// Package container provides resources, checks and reports for the Pods and containers on a machine. It works with any
// container runtime and never calls the Kubernetes API.
package container

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Pods represents all containers that the kubelet runs. There is nothing to apply, because the kubelet starts them. The
// resource exists so that they are stopped before the files and services they depend on are removed. A machine has one
// such resource.
type Pods struct {
	// Kubelet is the kubelet's unit, which would restart the Pods.
	Kubelet string `json:"kubelet"` // "kubelet.service"
	// Runtime is the container runtime's unit, which must be running to stop the Pods.
	Runtime string `json:"runtime"` // "containerd.service"
	// Remove is the command that makes the runtime stop and remove all Pods.
	Remove []string `json:"remove"`
	// Tasks is the directory that has an entry for each running container.
	Tasks string `json:"tasks"`
	// Mounts lists the directories below which containers and volumes are mounted. The kubelet's default root directory
	// also stands for the one that it uses.
	Mounts []string `json:"mounts"`
	// Namespaces is the path prefix of the Pods' network namespace mounts: "/run/netns/cni-".
	Namespaces string `json:"namespaces"`
	// Slice is the systemd slice that contains the Pods' cgroups.
	Slice string `json:"slice"` // "kubepods.slice"
}

// ID returns the same ID on every host.
func (Pods) ID() resource.ID { return resource.ID{Kind: "pods", Name: "kubelet"} }

// Observe returns Present if any container is running, and a value for each of the Pods' mount points. The host records
// its first observation, which predates Kubewright, so that Empty can spare the containers and mounts of other
// software.
func (p Pods) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	tasks, err := p.tasks(env)
	if err != nil {
		return resource.Observed{}, err
	}
	mounts, err := p.mounted(env)
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	if len(tasks) > 0 {
		o.State = resource.Present
	}
	for _, m := range mounts {
		o.Values[m] = "mounted"
	}
	return o, nil
}

// mounted returns the Pods' mount points in mount order.
func (p Pods) mounted(env *resource.Env) ([]string, error) {
	dirs := p.Mounts
	// The kubelet may use another root directory than the default, so also search the one that it uses.
	if slices.Contains(dirs, resource.DefaultKubeletRoot) {
		root, err := resource.KubeletRoot(env)
		if err != nil {
			return nil, err
		}
		dirs = append([]string{root + "/pods", root + "/plugins"}, dirs...)
	}

	mounts, err := env.Kernel.Mounts()
	belongsToPod := func(m string) bool {
		return p.isNamespaceMount(m) ||
			slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(m, dir+"/") })
	}
	return slices.DeleteFunc(mounts, func(m string) bool { return !belongsToPod(m) }), err
}

// isNamespaceMount reports whether path is the mount point of a Pod's network namespace.
func (p Pods) isNamespaceMount(path string) bool { return strings.HasPrefix(path, p.Namespaces) }

// tasks lists the running containers.
func (p Pods) tasks(env *resource.Env) ([]string, error) {
	return resource.ListIfExists(env, p.Tasks)
}

// Diff reports no changes.
func (Pods) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (Pods) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// Undo calls Empty.
func (p Pods) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return p.Empty(ctx, env, previous)
}

// Empty stops and removes all Pods, and the mounts and cgroups that the kubelet and the runtime leave behind. It stops
// and disables the kubelet first. Otherwise, after a reboot in the middle of a reset, the kubelet would start Pods from
// the remaining files.
func (p Pods) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	if previous.State == resource.Present {
		return nil // containers ran before Kubewright was installed, so they belong to other software
	}
	// A Unit with only a name is stopped and disabled.
	if err := resource.Ensure(ctx, env, systemd.Unit{Name: p.Kubelet}); err != nil {
		return fmt.Errorf("stopping the kubelet: %w", err)
	}
	if err := p.stop(ctx, env); err != nil {
		return err
	}
	if err := p.unmount(env, previous); err != nil {
		return err
	}

	slice, err := env.Systemd.Unit(ctx, p.Slice)
	if err != nil {
		return fmt.Errorf("querying systemd for %s: %w", p.Slice, err)
	}

	if slice.Runs() {
		if err := env.Systemd.Stop(ctx, p.Slice); err != nil {
			return err
		}
	}
	return env.Kernel.RemoveCgroup(p.Slice)
}

// stop makes the runtime stop and remove all Pods, and starts the runtime first if necessary. Success is judged by
// which containers still run, because the command in p.Remove also fails, harmlessly, when a network plugin cannot
// clean up.
func (p Pods) stop(ctx context.Context, env *resource.Env) error {
	tasks, err := p.tasks(env)
	if err != nil {
		return err
	}

	const remedy = "rebooting the machine also stops them, and they will not start again"
	runtime, err := env.Systemd.Unit(ctx, p.Runtime)
	switch {
	case err != nil:
		return fmt.Errorf("querying systemd for %s: %w", p.Runtime, err)
	case len(tasks) == 0 && runtime.Active != "active":
		return nil
	case runtime.Active != "active":
		if err := env.Systemd.Start(ctx, p.Runtime); err != nil {
			return fmt.Errorf("cannot stop %d running containers, because the container runtime does not start: %w; %s",
				len(tasks), err, remedy)
		}
	}

	if len(tasks) > 0 {
		env.ReportProgress(fmt.Sprintf("stopping %d containers", len(tasks)))
	}
	_, removeErr := env.Output(ctx, p.Remove[0], p.Remove[1:]...)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := p.killFrozen(ctx, env); err != nil {
		return fmt.Errorf("stopping frozen containers: %w; %s", err, remedy)
	}

	tasks, err = p.tasks(env)
	switch {
	case err != nil:
		return err
	case len(tasks) > 0 && removeErr != nil:
		return fmt.Errorf("%d containers are still running: %w; %s", len(tasks), removeErr, remedy)
	case len(tasks) > 0:
		return fmt.Errorf("%d running containers belong to no Pod: %s; stop them, or reboot the machine", len(tasks),
			strings.Join(tasks, ", "))
	}
	return nil
}

// killFrozen kills the remains of containers whose start was interrupted by a kubelet restart. With cgroup v1 they can
// stay frozen after the runtime has lost track of them. The runtime cleans up such remains when it starts.
func (p Pods) killFrozen(ctx context.Context, env *resource.Env) error {
	if some, err := env.Kernel.Thaw(p.Slice); err != nil || !some {
		return err
	}
	if err := env.Systemd.Stop(ctx, p.Slice); err != nil {
		return err
	}
	return env.Systemd.Restart(ctx, p.Runtime)
}

// unmount unmounts the Pods' mounts in reverse order. It keeps those in previous, the first observation of the host,
// because they predate Kubewright. Volumes lose no data, because only the mounts are removed.
func (p Pods) unmount(env *resource.Env, previous resource.Observed) error {
	mounts, err := p.mounted(env)
	if err != nil {
		return err
	}

	for _, m := range slices.Backward(mounts) {
		if previous.Value(m) != "" {
			continue
		}
		if err := env.Kernel.Unmount(m); err != nil {
			return fmt.Errorf("unmounting %s: %w", m, err)
		}
		if p.isNamespaceMount(m) { // its mount point is an empty file, which stays behind
			if err := env.Files.Remove(m); err != nil {
				return err
			}
		}
	}
	return nil
}
