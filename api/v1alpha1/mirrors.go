package v1alpha1

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// imagePrefix matches a valid prefix of an image name: a host with a dot or a port, and optionally the start of a
// repository path.
var imagePrefix = lazyRegexp(`^(localhost|[a-zA-Z0-9-]+[.:][a-zA-Z0-9.:-]+)(/[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*)*$`)

// CRIOMirrorLocation returns the image name prefix by which CRI-O identifies a mirror, and reports whether CRI-O can
// use the mirror.
func CRIOMirrorLocation(mirror *url.URL) (location string, usable bool) {
	project, belowAPI := strings.CutPrefix(mirror.Path+"/", "/v2/")
	location = strings.TrimRight(mirror.Host+"/"+project, "/")
	return location, (belowAPI || location == mirror.Host) && imagePrefix().MatchString(location)
}

// DockerUsesMirror reports whether Docker can use a mirror of a registry. Docker supports mirrors only for Docker Hub,
// and always appends /v2/ to their paths.
func DockerUsesMirror(registry string, mirror *url.URL) bool {
	return registry == "docker.io" && !strings.HasPrefix(mirror.Path, "/v2/")
}

// runtimesInUse returns the container runtimes of the hosts that run a kubelet.
func (c *Cluster) runtimesInUse() map[string]bool {
	used := map[string]bool{}
	for _, h := range c.Hosts {
		if slices.ContainsFunc(h.Roles, func(r Role) bool { return r == ControlPlane || r == Etcd || r == Worker }) {
			used[c.RuntimeOf(h).Name] = true
		}
	}
	return used
}

// reviewMirrors warns about mirrors that the runtime of some host ignores, and refuses those that would get the
// password for Docker Hub.
func (v *validation) reviewMirrors(c *Cluster) {
	runtimeInUse := c.runtimesInUse()
	hasExternalDocker := slices.ContainsFunc(c.Hosts, func(h Host) bool {
		r := c.RuntimeOf(h)
		return r.Name == Docker && r.Docker.External
	})

	for i, r := range c.Registries {
		for n, mirror := range r.Mirrors {
			at := fmt.Sprintf("registries[%d].mirrors[%d]", i, n)
			u, err := url.Parse(mirror)
			if err != nil || v.hasProblem(at) {
				continue // checkRegistries has rejected it
			}

			if _, usable := CRIOMirrorLocation(u); runtimeInUse[CRIO] && !usable {
				v.warn(at, "a DNS name or IPv4 address with a dot or a port, and no path or /v2/PROJECT in lower case",
					"CRI-O ignores this mirror")
			}
			switch {
			case !runtimeInUse[Docker]: // the other cases concern only Docker
			case hasExternalDocker:
				v.warn(at, "the mirror in that Docker's daemon.json", "an external Docker ignores this mirror")
			case !DockerUsesMirror(r.Host, u):
				v.warn(at, "a mirror of docker.io without a /v2/ path", "Docker ignores this mirror")
			case r.Credentials != nil:
				v.refuseRisk(DockerMirrorLogin, at, "either mirrors or credentials",
					"Docker sends the password for docker.io to this mirror")
			}
		}
	}
}
