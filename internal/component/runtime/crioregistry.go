package runtime

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

const (
	crioRegistriesPath = "/etc/crio/registries.conf"
	crioLoginsPath     = "/etc/crio/auth.json"
	// crioCAsDir cannot be chosen. CRI-O reads it, and the logins, for each pull.
	crioCAsDir = "/etc/containers/certs.d"
)

// imagePrefix is how the name of an image can begin: a host with a dot or a port, and a part of a repository.
var imagePrefix = regexp.MustCompile(`^(localhost|[a-zA-Z0-9-]+[.:][a-zA-Z0-9.:-]+)` +
	`(/[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*)*$`)

// crioMirror is a mirror as CRI-O knows it: not by a URL, but by how the names of its images begin.
type crioMirror struct {
	host, location string
	http           bool
}

// crioMirrors are those of a registry, and the URLs that CRI-O cannot ask. One invalid mirror would fail all pulls.
func crioMirrors(r cluster.Registry) (mirrors []crioMirror, unusable []string) {
	for n, address := range r.Mirrors {
		u, err := url.Parse(address)
		if err != nil || slices.Contains(r.Mirrors[:n], address) {
			continue // the cluster file was checked
		}
		project, ofAPI := strings.CutPrefix(u.Path+"/", "/v2/")
		m := crioMirror{u.Host, strings.TrimRight(u.Host+"/"+project, "/"), u.Scheme == "http"}
		if !ofAPI && m.location != m.host || !imagePrefix.MatchString(m.location) {
			unusable = append(unusable, address)
		} else {
			mirrors = append(mirrors, m)
		}
	}
	return mirrors, unusable
}

// crioRegistries is registries.conf (containers-registries.conf(5)). A mirror that is a registry of the cluster file
// itself is reached as is said there.
func crioRegistries(c *cluster.Cluster) files.File {
	insecure := map[string]bool{}
	for _, r := range c.Registries {
		insecure[r.Host] = r.Insecure
	}
	var b strings.Builder
	b.WriteString(crioHeader + `unqualified-search-registries = ["docker.io"]` + "\n")
	for _, r := range c.Registries {
		fmt.Fprintf(&b, "\n[[registry]]\nlocation = %s\ninsecure = %t\n", quote(r.Host), r.Insecure)
		mirrors, _ := crioMirrors(r)
		for _, m := range mirrors {
			fmt.Fprintf(&b, "\n[[registry.mirror]]\nlocation = %s\ninsecure = %t\n", quote(m.location),
				m.http || insecure[m.host])
		}
	}
	return files.NewFile(crioRegistriesPath, b.String())
}

// crioLogins are used where a Pod has no secret for a registry (containers-auth.json(5)).
func crioLogins(c *cluster.Cluster) files.File {
	logins := map[string]any{}
	for _, r := range c.Registries {
		if r.Credentials != nil {
			logins[r.Host] = map[string][]byte{"auth": []byte(r.Credentials.Username + ":" + r.Password)} // as base64
		}
	}
	content, _ := json.Marshal(map[string]any{"auths": logins}) // it cannot fail for these types
	f := files.NewFile(crioLoginsPath, string(content)+"\n")
	f.Mode, f.Secret = 0o600, true
	return f
}

// crioCAsPath is where hosts have the CAs of a registry for a server: itself, or a mirror of it.
func crioCAsPath(registry, server string) string {
	return crioCAsDir + "/" + server + "/kubewright_" + registry + ".crt"
}

// crioCAs has those of a registry trusted for it and its mirrors. CRI-O skips a link whose target is not there yet.
func crioCAs(c *cluster.Cluster) []resource.Resource {
	byDir := map[string][]resource.Resource{}
	for _, r := range c.Registries {
		hosts := map[string]bool{r.Host: true}
		mirrors, _ := crioMirrors(r)
		for _, m := range mirrors {
			hosts[m.host] = true
		}
		for host := range hosts {
			dir := crioCAsDir + "/" + host
			if len(r.CAs) > 0 {
				byDir[dir] = append(byDir[dir], files.NewFile(crioCAsPath(r.Host, host), string(r.CAs)))
			}
			if r.HostCAs != "" {
				byDir[dir] = append(byDir[dir], files.Link{Path: crioCAsPath(r.Host+"_host", host), Target: r.HostCAs})
			}
		}
	}
	list := []resource.Resource{files.Directory{Path: crioCAsDir}}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		list = append(append(list, files.Directory{Path: dir}), byDir[dir]...)
	}
	return list
}
