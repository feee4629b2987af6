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
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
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
	// BlocksAPIServer is set for an etcd member whose host's API server uses only this member, and is already down or
	// is stopped with it.
	BlocksAPIServer bool `json:"-"`
	// KubeletInputs is passed to Started if the restart of the kubelet only saves time.
	KubeletInputs *systemd.Inputs `json:"-"`
}

// RunsAsWritten returns the probe for a static Pod with the manifest that is on the host now. It reports false if there
// is no valid manifest.
func RunsAsWritten(env *resource.Env, name string) (Runs, bool) {
	manifest := manifestID(name).Name
	pod := readStaticPod(env, manifest)
	if pod == nil {
		return Runs{}, false
	}
	return Runs{Name: name, Digest: pod.Annotations[resource.ManifestAnnotation], Manifest: manifest}, true
}

// ID identifies the check by the Pod's name.
func (p Runs) ID() resource.ID { return resource.ID{Kind: "static-pod", Name: p.Name} }

// Escalation returns what to do if the Pod does not run, depending on the reason. It restarts a suspended container,
// and restarts a kubelet that has not started the Pod. The kubelet already restarts a container that crashes, so the
// user must correct the cause; the fix then only ends the back-off.
func (p Runs) Escalation(c condition.Condition) resource.Escalation {
	switch c.Reason {
	case condition.Suspended:
		const noURL = "" // a suspended process is recognized without a request
		return RestartHung(p.Name, noURL)
	case condition.NoContainers:
		return resource.Escalation{Action: "load any missing image"}
	case condition.Crashed, condition.Starting:
		return resource.Escalation{Advice: "Correct the error that keeps it from starting", SeePlan: true,
			Fix: BackOffEnded{Name: p.Name}, After: 10 * time.Second, Routine: true}
	}

	if p.BlocksAPIServer && c.Reason != condition.RuntimeDown {
		// Waiting would not help: the kubelet waits for the API server, which waits for this Pod.
		return resource.Escalation{Action: "restart the kubelet and the API server if " + p.Name + " has not started",
			Fix:   Started{Name: p.Name, Digest: p.Digest, KillAPIServer: true, KubeletInputs: p.KubeletInputs},
			After: 5 * time.Second, Routine: true}
	}

	// When the API server hangs, a kubelet needs 34 seconds to terminate a static Pod whose containers have exited.
	return resource.Escalation{Action: "restart the kubelet if it has not started " + p.Name,
		Fix: Started{Name: p.Name, Digest: p.Digest}, After: 75 * time.Second, Routine: true}
}

// Follows returns the manifest's ID: the check cannot pass until the manifest is up to date.
func (p Runs) Follows() resource.ID { return resource.ID{Kind: "file", Name: p.Manifest} }

// Check queries the container runtime, and returns the reason why the Pod is not running with the current manifest. A
// runtime that fails or does not respond in time is reported as such a reason, not as an error.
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

// check returns the reason why the Pod is not running with the current manifest, or the zero Condition if it is. An
// error means that the container runtime could not be queried.
func (p Runs) check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	sandboxes, err := resource.StaticPods(ctx, env, p.Name)
	if err != nil {
		return condition.Condition{}, err
	}

	olderManifestRuns := false
	var current *cri.PodSandbox
	for _, s := range sandboxes {
		// Sandboxes of terminating Pods linger for a while, not ready. Only the newest sandbox counts.
		switch {
		case s.GetAnnotations()[resource.ManifestAnnotation] != p.Digest:
			olderManifestRuns = olderManifestRuns || s.GetState() == cri.PodSandboxState_SANDBOX_READY
		case current == nil || s.GetCreatedAt() > current.GetCreatedAt():
			current = s
		}
	}

	switch {
	case current == nil && olderManifestRuns:
		return condition.New(condition.NotStarted, p.Name, p.Name+" is still running with an older manifest"), nil
	case current == nil:
		return condition.Newf(condition.NotStarted, p.Name,
			"the kubelet has not started %s; see \"journalctl -u kubelet\"", p.Name), nil
	case current.GetState() != cri.PodSandboxState_SANDBOX_READY:
		return condition.Newf(condition.NotStarted, p.Name,
			"the %s Pod stopped, and the kubelet has not restarted it", p.Name), nil
	}
	return p.checkContainers(ctx, env, current.GetId())
}

