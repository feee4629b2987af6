package agent

import (
	"encoding/json"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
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
	}
	d := facts.Docker{External: true, Unreachable: facts.DockerUnit + " is " + unit.Active}
	if unit.Active == "active" { // or a question would start it, by docker.socket
		d = docker.API(facts.DockerSocket).Describe(g.ctx)
	}
	config := g.content(container.ConfigPath)
	d.ContainerdRoot, d.ContainerdBundled = containerdRoot(string(config)), container.RootIn(config) != ""
	return d
}

// containerdRoot is the directory of containerd's data by a config.toml that anybody wrote.
func containerdRoot(config string) string {
	for line := range strings.Lines(config) {
		key, value, _ := strings.Cut(line, "=")
		key, value = strings.Trim(key, " \t\"'"), strings.TrimSpace(value)
		if strings.HasPrefix(key, "[") { // plugins have roots of their own
			break
		}
		if key != "root" || value == "" {
			continue
		}
		if root, _, _ := strings.Cut(value[1:], value[:1]); root != "" {
			return path.Clean(root)
		}
	}
	return "/var/lib/containerd"
}
