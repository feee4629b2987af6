package container

import (
	"context"
	"slices"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// HandlerUse holds the sorted names of a runtime's handlers, except those that every runtime provides.
type HandlerUse struct {
	// InUse lists the handlers that running Pods use, and Idle the others.
	InUse, Idle []string
}

// Handlers asks the runtime which handlers it has, and which of them are in use. Pods that name no handler use
// defaultHandler, which may be empty.
func Handlers(ctx context.Context, env *resource.Env, defaultHandler string) (HandlerUse, error) {
	pods, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return HandlerUse{}, err
	}
	var used []string
	for _, p := range pods {
		name := p.GetRuntimeHandler()
		if name == "" || name == "docker" { // the second is cri-dockerd's name for its default
			name = defaultHandler
		}
		if p.GetState() == cri.PodSandboxState_SANDBOX_READY {
			used = append(used, name)
		}
	}

	// A handler that the runtime has already lost cannot be taken away. Not every runtime lists its handlers.
	loaded, _ := env.CRI.Handlers(ctx)
	if len(loaded) == 0 {
		loaded = used
	}

	var use HandlerUse
	for _, name := range slices.Compact(slices.Sorted(slices.Values(loaded))) {
		switch {
		case name == "" || name == "runc" || name == "io.containerd.runc.v2": // Docker lists the last
		case slices.Contains(used, name):
			use.InUse = append(use.InUse, name)
		default:
			use.Idle = append(use.Idle, name)
		}
	}
	return use, nil
}
