package container

import (
	"context"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// HandlerMark precedes the name of each handler that Kubewright writes to a runtime's configuration, on its own line.
const HandlerMark = "# From runtime.handlers: "

// HandlersInUse returns the sorted names of the marked handlers in a runtime's configuration that running Pods use.
func HandlersInUse(ctx context.Context, env *resource.Env, config string) (names []string, _ error) {
	if !strings.Contains(config, HandlerMark) {
		return nil, nil
	}
	pods, err := env.CRI.Pods(ctx, nil)
	for _, p := range pods {
		name := p.GetRuntimeHandler()
		if p.GetState() == cri.PodSandboxState_SANDBOX_READY && strings.Contains(config, HandlerMark+name+"\n") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
