package agent

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
)

// docker finds out whose Docker the machine has, by the state of its unit.
func (g *gathering) docker(unit resource.UnitState) facts.Docker {
	switch {
	case g.there(facts.DockerHome) || g.there(facts.UnitDir+"/"+facts.DockerContainerdUnit):
		var config struct {
			Root string `json:"data-root"`
		}
		_ = json.Unmarshal(g.content(facts.DockerConfig), &config) // a damaged one is written again
		return facts.Docker{Bundled: true, Root: config.Root}
	case unit.Load != "loaded" || !unit.Runs() && !g.hasProgram("dockerd"): // removed packages leave init scripts
		return facts.Docker{}
	case unit.Active != "active": // a question would start it, by docker.socket
		return facts.Docker{External: true, Unreachable: facts.DockerUnit + " is " + unit.Active}
	}
	return docker.API(facts.DockerSocket).Describe(g.ctx)
}
