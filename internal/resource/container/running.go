package container

import (
	"context"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// runningContainer is the running container of a Pod that has only one.
type runningContainer struct {
	id      string
	pod     *cri.PodSandbox
	created time.Time
}

// runningIn returns the first running container in the given sandboxes, or nil if there is none.
func runningIn(ctx context.Context, env *resource.Env, pods ...*cri.PodSandbox) (*runningContainer, error) {
	for _, pod := range pods {
		list, err := env.CRI.Containers(ctx, pod.GetId())
		if err != nil {
			return nil, err
		}
		for _, c := range list {
			if c.GetState() == cri.ContainerState_CONTAINER_RUNNING {
				return &runningContainer{c.GetId(), pod, time.Unix(0, c.GetCreatedAt())}, nil
			}
		}
	}
	return nil, nil
}

// runningStaticPod returns the running container of a static Pod, or nil if there is none.
func runningStaticPod(ctx context.Context, env *resource.Env, name string) (*runningContainer, error) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	pods, err := resource.StaticPods(ctx, env, name)
	if err != nil {
		return nil, err
	}
	return runningIn(ctx, env, pods...)
}

// suspended reports whether a signal has stopped the process of a container.
func suspended(env *resource.Env, container string) bool {
	p, found := resource.ContainerProcess(env, container)
	return found && p.Suspended(env)
}
