package renewal

import (
	"context"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// maxUptime is the uptime after which an API server is restarted. The API server connects to itself with a loopback
// certificate that it generates in memory at startup and that expires after three years
// (pkg/server/options/serving_with_loopback.go in k8s.io/apiserver v0.35 to v0.37). API servers that started together
// would all fail together.
const maxUptime = 2 * 365 * 24 * time.Hour

// ranTooLong reports whether the API server has exceeded maxUptime. It reports false on errors: the container runtime
// may not be up yet, which must not delay renewal, and there is a year left to check again.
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
