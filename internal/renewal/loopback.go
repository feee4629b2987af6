package renewal

import (
	"context"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// maxUptime of an API server. It talks to itself by a certificate that it makes in memory when it starts, and that
// lasts three years (pkg/server/options/serving_with_loopback.go of k8s.io/apiserver v0.35 to v0.37). Those that
// started together would fail together.
const maxUptime = 2 * 365 * 24 * time.Hour

// ranTooLong says whether an API server has to restart for that. Errors count as no: the runtime may not be up yet,
// which must not hold up renewal, and there is a year to ask again.
func ranTooLong(ctx context.Context, env *resource.Env, server resource.StaticPod) bool {
	if server.Name == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	pods, _ := resource.StaticPods(ctx, env, server.Name)
	for _, pod := range pods {
		containers, _ := env.CRI.Containers(ctx, pod.GetId())
		for _, c := range containers {
			if c.GetState() == cri.ContainerState_CONTAINER_RUNNING &&
				env.Kernel.Now().Sub(time.Unix(0, c.GetCreatedAt())) > maxUptime {
				return true
			}
		}
	}
	return false
}
