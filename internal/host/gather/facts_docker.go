package gather

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
)

// docker determines whether the host has the bundled Docker, an external one or none, given the state of the Docker
// unit.
func (g *gatherer) docker(unit resource.UnitState) facts.Docker {
	switch {
	case g.exists(facts.DockerHome) || g.exists(facts.UnitDir+"/"+facts.DockerContainerdUnit):
		var config struct {
			Root string `json:"data-root"`
		}
		_ = json.Unmarshal(g.content(facts.DockerConfig), &config) // apply rewrites a damaged file
		return facts.Docker{Bundled: true, Root: config.Root}
	// A loaded unit alone proves nothing, because removed packages leave init scripts behind.
	case unit.Load != "loaded" || (!unit.Runs() && !g.hasProgram("dockerd")):
		return facts.Docker{}
	}

	d := facts.Docker{External: true, Unreachable: facts.DockerUnit + " is " + unit.Active}
	if unit.Active == "active" { // otherwise the query would start Docker through docker.socket
		d = docker.API(facts.DockerSocket).Describe(g.ctx)
	}
	d.ContainerdRoot, d.ContainerdBundled = container.RootIn(g.content(container.ConfigPath))
	return d
}
