package staticpod

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Runs checks that a static Pod runs with its current manifest: a ready sandbox has the manifest's annotation
// (resource.ManifestAnnotation), and all of its containers are running. Otherwise it reports the reason, with the
// container's last log lines.
type Runs struct {
	// Name is the Pod's name without the node suffix: "etcd".
	Name string `json:"name"`
	// Digest is the expected value of the annotation.
	Digest string `json:"digest"`
	// Manifest is the path of the manifest: "/etc/kubernetes/manifests/etcd.yaml".
	Manifest string `json:"manifest"`
	// BlocksAPIServer is set for an etcd member whose host's API server is already down, and uses only this member.
	BlocksAPIServer bool `json:"-"`
}

// ID identifies the check by the Pod's name.
func (p Runs) ID() resource.ID { return resource.ID{Kind: "static-pod", Name: p.Name} }

// Escalation restarts a suspended container, or makes the kubelet start the Pod. The kubelet already restarts a
// container that crashes, so that needs the user.
func (p Runs) Escalation(c condition.Condition) resource.Escalation {
	switch c.Reason {
	case condition.Suspended:
		return RestartHung(p.Name, "")
	case condition.NoContainers:
		return resource.Escalation{Action: "load any missing image"}
	case condition.Crashed, condition.Starting:
		return resource.Escalation{Advice: "Correct the error that keeps it from starting", SeePlan: true,
			Fix: BackOffEnded{Name: p.Name}, After: 10 * time.Second, Routine: true}
	}

	if p.BlocksAPIServer {
		// Waiting would not help: the kubelet waits for the API server, which waits for this Pod.
		return resource.Escalation{Action: "restart the kubelet and the API server if " + p.Name + " has not started",
			Fix: Started{Name: p.Name, Digest: p.Digest, KillAPIServer: true}, After: 5 * time.Second, Routine: true}
	}

	// When the API server hangs, a kubelet needs 34 seconds to terminate a static Pod whose containers have exited.
	return resource.Escalation{Action: "restart the kubelet if it has not started " + p.Name,
		Fix: Started{Name: p.Name, Digest: p.Digest}, After: 75 * time.Second, Routine: true}
}

// Follows returns the manifest's ID: the check cannot pass until the manifest is up to date.
func (p Runs) Follows() resource.ID { return resource.ID{Kind: "file", Name: p.Manifest} }

// Check queries the container runtime.
func (p Runs) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	why, err := p.check(limited, env)
	switch {
	case ctx.Err() != nil:
		return condition.Condition{}, ctx.Err()
	case limited.Err() != nil:
		return condition.Newf(condition.RuntimeDown, p.Name,
			"the container runtime did not respond within %v to a status query for %s",
			resource.AnswerTime, p.Name), nil
	case err != nil:
		return condition.New(condition.RuntimeDown, p.Name, err.Error()), nil
	}
	return why, nil
}

func (p Runs) check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	pods, err := resource.StaticPods(ctx, env, p.Name)
	if err != nil {
		return condition.Condition{}, err
	}

	old := false
	var now *cri.PodSandbox
	for _, s := range pods {
		// Sandboxes of terminating Pods linger for a while, not ready. Only the newest sandbox counts.
		switch {
		case s.GetAnnotations()[resource.ManifestAnnotation] != p.Digest:
			old = old || s.GetState() == cri.PodSandboxState_SANDBOX_READY
		case now == nil || s.GetCreatedAt() > now.GetCreatedAt():
			now = s
		}
	}

	switch {
	case now == nil && old:
		return condition.New(condition.NotStarted, p.Name, p.Name+" is still running with an older manifest"), nil
	case now == nil:
		return condition.Newf(condition.NotStarted, p.Name,
			"the kubelet has not started %s; see \"journalctl -u kubelet\"", p.Name), nil
	case now.GetState() != cri.PodSandboxState_SANDBOX_READY:
		return condition.Newf(condition.NotStarted, p.Name,
			"the %s Pod stopped, and the kubelet has not restarted it", p.Name), nil
	}
	return p.checkContainers(ctx, env, now.GetId())
}

// checkContainers checks the containers of a sandbox. The latest attempt of each must be running. If it is not the
// first attempt in this sandbox, it must also have run for longer than the restart back-off. A reboot creates a new
// sandbox.
func (p Runs) checkContainers(ctx context.Context, env *resource.Env, pod string,
) (condition.Condition, error) {
	list, err := env.CRI.Containers(ctx, pod)
	if err != nil {
		return condition.Condition{}, err
	}

	// Sort by name, with the newest attempt first.
	slices.SortFunc(list, func(a, b *cri.Container) int {
		x := a.GetMetadata()
		y := b.GetMetadata()
		return cmp.Or(cmp.Compare(x.GetName(), y.GetName()), cmp.Compare(y.GetAttempt(), x.GetAttempt()))
	})

	if len(list) == 0 {
		return condition.Newf(condition.NoContainers, p.Name,
			"no container of %s has started yet; its image may be missing; see \"journalctl -u kubelet\"", p.Name), nil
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
			return p.describeExit(ctx, env, c, ""), nil
		case running && suspended(env, c.GetId()):
			return resource.Suspension(p.Name), nil
		case running && (before == nil || age < 0 || age > systemd.CrashPause):
			// healthy; a negative age only means that the clock was set back
		case before != nil:
			return p.describeExit(ctx, env, before, ", and has just been restarted"), nil
		default:
			return condition.Newf(condition.Starting, p.Name, "container %s of %s is starting", name, p.Name), nil
		}
	}
	return condition.Condition{}, nil
}

// describeExit describes how a container exited, followed by since and the last log lines. Details that are unavailable
// are omitted.
func (p Runs) describeExit(ctx context.Context, env *resource.Env, c *cri.Container, since string,
) condition.Condition {
	why := fmt.Sprintf("container %s of %s exited", c.GetMetadata().GetName(), p.Name)
	status, err := env.CRI.Container(ctx, c.GetId())
	if err == nil {
		why += fmt.Sprintf(" with code %d", status.GetExitCode())
		if r := status.GetReason(); r != "" && r != "Error" && r != "Completed" {
			why += " (" + resource.WithReason(r, status.GetMessage()) + ")"
		}
	}
	if attempt := c.GetMetadata().GetAttempt(); attempt > 0 {
		why += fmt.Sprintf(" on attempt %d", attempt+1)
	}

	why += since
	if path := status.GetLogPath(); path != "" {
		if said := container.ExitLogLines(env, path); len(said) > 0 {
			why += ": " + strings.Join(said, " | ")
		}
	}
	return condition.New(condition.Crashed, p.Name, why).WithExitCode(int(status.GetExitCode()))
}
