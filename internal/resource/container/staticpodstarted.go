package container

import (
	"context"
	"fmt"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// StaticPodStarted is that the kubelet has started the Pod of a manifest as the manifest says now. It is what cures
// StaticPodRuns: what an older manifest left is ended, and the kubelet is restarted, which ends no Pod. A kubelet whose
// manifests change within seconds of its start may never start them (kubernetes/kubernetes#134908, seen with 1.37.1),
// and one that cannot reach the API ends no Pod that it did not start.
type StaticPodStarted struct {
	// Name of the Pod without the node's: "etcd".
	Name string `json:"name"`
	// Digest is the value of its annotation (resource.ManifestAnnotation).
	Digest string `json:"digest"`
}

// startTime is how long a kubelet may take after its restart to start a static Pod: 62 s were seen beside an API server
// that hangs.
const startTime = 75 * time.Second

// ID names the Pod.
func (p StaticPodStarted) ID() resource.ID {
	return resource.ID{Kind: "static-pod-started", Name: p.Name}
}

// Observe finds whether it is "started". It is Present whatever it finds.
func (p StaticPodStarted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, now, err := p.pods(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if now {
		o.Values["started"] = "yes"
	}
	return o, nil
}

// pods are those of older manifests that run, and whether the one of this manifest does.
func (p StaticPodStarted) pods(ctx context.Context, env *resource.Env) (old []*cri.PodSandbox, now bool, err error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	all, err := resource.StaticPods(limited, env, p.Name)
	for _, s := range all {
		switch {
		case s.GetState() != cri.PodSandboxState_SANDBOX_READY:
		case s.GetAnnotations()[resource.ManifestAnnotation] == p.Digest:
			now = true
		default:
			old = append(old, s)
		}
	}
	return old, now, err
}

// Diff says that the kubelet is restarted.
func (p StaticPodStarted) Diff(o resource.Observed) []resource.Change {
	if o.Value("started") != "" {
		return nil
	}
	return []resource.Change{{What: "restart of " + systemd.KubeletUnit, New: "it has not started " + p.Name,
		Disturbs: true}}
}

// Apply ends what older manifests left, restarts the kubelet, and waits until it has started the Pod.
func (p StaticPodStarted) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	old, _, err := p.pods(ctx, env)
	if err != nil {
		return err
	}
	env.Tell("ending what is left of older manifests, and restarting the kubelet")
	if err := resource.StopContainers(ctx, env, old, resource.StopTime); err != nil {
		return err
	}
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return fmt.Errorf("restarting %s: %w", systemd.KubeletUnit, err)
	}
	why, err := resource.Patiently(ctx, env, endPause, startTime, func(ctx context.Context) (string, error) {
		if _, now, err := p.pods(ctx, env); err == nil && now {
			return "", nil
		}
		return "waiting for the kubelet to start " + p.Name, nil // a runtime that does not answer may yet
	})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"the kubelet did not start %s within %s of its restart, either; \"journalctl -u kubelet\" says why",
			p.Name, startTime)
	}
	return err
}
