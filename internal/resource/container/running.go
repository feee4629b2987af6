package container

import (
	"context"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// RunningContainer is the running container of a Pod that has only one.
type RunningContainer struct {
	ID      string
	Pod     *cri.PodSandbox
	Created time.Time
}

// RunningIn returns the first running container in the given sandboxes, or nil if there is none.
func RunningIn(ctx context.Context, env *resource.Env, pods ...*cri.PodSandbox) (*RunningContainer, error) {
	for _, pod := range pods {
		list, err := env.CRI.Containers(ctx, pod.GetId())
		if err != nil {
			return nil, err
		}
		for _, c := range list {
			if c.GetState() == cri.ContainerState_CONTAINER_RUNNING {
				return &RunningContainer{ID: c.GetId(), Pod: pod, Created: time.Unix(0, c.GetCreatedAt())}, nil
			}
		}
	}
	return nil, nil
}

// RunsLongerThan reports whether a sandbox has a running container that is older than age. It reports false on errors.
func RunsLongerThan(ctx context.Context, env *resource.Env, pod *cri.PodSandbox, age time.Duration) bool {
	containers, _ := env.CRI.Containers(ctx, pod.GetId())
	return slices.ContainsFunc(containers, func(c *cri.Container) bool {
		return c.GetState() == cri.ContainerState_CONTAINER_RUNNING &&
			env.Kernel.Now().Sub(time.Unix(0, c.GetCreatedAt())) > age
	})
}
