package gather

import (
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

// addHandlers adds the runtime's handlers, and those that other programs have added. It ignores errors, because a
// broken runtime must not block its own repair.
func (g *gatherer) addHandlers(k *facts.Kubernetes) {
	format := settings.Format(k.Runtime)
	config := map[settings.Format]string{settings.Containerd: container.ConfigPath, settings.CRIO: crio.ConfigPath,
		settings.Docker: facts.DockerConfig}[format]
	defaultHandler, _ := format.AddedDefault(g.env, config)
	use, _ := container.Handlers(g.ctx, g.env, defaultHandler)
	k.HandlersInUse = use.InUse
	k.IdleHandlers = use.Idle
	if len(use.InUse)+len(use.Idle) == 0 {
		return
	}

	// The drop-ins from the cluster file stay only as long as it lists them.
	var ownFiles []string
	recorded, _ := owned.Installed(g.env.Files)
	for _, r := range recorded {
		if file, isFile := r.(files.File); isFile {
			ownFiles = append(ownFiles, file.Path)
		}
	}

	k.AddedHandlers, _ = format.AddedHandlers(g.env, config, ownFiles)
}
