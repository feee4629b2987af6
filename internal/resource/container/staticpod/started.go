package staticpod

import (
	"context"
	"fmt"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Started makes the kubelet start a static Pod with its current manifest. It is the remediation for
// Runs: it stops containers left from older manifests and restarts the kubelet, which does not stop any Pod.
//
// A kubelet may never start manifests that change within seconds of its own start (kubernetes/kubernetes#134908, seen
// with 1.37.1). A kubelet that cannot reach the API server does not stop Pods that it did not start.
type Started struct {
	// Name is the Pod's name without the node suffix: "etcd".
	Name string `json:"name"`
	// Digest is the expected value of the Pod's annotation (resource.ManifestAnnotation).
	Digest string `json:"digest"`
	// KillAPIServer also kills the host's API server, which hangs without this Pod. Before the kubelet starts a static
	// Pod, it replaces the Pod's mirror in the API, and each such request to a hanging API server takes 34 seconds.
	KillAPIServer bool `json:"killAPIServer,omitempty"`
	// KubeletInputs, if set, prevents the restart if one of these files has changed since the kubelet started. The
	// kubelet may not start with the change.
	KubeletInputs *systemd.Inputs `json:"kubeletInputs,omitempty"`
}

// startTimeout limits the wait for the kubelet to start a static Pod. A restarted kubelet can take two minutes if its
// API server hangs.
const startTimeout = 150 * time.Second

// ID identifies the resource by the Pod's name.
func (p Started) ID() resource.ID {
	return resource.ID{Kind: "static-pod-started", Name: p.Name}
}

// Observe sets the value "started" if the Pod runs with the current manifest, and "unsafe" if the kubelet must not be
// restarted. The state is always Present.
func (p Started) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, started, err := p.sandboxes(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if started {
		o.Values["started"] = "yes"
	}

	if p.KubeletInputs != nil {
		inputs, err := p.KubeletInputs.Observe(ctx, env)
		if err != nil || len(p.KubeletInputs.Diff(inputs)) > 0 {
			o.Values["unsafe"] = "yes"
		}
	}
	return o, nil
}

// sandboxes returns the running sandboxes of older manifests, and reports whether a sandbox of the current manifest is
// running.
func (p Started) sandboxes(ctx context.Context, env *resource.Env) (old []*cri.PodSandbox, started bool, err error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	all, err := resource.StaticPods(limited, env, p.Name)
	for _, s := range all {
		switch {
		case s.GetState() != cri.PodSandboxState_SANDBOX_READY:
			// The sandbox has stopped.
		case s.GetAnnotations()[resource.ManifestAnnotation] == p.Digest:
			started = true
		default:
			old = append(old, s)
		}
	}
	return old, started, err
}

// Diff reports a kubelet restart if the Pod has not started.
func (p Started) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("started") == "" && o.Value("unsafe") == "",
		resource.Change{What: "restart of " + systemd.KubeletUnit, New: "it has not started " + p.Name,
			Disturbs: true})
}

// Apply stops the containers of older manifests, restarts the kubelet, and waits until it has started the Pod.
func (p Started) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	old, _, err := p.sandboxes(ctx, env)
	if err != nil {
		return err
	}

	env.ReportProgress("stopping containers of older manifests and restarting the kubelet")
	if err := resource.StopContainers(ctx, env, old, resource.StopTime); err != nil {
		return err
	}
	if p.KillAPIServer {
		if err := killAPIServer(ctx, env); err != nil {
			return fmt.Errorf("stopping the API server, which hangs without %s: %w", p.Name, err)
		}
	}
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return fmt.Errorf("restarting %s: %w", systemd.KubeletUnit, err)
	}

	why, err := systemd.PollKubelet(ctx, env, pollInterval, startTimeout, func(ctx context.Context) (string, error) {
		if _, started, err := p.sandboxes(ctx, env); err == nil && started {
			return "", nil
		}
		return "waiting for the kubelet to start " + p.Name, nil // the runtime may still recover
	})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"the kubelet still has not started %s, %s after it was restarted; see \"journalctl -u kubelet\"",
			p.Name, startTimeout)
	}
	return err
}

// killAPIServer stops the API server's container without a grace period. The kubelet starts a new one.
func killAPIServer(ctx context.Context, env *resource.Env) error {
	sandboxes, err := resource.StaticPods(ctx, env, "kube-apiserver")
	if err != nil {
		return err
	}
	return resource.StopContainers(ctx, env, sandboxes, 0)
}
