package container

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// StaticPodRuns asks whether the Pod of a manifest runs as the manifest says now: a ready sandbox bears the manifest's
// annotation (resource.ManifestAnnotation), and all of its containers run. If they do not, it says why, with the last
// lines that the container wrote.
type StaticPodRuns struct {
	// Name of the Pod without the node's: "etcd".
	Name string `json:"name"`
	// Digest is the value of the annotation.
	Digest string `json:"digest"`
	// Manifest is the path of the manifest: "/etc/kubernetes/manifests/etcd.yaml".
	Manifest string `json:"manifest"`
}

// MaybeNoImage is said of a static Pod without containers. Whoever knows that an image is missing knows by it what that
// explains.
const MaybeNoImage = "its image may be missing: \"journalctl -u kubelet\" says more"

// ID names the Pod.
func (p StaticPodRuns) ID() resource.ID { return resource.ID{Kind: "static-pod", Name: p.Name} }

// Remediation is that the kubelet is helped to start it.
func (p StaticPodRuns) Remediation() resource.Resource {
	return StaticPodStarted{Name: p.Name, Digest: p.Digest}
}

// Follows is the manifest: as long as that is another, so is the Pod.
func (p StaticPodRuns) Follows() resource.ID { return resource.ID{Kind: "file", Name: p.Manifest} }

// Check asks the container runtime.
func (p StaticPodRuns) Check(ctx context.Context, env *resource.Env) (string, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	why, err := p.check(limited, env)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case limited.Err() != nil:
		return fmt.Sprintf("the container runtime does not say within %v how %s is", resource.AnswerTime, p.Name), nil
	case err != nil:
		return err.Error(), nil
	}
	return why, nil
}

func (p StaticPodRuns) check(ctx context.Context, env *resource.Env) (string, error) {
	pods, err := resource.StaticPods(ctx, env, p.Name)
	if err != nil {
		return "", err
	}
	old := false
	var now *cri.PodSandbox
	for _, s := range pods {
		// Sandboxes of Pods that go are still there for a while, not ready; the newest is the one that counts.
		switch {
		case s.GetAnnotations()[resource.ManifestAnnotation] != p.Digest:
			old = old || s.GetState() == cri.PodSandboxState_SANDBOX_READY
		case now == nil || s.GetCreatedAt() > now.GetCreatedAt():
			now = s
		}
	}
	switch {
	case now == nil && old:
		return p.Name + " still runs by an older manifest", nil
	case now == nil:
		return fmt.Sprintf("the kubelet has not started %s; \"journalctl -u kubelet\" says why", p.Name), nil
	case now.GetState() != cri.PodSandboxState_SANDBOX_READY:
		return fmt.Sprintf("the Pod of %s stopped, and the kubelet has not started it again", p.Name), nil
	}
	return p.containers(ctx, env, now.GetId())
}

// containers looks at those of a sandbox: the last attempt of each has to run, and if it is not the first one in this
// sandbox, for longer than the pause before the next would be. After a reboot there is a new sandbox.
func (p StaticPodRuns) containers(ctx context.Context, env *resource.Env, pod string) (string, error) {
	list, err := env.CRI.Containers(ctx, pod)
	if err != nil {
		return "", err
	}
	// The newest of each name come first.
	slices.SortFunc(list, func(a, b *cri.Container) int {
		x, y := a.GetMetadata(), b.GetMetadata()
		return cmp.Or(cmp.Compare(x.GetName(), y.GetName()), cmp.Compare(y.GetAttempt(), x.GetAttempt()))
	})
	if len(list) == 0 {
		return fmt.Sprintf("no container of %s was started yet; %s", p.Name, MaybeNoImage), nil
	}
	for i, c := range list {
		name := c.GetMetadata().GetName()
		if i > 0 && list[i-1].GetMetadata().GetName() == name {
			continue
		}
		var before *cri.Container
		if i+1 < len(list) && list[i+1].GetMetadata().GetName() == name {
			before = list[i+1]
		}
		age := env.Kernel.Now().Sub(time.Unix(0, c.GetCreatedAt()))
		running := c.GetState() == cri.ContainerState_CONTAINER_RUNNING
		switch {
		case c.GetState() == cri.ContainerState_CONTAINER_EXITED:
			return p.ended(ctx, env, c, ""), nil
		case running && (before == nil || age < 0 || age > systemd.CrashPause):
			// a clock that was set back says nothing
		case before != nil:
			return p.ended(ctx, env, before, ", and was restarted just now"), nil
		default:
			return fmt.Sprintf("the container %s of %s is being started", name, p.Name), nil
		}
	}
	return "", nil
}

// ended says how a container ended, and what came of it. What cannot be found out about that is left out.
func (p StaticPodRuns) ended(ctx context.Context, env *resource.Env, c *cri.Container, since string) string {
	why := fmt.Sprintf("the container %s of %s ended", c.GetMetadata().GetName(), p.Name)
	status, err := env.CRI.Container(ctx, c.GetId())
	if err == nil {
		why += fmt.Sprintf(" with code %d", status.GetExitCode())
		if r := status.GetReason(); r != "" && r != "Error" && r != "Completed" {
			why += " (" + resource.WithReason(r, status.GetMessage()) + ")"
		}
	}
	if attempt := c.GetMetadata().GetAttempt(); attempt > 0 {
		why += fmt.Sprintf(", for the %d. time", attempt+1)
	}
	why += since
	if path := status.GetLogPath(); path != "" {
		if said := containerSaid(env, path); len(said) > 0 {
			why += ": " + strings.Join(said, " | ")
		}
	}
	return why
}
