package runtime

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// registriesDir has a directory for each registry, in which containerd and CRI-O look when they pull from it: no
// restart is needed.
const registriesDir = "/etc/containerd/certs.d"

func registryDir(r cluster.Registry) string { return registriesDir + "/" + r.Host }

// containerdCAsPath is where hosts have the certificates that a registry is trusted by.
func containerdCAsPath(r cluster.Registry) string { return registryDir(r) + "/authorities.pem" }

// registries are what is to be known of them (docs/hosts.md of containerd).
func registries(c *cluster.Cluster) []resource.Resource {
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
		f := files.NewFile(registryDir(r)+"/hosts.toml", hosts(r, byHost))
		f.Mode, f.Secret = 0o600, true // there may be a password in it, or was before
		list = append(list, f)
	}
	return list
}

// hosts is the hosts.toml of a registry. The registry itself is what stands before the first host; where it is,
// containerd knows. A mirror that is a registry of the cluster file itself is reached as is said there, too: with its
// CAs and credentials. The credentials of a registry are for nobody else.
//
// A fixed header hides a Pod's imagePullSecrets, which containerd sends only after a 401. But it asks the next host
// after any refusal. So what has a login is listed twice: with the header, then without.
func hosts(r cluster.Registry, byHost map[string]cluster.Registry) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	withLogin := func(address string, of cluster.Registry, settings func()) {
		if of.Credentials == nil {
			return
		}
		table := "host." + quote(address+"#login") // keys have to differ; containerd drops the fragment
		line("\n[%s]", table)
		settings()
		line("\n[%s.header]", table)
		line("Authorization = %s", quote(basic(of)))
	}
	line("# Kubewright wrote this, and writes it again when it is changed here: change registries in the cluster file.")
	trust(line, []cluster.Registry{r}, r.Insecure)
	seen := map[string]bool{}
	for _, m := range r.Mirrors {
		u, err := url.Parse(m)
		if err != nil || seen[m] {
			continue // the cluster file was checked
		}
		seen[m] = true
		own, known := byHost[u.Host]
		settings := func() {
			line(`capabilities = ["pull", "resolve"]`)
			if strings.HasPrefix(u.Path, "/v2/") {
				line("override_path = true") // it is the path of the API already, as proxies of Harbor have it
			}
			if u.Scheme == "https" { // with something to trust, containerd would try https where http was asked for
				of := []cluster.Registry{r}
				if known && own.Host != r.Host {
					of = append(of, own)
				}
				trust(line, of, own.Insecure)
			}
		}
		withLogin(m, own, settings)
		line("\n[host.%s]", quote(m))
		settings()
	}
	address, unverified := serverOf(r.Host)
	if seen[address] {
		address += "#server" // it is its own mirror, too
	}
	withLogin(address, r, func() { trust(line, []cluster.Registry{r}, r.Insecure || unverified) })
	return b.String()
}

// serverOf is where containerd looks for a registry by itself, and whether it takes any certificate there
// (ConfigureHosts in its core/remotes/docker/config). With http and unverified, it tries https first.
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

// trust says by whose certificates a host is known.
func trust(line func(string, ...any), of []cluster.Registry, insecure bool) {
	var paths []string
	for _, r := range of {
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

// basic is the value of a header by which one logs in (RFC 7617). containerd gives it to the server that makes tokens,
// too.
func basic(r cluster.Registry) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(r.Credentials.Username+":"+r.Password))
}