// checkContainers checks the containers of a sandbox. The latest attempt of each must be running. If an earlier attempt
// exists in this sandbox, the latest one must also have run for longer than the restart back-off, because it may be
// crash-looping. Attempts from before a reboot do not count, because a reboot creates a new sandbox.
func (p Runs) checkContainers(ctx context.Context, env *resource.Env, sandboxID string,
) (condition.Condition, error) {
	containers, err := env.CRI.Containers(ctx, sandboxID)
	if err != nil {
		return condition.Condition{}, err
	}

	// Sort by name, with the newest attempt first.
	slices.SortFunc(containers, func(a, b *cri.Container) int {
		x := a.GetMetadata()
		y := b.GetMetadata()
		return cmp.Or(cmp.Compare(x.GetName(), y.GetName()), cmp.Compare(y.GetAttempt(), x.GetAttempt()))
	})

	if len(containers) == 0 {
		return condition.Newf(condition.NoContainers, p.Name,
			"no container of %s has started yet; its image may be missing; see \"journalctl -u kubelet\"", p.Name), nil
	}

	for i, c := range containers {
		name := c.GetMetadata().GetName()
		if i > 0 && containers[i-1].GetMetadata().GetName() == name {
			continue // not the latest attempt of this container
		}
		var previousAttempt *cri.Container
		if i+1 < len(containers) && containers[i+1].GetMetadata().GetName() == name {
			previousAttempt = containers[i+1]
		}

		age := env.Kernel.Now().Sub(time.Unix(0, c.GetCreatedAt()))
		running := c.GetState() == cri.ContainerState_CONTAINER_RUNNING
		switch {
		case c.GetState() == cri.ContainerState_CONTAINER_EXITED:
			return p.describeExit(ctx, env, c, ""), nil
		case running && suspended(env, c.GetId()):
			return resource.Suspension(p.Name), nil
		case running && (previousAttempt == nil || age < 0 || age > systemd.CrashPause):
			// healthy; a negative age only means that the clock was set back
		case previousAttempt != nil:
			return p.describeExit(ctx, env, previousAttempt, ", and has just been restarted"), nil
		default:
			return condition.Newf(condition.Starting, p.Name, "container %s of %s is starting", name, p.Name), nil
		}
	}
	return condition.Condition{}, nil
}

// describeExit returns a Crashed condition that describes how a container exited, followed by the text in suffix and
// the last log lines. Details that the runtime cannot provide are omitted.
func (p Runs) describeExit(ctx context.Context, env *resource.Env, c *cri.Container, suffix string,
) condition.Condition {
	why := fmt.Sprintf("container %s of %s exited", c.GetMetadata().GetName(), p.Name)
	status, err := env.CRI.Container(ctx, c.GetId())
	if err == nil {
		why += fmt.Sprintf(" with code %d", status.GetExitCode())
		if reason := status.GetReason(); reason != "" && reason != "Error" && reason != "Completed" {
			why += " (" + resource.WithReason(reason, status.GetMessage()) + ")"
		}
	}
	if attempt := c.GetMetadata().GetAttempt(); attempt > 0 {
		why += fmt.Sprintf(" on attempt %d", attempt+1)
	}

	why += suffix
	var logLines []string
	if path := status.GetLogPath(); path != "" {
		logLines = container.ExitLogLines(env, path)
	}
	if len(logLines) > 0 {
		why += ": " + strings.Join(logLines, " | ")
	}

	code := int(status.GetExitCode())
	exited := condition.New(condition.Crashed, p.Name, why).WithExitCode(code)
	// A container that ran for a while may have waited for another, as an API server does for etcd.
	ranFor := time.Duration(status.GetFinishedAt() - status.GetStartedAt())
	neverStarted := status.GetStartedAt() == 0
	if err == nil && (neverStarted || ranFor < systemd.CrashPause) {
		exited.Crash = resource.NewCrash(ctx, env, int(c.GetMetadata().GetAttempt())+1, code, logLines)
	}
	return exited
}
