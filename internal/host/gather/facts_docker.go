package gather

import (
	"encoding/json"
	"path"
	"strings"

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
	// removed packages leave init scripts behind
	case unit.Load != "loaded" || !unit.Runs() && !g.hasProgram("dockerd"):
		return facts.Docker{}
	}
	d := facts.Docker{External: true, Unreachable: facts.DockerUnit + " is " + unit.Active}
	if unit.Active == "active" { // otherwise the query would start Docker through docker.socket
		d = docker.API(facts.DockerSocket).Describe(g.ctx)
	}
	config := g.content(container.ConfigPath)
	d.ContainerdRoot, d.ContainerdBundled = containerdRoot(string(config)), container.RootIn(config) != ""
	return d
}

// containerdRoot returns containerd's data directory from a config.toml, which need not be Kubewright's.
func containerdRoot(config string) string {
	for line := range strings.Lines(config) {
		key, value, _ := strings.Cut(line, "=")
		key, value = strings.Trim(key, " \t\"'"), strings.TrimSpace(value)
		if strings.HasPrefix(key, "[") { // plugin sections have their own root keys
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
