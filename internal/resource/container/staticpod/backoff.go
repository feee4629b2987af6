package staticpod

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// BackOffEnded makes the kubelet retry a crash-looping static Pod at once if one of its files has changed since the
// last attempt. The kubelet would wait up to five minutes. It is an escalation, and stops nothing that runs.
type BackOffEnded struct {
	// Name is the Pod's name without the node suffix: "etcd".
	Name string `json:"name"`
}

// ID identifies the resource by the Pod's name.
func (r BackOffEnded) ID() resource.ID { return resource.ID{Kind: "back-off-ended", Name: r.Name} }

// Observe checks whether a crash-looping Pod's command line names a file that has changed since the Pod's last attempt.
// If so, it sets the value "file" to that file, and records the IDs of the Pod's sandboxes for Apply to remove.
func (r BackOffEnded) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	pod := readStaticPod(env, manifestID(r.Name).Name)
	last, sandboxes := r.lastCrash(ctx, env)
	if pod == nil || last == nil {
		return o, nil
	}

	for _, arg := range pod.Spec.Containers[0].Command {
		_, file, _ := strings.Cut(arg, "=")
		if !path.IsAbs(file) || file == InputsOf(*pod).AuditLog {
			continue // not a file, or a file that the Pod writes itself
		}
		if i, err := env.Files.Stat(file); err == nil && i.Type.IsRegular() &&
			resource.ModifiedSince(env, file, time.Unix(0, last.GetCreatedAt())) {
			o.Values = map[string]string{"file": file}
			return o.WithDetails(sandboxes), nil
		}
	}
	return o, nil
}

// lastCrash returns the newest container of a crash-looping Pod, and the IDs of all its sandboxes. The Pod is
// crash-looping if it has been restarted before and all its containers have exited. Otherwise lastCrash returns nil. It
// ignores errors of the container runtime, because the Pod's probe reports them.
func (r BackOffEnded) lastCrash(ctx context.Context, env *resource.Env) (last *cri.Container, sandboxes []string) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	pods, _ := resource.StaticPods(ctx, env, r.Name)
	var all []*cri.Container
	for _, pod := range pods {
		list, err := env.CRI.Containers(ctx, pod.GetId())
		if err != nil {
			return nil, nil
		}
		all = append(all, list...)
		sandboxes = append(sandboxes, pod.GetId())
	}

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
	return resource.ChangeIf(o.Value("file") != "",
		resource.Change{What: "start", Why: o.Value("file") + " changed after its last attempt"})
}

// Apply removes the sandboxes. The kubelet backs off only while it finds an exited container (doBackOff in
// pkg/kubelet/kuberuntime).
func (r BackOffEnded) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	args := append([]string{"--timeout", "1m", "rmp", "--force"}, resource.DetailsOf[[]string](o)...)
	if _, err := env.Output(ctx, "crictl", args...); err != nil {
		return resource.TransientError{Err: fmt.Errorf("removing the exited containers of %s: %w", r.Name, err)}
	}
	return nil
}
