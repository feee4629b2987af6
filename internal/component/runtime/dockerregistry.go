package runtime

import (
	"maps"
	"net/url"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	dockerHub = "docker.io"
	// dockerCAsDir is read for each pull.
	dockerCAsDir = "/etc/docker/certs.d"
)

// dockerMirror returns the host of a mirror and whether Docker can use it.
func dockerMirror(of cluster.Registry, mirror string) (host string, usable bool) {
	u, err := url.Parse(mirror)
	if err != nil || !v1alpha1.DockerUsesMirror(of.Host, u) {
		return "", false
	}
	return u.Host, true
}

func dockerMirrors(c *cluster.Cluster) []string {
	list := []string{}
	for _, r := range c.Registries {
		for _, m := range r.Mirrors {
			if _, usable := dockerMirror(r, m); usable {
				list = append(list, m)
			}
		}
	}
	return list
}

func dockerCAsPath(registry, server string) string {
	return dockerCAsDir + "/" + server + "/" + registry + ".crt"
}

// dockerCAs returns the resources for registry CA certificates. There is a directory for each host that Docker connects
// to, and each file is named after its registry.
func dockerCAs(c *cluster.Cluster) []resource.Resource {
	byPath := map[string]resource.Resource{dockerCAsDir: files.Directory{Path: dockerCAsDir}}
	for _, r := range c.Registries {
		hosts := []string{r.Host}
		for _, m := range r.Mirrors {
			if host, usable := dockerMirror(r, m); usable {
				hosts = append(hosts, host)
			}
		}

		for _, host := range hosts {
			dir := dockerCAsDir + "/" + host
			if file := dockerCAsPath(r.Host, host); len(r.CAs) > 0 {
				byPath[dir] = files.Directory{Path: dir}
				byPath[file] = files.NewFile(file, string(r.CAs))
			}
			if link := dir + "/" + r.Host + "-host.crt"; r.HostCAs != "" {
				byPath[dir] = files.Directory{Path: dir}
				byPath[link] = files.Link{Path: link, Target: r.HostCAs}
			}
		}
	}

	var list []resource.Resource
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		list = append(list, byPath[path])
	}
	return list
}

// dockerClientKey returns the client certificate and key with which Docker logs in to the cluster's own registry as a
// mirror. They belong in a directory from dockerCAs.
func dockerClientKey(c *cluster.Cluster) []resource.Resource {
	own := c.NodeLogin()
	if own.Credentials == nil {
		return nil
	}
	certificate, key := registry.ClientKeyPair(own.Password)
	stem := dockerCAsDir + "/" + own.Host + "/kubewright"
	return []resource.Resource{loginFile(c, stem+".key", string(key)), loginFile(c, stem+".cert", string(certificate))}
}

// kubeletLogins returns the file with registry credentials. The kubelet reads it and sends the credentials with each
// pull, because the Docker daemon stores none. Of the paths that the kubelet searches (pkg/credentialprovider in
// Kubernetes), this one belongs neither to a user nor to the kubelet.
func kubeletLogins(c *cluster.Cluster) []resource.Resource {
	logins := map[string]any{}
	for _, r := range c.Registries {
		if r.Credentials == nil {
			continue
		}
		host := r.Host
		if host == dockerHub {
			host = "https://index.docker.io/v1/"
		}
		logins[host] = map[string]string{"username": r.Credentials.Username, "password": r.Password}
	}

	if len(logins) == 0 {
		return nil
	}
	f := loginFile(c, "/.docker/config.json", dockerJSON(map[string]any{"auths": logins}))
	return []resource.Resource{files.Directory{Path: "/.docker", Mode: 0o700}, f}
}
