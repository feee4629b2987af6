package container

import (
	"context"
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
				return &RunningContainer{c.GetId(), pod, time.Unix(0, c.GetCreatedAt())}, nil
			}
		}
	}
	return nil, nil
}
