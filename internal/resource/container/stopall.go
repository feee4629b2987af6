package container

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// StopAll stops all containers with their grace periods, and etcd last. It ignores errors, because it precedes a
// reboot. The kubelet must be stopped, or it restarts the containers.
func StopAll(ctx context.Context, env *resource.Env) { stopGracefully(ctx, env) }
