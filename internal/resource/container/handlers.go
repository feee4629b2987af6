package container

import (
	"context"
	"slices"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// HandlersInUse returns the sorted names of the runtime's handlers that running Pods use, except those that every
// runtime provides. Pods that name no handler use defaultHandler, which may be empty.
func HandlersInUse(ctx context.Context, env *resource.Env, defaultHandler string) ([]string, error) {
	pods, err := env.CRI.Pods(ctx, nil)
	var names []string
	for _, p := range pods {
		name := p.GetRuntimeHandler()
		if name == "" || name == "docker" { // the second is cri-dockerd's name for its default
			name = defaultHandler
		}
		isBuiltIn := name == "" || name == "runc"
		if p.GetState() == cri.PodSandboxState_SANDBOX_READY && !isBuiltIn {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, err
	}

	// A handler that the runtime has already lost cannot be taken away. Not every runtime lists its handlers.
	if loaded, _ := env.CRI.Handlers(ctx); len(loaded) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(loaded, name) })
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
