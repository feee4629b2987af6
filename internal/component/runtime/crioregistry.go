package runtime

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	crioRegistriesPath = "/etc/crio/registries.conf"
	crioLoginsPath     = "/etc/crio/auth.json"
	// crioCAsDir is hard-coded in CRI-O, which reads it and the credentials for each pull.
	crioCAsDir = "/etc/containers/certs.d"
)

// crioMirror is a mirror in CRI-O's terms, which identifies it by an image name prefix instead of a URL.
type crioMirror struct {
	host, location string
	http           bool
}

// crioMirrors returns the mirrors of a registry that CRI-O can use, and the URLs of those that it cannot. A single
// invalid mirror would make all pulls fail.
func crioMirrors(r cluster.Registry) (mirrors []crioMirror, unusable []string) {
	for n, address := range r.Mirrors {
		u, err := url.Parse(address)
		if err != nil || slices.Contains(r.Mirrors[:n], address) {
			continue // a duplicate; parsing cannot fail, because the cluster file was validated
		}
		if location, usable := v1alpha1.CRIOMirrorLocation(u); usable {
			mirrors = append(mirrors, crioMirror{host: u.Host, location: location, http: u.Scheme == "http"})
		} else {
			unusable = append(unusable, address)
		}
	}
	return mirrors, unusable
}

// crioRegistries returns registries.conf (containers-registries.conf(5)). A mirror that is also listed as a registry in
// the cluster file uses that entry's settings.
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

// crioLogins returns the registry credentials that CRI-O uses if a Pod has no pull secret for a registry
// (containers-auth.json(5)).
func crioLogins(c *cluster.Cluster) files.File {
	logins := map[string]any{}
	for _, r := range c.Registries {
		if r.Credentials != nil {
			// base64 in JSON
			logins[r.Host] = map[string][]byte{"auth": []byte(r.Credentials.Username + ":" + r.Password)}
		}
	}
	content, _ := json.Marshal(map[string]any{"auths": logins}) // cannot fail for these types
	return loginFile(c, crioLoginsPath, string(content)+"\n")
}

// crioCAsPath returns the path of a registry's CA certificates for one server, which is the registry itself or one of
// its mirrors.
func crioCAsPath(registry, server string) string {
	return crioCAsDir + "/" + server + "/kubewright_" + registry + ".crt"
}

// crioCAs returns the resources that make CRI-O trust each registry's CAs for the registry and its mirrors. CRI-O skips
// a link whose target does not exist yet.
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
			if r.HostCAs != "" { // the path of a CA file that is already on the host
				byDir[dir] = append(byDir[dir], files.Link{Path: crioCAsPath(r.Host+"_host", host), Target: r.HostCAs})
			}
		}
	}

	list := []resource.Resource{files.Directory{Path: crioCAsDir}}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		list = append(list, files.Directory{Path: dir})
		list = append(list, byDir[dir]...)
	}
	return list
}
