package gather

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/owned"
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
		if config.Root == "" {
			return facts.Docker{Bundled: true}
		}
		return facts.Docker{Bundled: true, Root: config.Root, UserContainers: g.userContainers(config.Root),
			UserVolumes: g.userVolumes(config.Root)}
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

// podLabel is the label that cri-dockerd gives to each container that it creates.
const podLabel = "io.kubernetes.docker.type"

// userContainers returns the names of the containers in Docker's data directory that do not belong to Pods. It reads
// the disk instead of the API, because a stopped or hanging Docker holds data too. A container with an unreadable
// configuration may be the user's, so it is listed by its ID.
func (g *gatherer) userContainers(root string) (names []string) {
	dir := path.Join(root, "containers")
	ids, err := g.env.Files.List(dir)
	if err != nil {
		return unlisted(dir, err)
	}

	for _, id := range ids {
		content, err := owned.ReadFile(g.env.Files, path.Join(dir, id, "config.v2.json"))
		if errors.Is(err, fs.ErrNotExist) { // Docker is creating or deleting the container
			continue
		}

		var config struct {
			Name   string
			Config struct{ Labels map[string]string }
		}
		_ = json.Unmarshal(content, &config) // an unreadable configuration has no name and no labels
		if config.Config.Labels[podLabel] == "" {
			names = append(names, cmp.Or(strings.TrimPrefix(config.Name, "/"), id))
		}
	}
	return firstDockerNames(names)
}

// anonymousVolume matches the names that Docker generates for volumes.
var anonymousVolume = regexp.MustCompile(`^[0-9a-f]{64}$`)

// userVolumes returns the named volumes in Docker's data directory. Pods get only anonymous volumes, from the VOLUME
// instructions of their images.
func (g *gatherer) userVolumes(root string) (names []string) {
	dir := path.Join(root, "volumes")
	entries, err := g.env.Files.List(dir)
	if err != nil {
		return unlisted(dir, err)
	}

	for _, name := range entries {
		if !anonymousVolume.MatchString(name) && g.exists(path.Join(dir, name, "_data")) {
			names = append(names, name)
		}
	}
	return firstDockerNames(names)
}

// unlisted returns the placeholder for the contents of a directory that cannot be listed, or nil if the directory does
// not exist. The error must not fail the host's facts, because a damaged Docker would then prevent every repair.
func unlisted(dir string, err error) []string {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []string{"data in " + dir + " (unreadable)"}
}

func firstDockerNames(names []string) []string {
	slices.Sort(names)
	return names[:min(len(names), facts.MaxDockerNames)]
}
