package containerd

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// missingDatabase describes a meta.db that is missing or empty in a store that has been used, or returns "". containerd
// would silently start with a new one, which contradicts the rest of the store.
func (i Images) missingDatabase(env *resource.Env) string {
	if _, err := env.Files.Stat(path.Join(i.root(), snapshotDatabase)); err != nil {
		return ""
	}
	name := path.Join(i.root(), mainDatabase)
	if info, err := env.Files.Stat(name); errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size == 0) {
		return name + " is missing or empty"
	}
	return ""
}

// forgottenPods describes a containerd that has started with a new meta.db while Pods kept running, or returns "". The
// kubelet would start second copies of those Pods.
//
// A leaked sandbox or a deleted image alone is no proof. containerd must have lost an image of the bundle, and must
// know no sandbox from before its start although one still runs.
func (i Images) forgottenPods(ctx context.Context, env *resource.Env, stored map[string]storedImage) string {
	isLost := func(image Image) bool { return stored[image.Name].digest == "" }
	if !slices.ContainsFunc(i.Images, isLost) {
		return ""
	}
	unit, err := env.Systemd.Unit(ctx, facts.RuntimeNamed("containerd").Unit)
	if err != nil || unit.Active != "active" {
		return ""
	}

	pods, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return ""
	}

	tasks, _ := env.Files.List(path.Join(tasksDir, criNamespace)) // missing if no Pod has run since the boot
	// Keep the sandboxes that have been running since before containerd started.
	tasks = slices.DeleteFunc(tasks, func(id string) bool { return !sandboxRunsSince(env, id, unit.Since) })
	remembered := func(pod *cri.PodSandbox) bool {
		return slices.Contains(tasks, pod.GetId()) || time.Unix(0, pod.GetCreatedAt()).Before(unit.Since)
	}
	if len(tasks) == 0 || slices.ContainsFunc(pods, remembered) {
		return ""
	}
	return path.Join(i.root(), mainDatabase) + " was deleted or emptied: containerd has forgotten Pods that still run"
}

// sandboxRunsSince reports whether a task is the sandbox of a Pod, was created before the given time, and still runs.
func sandboxRunsSince(env *resource.Env, task string, since time.Time) bool {
	config := path.Join(tasksDir, criNamespace, task, "config.json")
	if info, err := env.Files.Stat(config); err != nil || !info.ModTime.Before(since) {
		return false
	}
	spec, _ := resource.ReadFile(env, config)
	if !bytes.Contains(spec, []byte(`"io.kubernetes.cri.container-type":"sandbox"`)) {
		return false
	}
	_, runs := resource.ContainerProcess(env, task)
	return runs
}
