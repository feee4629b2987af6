package renewal

import (
	"context"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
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
	return slices.ContainsFunc(pods, func(pod *cri.PodSandbox) bool {
		return container.RunsLongerThan(ctx, env, pod, maxUptime)
	})
}
