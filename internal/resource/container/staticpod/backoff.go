package staticpod

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// BackOffEnded makes the kubelet retry a crash-looping static Pod at once if, since the last attempt, one of its files
// has changed or the server that it needs has started and is ready. The kubelet would wait up to five minutes. It is an
// escalation, and stops nothing that runs.
type BackOffEnded struct {
	// Name is the Pod's name without the node suffix: "etcd".
	Name string `json:"name"`
}

// ID identifies the resource by the Pod's name.
func (r BackOffEnded) ID() resource.ID { return resource.ID{Kind: "back-off-ended", Name: r.Name} }

// Observe checks whether the next attempt of a crash-looping Pod could end differently. If so, it sets the value
// "change" to the reason, and records the IDs of the Pod's sandboxes for Apply to remove.
func (r BackOffEnded) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	pod := readStaticPod(env, manifestID(r.Name).Name)
	last, sandboxes := r.lastCrash(ctx, env)
	if pod == nil || last == nil {
		return o, nil
	}

	attempted := time.Unix(0, last.GetCreatedAt())
	if file := changedFile(env, pod, attempted); file != "" {
		o.Values = map[string]string{"change": file + " changed"}
	} else if server := serverOf(r.Name); server != "" && cameBackSince(ctx, env, server, attempted) {
		o.Values = map[string]string{"change": server + " started"}
	}
	return o.WithDetails(sandboxes), nil
}

// changedFile returns a file on a Pod's command line that has changed since the given time, or "".
func changedFile(env *resource.Env, pod *corev1.Pod, since time.Time) string {
	for _, arg := range pod.Spec.Containers[0].Command {
		_, file, _ := strings.Cut(arg, "=")
		if !path.IsAbs(file) || file == InputsOf(*pod).AuditLog {
			continue // not a file, or a file that the Pod writes itself
		}
		i, err := env.Files.Stat(file)
		if err == nil && i.Type.IsRegular() && resource.ModifiedSince(env, file, since) {
			return file
		}
	}
	return ""
}

// serverOf returns the static Pod on the same host without which a Pod exits, or "".
func serverOf(name string) string {
	switch name {
	case "kube-apiserver":
		return "etcd"
	case "kube-controller-manager", "kube-scheduler":
		return "kube-apiserver"
	}
	return ""
}

// cameBackSince reports whether a static Pod has started after the given time, and is ready. A retry of its client
// before that could fail too, and would then start the kubelet's back-off again.
func cameBackSince(ctx context.Context, env *resource.Env, name string, since time.Time) bool {
	return startedSince(ctx, env, name, since) && readinessOf(ctx, env, name) == ready
}

// startedSince reports whether a static Pod has a running container that was created after the given time.
func startedSince(ctx context.Context, env *resource.Env, name string, since time.Time) bool {
	containers, _ := containersOf(ctx, env, name)
	return slices.ContainsFunc(containers, func(c *cri.Container) bool {
		return c.GetState() == cri.ContainerState_CONTAINER_RUNNING && c.GetCreatedAt() > since.UnixNano()
	})
}

// readiness is the result of a static Pod's own readiness probe.
type readiness int

const (
	// unprobed means that the Pod has no such probe, for example because of a patch.
	unprobed readiness = iota
	unready
	ready
)

func readinessOf(ctx context.Context, env *resource.Env, name string) readiness {
	pod := readStaticPod(env, manifestID(name).Name)
	if pod == nil {
		return unprobed
	}
	url, hasProbe := readinessURL(pod.Spec.Containers[0])
	if !hasProbe {
		return unprobed
	}

	why, err := systemd.HTTPAnswers{Name: name, URL: url, SelfSigned: true}.Check(ctx, env)
	if err != nil || why.Failed() {
		return unready
	}
	return ready
}

// containersOf returns all containers of a static Pod, and the IDs of its sandboxes. It returns none if the container
// runtime fails, which the Pod's probe reports.
func containersOf(ctx context.Context, env *resource.Env, name string) (all []*cri.Container, sandboxes []string) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	pods, _ := resource.StaticPods(ctx, env, name)
	for _, pod := range pods {
		list, err := env.CRI.Containers(ctx, pod.GetId())
		if err != nil {
			return nil, nil
		}
		all = append(all, list...)
		sandboxes = append(sandboxes, pod.GetId())
	}
	return all, sandboxes
}

// lastCrash returns the newest container of a crash-looping Pod, and the IDs of all its sandboxes. The Pod is
// crash-looping if it has been restarted before and all its containers have exited. Otherwise lastCrash returns nil.
func (r BackOffEnded) lastCrash(ctx context.Context, env *resource.Env) (last *cri.Container, sandboxes []string) {
	all, sandboxes := containersOf(ctx, env, r.Name)
	alive := func(c *cri.Container) bool { return c.GetState() != cri.ContainerState_CONTAINER_EXITED }
	if len(all) == 0 || slices.ContainsFunc(all, alive) {
		return nil, nil
	}
	last = slices.MaxFunc(all, func(a, b *cri.Container) int { return cmp.Compare(a.GetCreatedAt(), b.GetCreatedAt()) })
	if last.GetMetadata().GetAttempt() == 0 {
		return nil, nil
	}
	return last, sandboxes
}

// Diff reports the retry.
func (r BackOffEnded) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("change") != "",
		resource.Change{What: "start", Why: o.Value("change") + " after its last attempt"})
}

// Apply removes the sandboxes.
func (r BackOffEnded) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	return removeSandboxes(ctx, env, r.Name, resource.DetailsOf[[]string](o))
}

// removeSandboxes makes the kubelet start a static Pod again at once. It backs off only while it finds an exited
// container (doBackOff in pkg/kubelet/kuberuntime).
func removeSandboxes(ctx context.Context, env *resource.Env, name string, sandboxes []string) error {
	args := append([]string{"--timeout", "1m", "rmp", "--force"}, sandboxes...)
	if _, err := env.Output(ctx, "crictl", args...); err != nil {
		return resource.TransientError{Err: fmt.Errorf("removing the containers of %s: %w", name, err)}
	}
	return nil
}
