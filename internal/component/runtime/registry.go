package runtime

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// registriesDir has a directory for each registry. containerd reads it for each pull, so changes need no restart.
const registriesDir = "/etc/containerd/certs.d"

func registryDir(r cluster.Registry) string { return registriesDir + "/" + r.Host }

// containerdCAsPath returns the path of a registry's CA certificates on hosts.
func containerdCAsPath(r cluster.Registry) string { return registryDir(r) + "/authorities.pem" }

// registries returns the resources for containerd's registry configuration (docs/hosts.md in containerd). f holds
// the facts of the host.
func registries(c *cluster.Cluster, f facts.Host) []resource.Resource {
	list := []resource.Resource{files.Directory{Path: registriesDir}}
	byHost := map[string]cluster.Registry{}
	for _, r := range c.Registries {
		byHost[r.Host] = r
	}

	for _, r := range c.Registries {
		list = append(list, files.Directory{Path: registryDir(r)})
		if len(r.CAs) > 0 {
			list = append(list,
				files.File{Path: containerdCAsPath(r), Digest: resource.DigestOf(r.CAs), Content: r.CAs})
		}
		// The new or the old content may contain a password.
		hosts := loginFile(c, registryDir(r)+"/hosts.toml", hostsTOML(r, byHost))
		hosts = hosts.KeepingAdditions(additions.RegistryHosts)
		// The tables of a file that Kubewright takes over hold the settings that the cluster file now has. As
		// additions, they would keep an old password or skip_verify in effect.
		hosts.Own.DropsAdditions = !f.Kubernetes.Joined || f.Kubernetes.Adoption != ""
		list = append(list, hosts)
	}
	return append(list, containerd.LoginCopies{Dir: registriesDir + "/_backup"})
}

// loginFile returns a file whose content depends on the passwords with which nodes pull images.
func loginFile(c *cluster.Cluster, path, content string) files.File {
	f := files.NewFile(path, content).AsSecret(c.Has(cluster.RegistryLogins))
	f.Random = c.NodePasswordIsNew
	return f
}

// hostsTOML returns the hosts.toml for a registry. The settings before the first host table apply to the registry
// itself, whose address containerd derives from its name. A mirror that is also a registry in the cluster file uses
// that entry's CAs and credentials. A registry's credentials are never sent to another host.
//
// A fixed Authorization header would hide a Pod's imagePullSecrets, which containerd sends only after a 401. However,
// containerd tries the next host after any failure. A host with credentials is therefore listed twice: first with the
// header, then without.
func hostsTOML(registry cluster.Registry, byHost map[string]cluster.Registry) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	writeLoginTable := func(address string, entry cluster.Registry, writeSettings func()) {
		if entry.Credentials == nil {
			return
		}
		table := "host." + quote(address+additions.LoginSuffix) // containerd drops the fragment
		line("\n[%s]", table)
		writeSettings()
		line("\n[%s.header]", table)
		line("Authorization = %s", quote(basic(entry)))
	}

	line(files.Header + ": change registries in the cluster file.")
	line("%s = [%s]", additions.OwnMirrorsKey, strings.Join(lists.Map(registry.Mirrors, quote), ", "))
	writeTLSSettings(line, []cluster.Registry{registry}, registry.Insecure)
	listedMirrors := map[string]bool{}
	for _, mirror := range registry.Mirrors {
		mirrorURL, err := url.Parse(mirror)
		if err != nil || listedMirrors[mirror] {
			continue // a duplicate; parsing cannot fail, because the cluster file was validated
		}

		listedMirrors[mirror] = true
		mirrorEntry, hasEntry := byHost[mirrorURL.Host]
		writeSettings := func() {
			line(`capabilities = ["pull", "resolve"]`)
			if strings.HasPrefix(mirrorURL.Path, "/v2/") {
				line("override_path = true") // the path already includes the API root, as with Harbor proxies
			}
			if mirrorURL.Scheme == "https" { // with TLS settings, containerd would try https for an http mirror
				entries := []cluster.Registry{registry}
				if hasEntry && mirrorEntry.Host != registry.Host {
					entries = append(entries, mirrorEntry)
				}
				writeTLSSettings(line, entries, mirrorEntry.Insecure)
			}
		}

		writeLoginTable(mirror, mirrorEntry, writeSettings)
		line("\n[host.%s]", quote(mirror))
		writeSettings()
	}

	address, unverified := serverOf(registry.Host)
	if listedMirrors[address] {
		address += "#server" // the registry is also listed as its own mirror
	}
	writeLoginTable(address, registry, func() {
		writeTLSSettings(line, []cluster.Registry{registry}, registry.Insecure || unverified)
	})
	return b.String()
}

// serverOf returns containerd's default URL for a registry, and whether containerd skips certificate verification there
// (ConfigureHosts in its core/remotes/docker/config). For an unverified http URL, containerd tries https first.
func serverOf(host string) (address string, unverified bool) {
	name, port, _ := strings.Cut(host, ":")
	switch {
	case host == "docker.io":
		return "https://registry-1.docker.io", false
	case name != "localhost" && !net.ParseIP(name).IsLoopback():
		return "https://" + host, false
	case port == "" || port == "443":
		return "https://" + host, true
	}
	return "http://" + host, port != "80"
}

// writeTLSSettings writes the TLS verification settings for a host in hosts.toml, using line: the CAs of all the given
// registries, and skip_verify if insecure is true.
func writeTLSSettings(line func(string, ...any), registries []cluster.Registry, insecure bool) {
	var paths []string
	for _, r := range registries {
		if len(r.CAs) > 0 {
			paths = append(paths, quote(containerdCAsPath(r)))
		}
		if r.HostCAs != "" {
			paths = append(paths, quote(r.HostCAs))
		}
	}

	if len(paths) > 0 {
		line("ca = [%s]", strings.Join(paths, ", "))
	}
	if insecure {
		line("skip_verify = true")
	}
}

// basic returns the Authorization header value for basic authentication (RFC 7617). containerd also sends it to the
// token server.
func basic(r cluster.Registry) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(r.Credentials.Username+":"+r.Password))
}

// AffectedRegistries returns the hosts of the registries whose pulls may depend on the changed resources, given by
// their IDs. If a registry setting changed, these are the registry that its path names, which may have left the cluster
// file, and all registries in the file, which may use that registry as a mirror.
func AffectedRegistries(c *cluster.Cluster, changed []string) (hosts []string) {
	for _, id := range changed {
		for _, path := range []string{registriesDir + "/", crioCAsDir + "/", dockerCAsDir + "/", crioRegistriesPath,
			crioLoginsPath, facts.DockerConfig} {
			rest, matches := strings.CutPrefix(id, files.File{Path: path}.ID().String())
			if !matches {
				continue
			}
			// Below the directories, the first path element is a registry's host.
			if host, _, inHostDir := strings.Cut(rest, "/"); inHostDir {
				hosts = lists.AppendNew(hosts, host)
			}
			for _, r := range c.Registries {
				hosts = lists.AppendNew(hosts, r.Host)
			}
		}
	}
	return hosts
}
