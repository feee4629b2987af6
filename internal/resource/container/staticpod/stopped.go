package staticpod

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// Stopped removes the manifests of some static Pods and waits until the kubelet has stopped them, all at the
// same time. It is for Pods that must stop before something else does. The resources that wrote the manifests still
// have to be undone.
type Stopped struct {
	// Names lists the Pods' names without the node suffix: "kube-apiserver".
	Names []string `json:"names"`
	// Dir is the directory of the manifests, which are named after the Pods.
	Dir string `json:"dir"`
	// AtOnce kills the containers without a grace period. It is used when anything they might still write will be
	// discarded.
	AtOnce bool `json:"atOnce,omitempty"`
}

const (
	// stopTimeout is how long the kubelet may take to stop the Pods: the default grace period of 30 seconds, plus the
	// time to notice the removal.
	stopTimeout = time.Minute
	// pollInterval is the delay between two checks of a Pod's state.
	pollInterval = 200 * time.Millisecond
)

// ID identifies the resource by the Pods' names.
func (p Stopped) ID() resource.ID {
	return resource.ID{Kind: "static-pods-gone",
		Name: strings.Join(p.Names, ",")}
}

func (p Stopped) manifest(name string) string { return path.Join(p.Dir, name+".yaml") }

// Observe sets "manifest NAME" for each Pod that has a manifest and "runs NAME" for each Pod that is running. The state
// is always Present.
func (p Stopped) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	values := map[string]string{}
	for _, name := range p.Names {
		_, err := env.Files.Stat(p.manifest(name))
		if err == nil {
			values["manifest "+name] = "yes"
		} else if !errors.Is(err, fs.ErrNotExist) {
			return resource.Observed{}, err
		}

		ready, err := p.ready(ctx, env, name)
		if err != nil {
			return resource.Observed{}, err
		}
		if len(ready) > 0 {
			values["runs "+name] = "yes"
		}
	}
	return resource.Observed{State: resource.Present, Values: values}, nil
}

// ready returns a Pod's running sandboxes.
func (p Stopped) ready(ctx context.Context, env *resource.Env, name string) ([]*cri.PodSandbox, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	pods, err := resource.StaticPods(limited, env, name)
	if err != nil {
		return nil, err
	}
	return lists.Filter(pods, func(s *cri.PodSandbox) bool {
		return s.GetState() == cri.PodSandboxState_SANDBOX_READY
	}), nil
}

// Diff lists the Pods to stop or remove.
func (p Stopped) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, name := range p.Names {
		switch {
		case o.Value("runs "+name) != "":
			changes = append(changes,
				resource.Change{What: name, Old: "active", New: "inactive", Disturbs: true,
					Action: resource.Delete})
		case o.Value("manifest "+name) != "":
			changes = append(changes, resource.Change{What: name, Old: "not running", New: "absent",
				Action: resource.Delete})
		}
	}
	return changes
}

// Apply removes the manifests and waits until the Pods have stopped. If the kubelet does not stop them, Apply stops
// them through the runtime.
func (p Stopped) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, name := range p.Names {
		// Move copies away too, or the kubelet would run the Pod from them.
		if err := resource.Ensure(ctx, env, ManifestCopies{Manifest: p.manifest(name)}); err != nil {
			return err
		}
		if err := env.Files.Remove(p.manifest(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	why, err := resource.Poll(ctx, env, pollInterval, stopTimeout, func(ctx context.Context) (string, error) {
		stillRunning, err := p.remaining(ctx, env)
		if err != nil {
			return err.Error(), nil // the runtime may still recover
		}
		if len(stillRunning) == 0 {
			return "", nil
		}
		if p.AtOnce {
			const noGracePeriod = 0
			err = resource.StopContainers(ctx, env, stillRunning, noGracePeriod)
		}
		return "waiting for " + joinPodNames(stillRunning) + " to stop", err
	})
	if err != nil || why == "" {
		return err
	}

	// Ask again, because the timeout may have cut the last query short.
	running, err := p.remaining(ctx, env)
	if err != nil {
		return resource.TransientError{Err: fmt.Errorf("cannot determine whether %s stopped: %w",
			strings.Join(p.Names, ", "), err)}
	}
	if len(running) == 0 {
		return nil
	}
	return p.forceStop(ctx, env, running)
}

// joinPodNames returns the Pods' full names, including the node suffix, separated by commas.
func joinPodNames(pods []*cri.PodSandbox) string {
	names := lists.Map(pods, func(s *cri.PodSandbox) string { return s.GetMetadata().GetName() })
	return strings.Join(names, ", ")
}

// remaining returns the sandboxes that are still running.
func (p Stopped) remaining(ctx context.Context, env *resource.Env) ([]*cri.PodSandbox, error) {
	var all []*cri.PodSandbox
	for _, name := range p.Names {
		ready, err := p.ready(ctx, env, name)
		if err != nil {
			return nil, err
		}
		all = append(all, ready...)
	}
	return all, nil
}

// forceStop stops, through the runtime, the Pods that the kubelet did not stop. A kubelet that has reached no API
// server since it started never stops them. The error makes the engine check again that they stay stopped.
func (p Stopped) forceStop(ctx context.Context, env *resource.Env, left []*cri.PodSandbox) error {
	if err := resource.StopContainers(ctx, env, left, resource.StopTime); err != nil {
		return err
	}
	for _, pod := range left {
		if err := env.CRI.StopPod(ctx, pod.GetId()); err != nil {
			return fmt.Errorf("stopping %s: %w", pod.GetMetadata().GetName(), err)
		}
	}
	return resource.TransientError{
		Err: fmt.Errorf(
			"the kubelet did not stop %s within %s after the manifests were removed, so the containers were "+
				"stopped directly; see \"journalctl -u kubelet\"", joinPodNames(left), stopTimeout)}
}
