package v1alpha1

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// OwnRegistry configures the cluster's own image registry, which is served by the hosts with the registry role.
type OwnRegistry struct {
	// Address is the DNS name or IP address used in image names. All nodes must be able to reach the registry there.
	// The default is endpoint.address, so this field is required if endpoint.kind is local.
	Address string `json:"address,omitempty"`
	// Port of the registry, at address and on each registry host; 5000 by default.
	Port int `json:"port,omitempty"`
	// DataDir is the directory for images; /var/lib/kubewright-registry by default. Kubewright never deletes the
	// images, even in a reset.
	DataDir string `json:"dataDir,omitempty"`
	// Public lets anyone who can reach the registry pull without a login. If it is not set, pulls require a login,
	// but a public registry from an earlier release stays so while "kubewright status" fails.
	Public *bool `json:"public,omitempty"`
	// Users can pull all images. At least one is required. The first is an administrator, and "kubewright bundle push"
	// uses its login.
	Users []RegistryUser `json:"users,omitempty"`
	// PullCredentials define the read-only user that nodes log in as. By default, Kubewright generates one.
	PullCredentials *Credentials `json:"pullCredentials,omitempty"`
	// MirrorOf lists the registries for which nodes try this registry first. The default covers the bundle's images:
	// docker.io, ghcr.io, kubewright.dev and registry.k8s.io. With Docker, which can mirror only Docker Hub, it is
	// docker.io. Use [] for none.
	MirrorOf []string `json:"mirrorOf,omitempty"`
}

const defaultRegistryDir = "/var/lib/kubewright-registry"

// plainPath matches paths that need no quoting in a systemd unit.
var plainPath = lazyRegexp(`^[A-Za-z0-9_./-]+$`)

// HasRegistry reports whether any host has the registry role.
func (c *Cluster) HasRegistry() bool {
	return slices.ContainsFunc(c.Hosts, func(h Host) bool { return slices.Contains(h.Roles, RegistryRole) })
}

// Host returns the registry's host as it appears in image names, including the port unless it is 443.
func (r OwnRegistry) Host() string {
	return strings.TrimSuffix(net.JoinHostPort(r.Address, strconv.Itoa(r.Port)), ":443")
}

// Logins iterates over all of the registry's users, with the path of the field that defines each.
func (r OwnRegistry) Logins(yield func(field string, c Credentials) bool) {
	for i, u := range r.Users {
		if !yield(fmt.Sprintf("registry.users[%d]", i), u.Credentials()) {
			return
		}
	}
	if r.PullCredentials != nil {
		yield("registry.pullCredentials", *r.PullCredentials)
	}
}

func (r *OwnRegistry) setDefaults(c *Cluster) {
	if !c.HasRegistry() {
		return
	}
	r.Address = cmp.Or(r.Address, c.Endpoint.Address)
	r.Port = cmp.Or(r.Port, 5000)
	r.DataDir = cmp.Or(r.DataDir, defaultRegistryDir)
	if r.MirrorOf == nil && c.Runtime.Name == Docker {
		r.MirrorOf = []string{"docker.io"}
	} else if r.MirrorOf == nil {
		r.MirrorOf = []string{"docker.io", "ghcr.io", "kubewright.dev", "registry.k8s.io"}
	}
}

// checkOwnRegistry validates the registry section. stated is the cluster as the file states it; most checks use a copy
// with the defaults filled in.
func (v *validation) checkOwnRegistry(stated *Cluster) {
	c := *stated
	c.Hosts = v.hosts
	c.setKubernetesDefaults()
	if !c.HasRegistry() {
		if (len(c.Registry.Users) > 0 || c.Registry.Address != "") && !v.hostsIncomplete {
			v.reject("registry", "a host with that role; configure external registries in registries",
				"no host has the role %s", RegistryRole)
		}
		return
	}

	v.between("registry.port", stated.Registry.Port, 1, 65535)
	v.checkRegistryAddress(&c)
	v.checkRegistryPort(&c)
	v.checkRegistryDir(&c)
	registry := c.Registry
	if len(registry.Users) == 0 {
		v.wrongOrMissing("registry.users", "", "at least one, such as {username: admin, passwordFile: password}")
	}

	usernameTaken := map[string]bool{}
	for field, login := range registry.Logins {
		v.checkCredentials(field, login)
		v.matches(field+".username", login.Username, userName, "letters, digits, and _ . -, at most 32")
		if usernameTaken[login.Username] {
			v.reject(field+".username", "", "%s is given twice", login.Username)
		}
		if login.Username != "" { // a missing name is not also a duplicate
			usernameTaken[login.Username] = true
		}
	}

	v.checkRegistryAccess(registry)

	for i, host := range registry.MirrorOf {
		if at := fmt.Sprintf("registry.mirrorOf[%d]", i); !registryHost().MatchString(host) || host == registry.Host() {
			v.wrongOrMissing(at, withoutSecrets(host), "the host of another registry, such as quay.io")
		} else if slices.Contains(registry.MirrorOf[:i], host) {
			v.reject(at, "", "%s is given twice", host)
		}
	}

	if i := slices.IndexFunc(c.Registries, func(o Registry) bool { return o.Host == registry.Host() }); i >= 0 {
		v.reject(fmt.Sprintf("registries[%d].host", i), "no entry for it: nodes get its CA and credentials automatically",
			"%s is the cluster's own registry", registry.Host())
	}
}

// checkRegistryAddress checks that the registry's address, which defaults to endpoint.address, can be used in image
// names and is not the API's name.
func (v *validation) checkRegistryAddress(c *Cluster) {
	const field, want = "registry.address", "a DNS name with a dot, or an IPv4 address, where the registry is reachable"
	address := c.Registry.Address
	ip, _ := netip.ParseAddr(address) // the zero value for a DNS name
	// Without a dot, runtimes could read the first part of an image name as a namespace on Docker Hub.
	fitsImageName := dnsName().MatchString(address) && isAddressOrName(address) && strings.Contains(address, ".")
	switch {
	case !v.isSet(field) && v.hasProblem("endpoint"):
		// The address comes from the endpoint, whose problem is already reported.
	case address == "":
		v.reject(field, want+", or endpoint.kind: keepalived",
			"it is missing, and an endpoint of kind local has no address that users could push to")
	case strings.EqualFold(address, c.Endpoint.Name):
		v.reject(field, "another DNS name of the load balancer, or its IPv4 address",
			"%s is the API endpoint's name, so the registry's certificate could be used to impersonate the API", address)
	case ip.Is6():
		v.reject(field, want, "%s is an IPv6 address, which some runtimes do not accept in image names", address)
	case !fitsImageName || ip.IsLoopback() || ip.IsUnspecified():
		v.wrongOrMissing(field, withoutSecrets(address), cmp.Or(addressHint(address, "registry.port"), want))
	}
}

func (v *validation) checkRegistryPort(c *Cluster) {
	port := c.Registry.Port
	portUsers := map[int]string{HealthPort: "the load balancer health check", MonitoringPort: "monitoring",
		SignerPort: "certificate renewal", c.Endpoint.Port: "the endpoint", c.APIServer.Port: "API servers"}
	maps.Copy(portUsers, takenPorts)
	switch usedBy, inUse := portUsers[port]; {
	case inUse:
		v.reject("registry.port", "another port", "port %d is used by %s", port, usedBy)
	case c.isNodePort(port):
		v.reject("registry.port", "another port", "port %d is in the NodePort range, 30000 to 32767", port)
	default:
		v.checkPortsFree(c, "the registry", port)
	}
}

// checkRegistryDir keeps images out of the directories that a reset empties.
func (v *validation) checkRegistryDir(c *Cluster) {
	const field = "registry.dataDir"
	dir := c.Registry.DataDir
	if v.checkDedicatedDirectory(field, dir, defaultRegistryDir); v.hasProblem(field) {
		return
	}
	v.matches(field, dir, plainPath, "a path of letters, digits, and _ . -")
	for _, other := range c.directoriesOfReset() {
		if other != "" && (strings.HasPrefix(dir+"/", other+"/") || strings.HasPrefix(other, dir+"/")) {
			v.reject(field, "a dedicated directory", "%s overlaps with %s, which a reset empties", dir, other)
			return
		}
	}
}

// directoriesOfReset returns the directories that a reset empties. An unused one is "".
func (c *Cluster) directoriesOfReset() []string {
	dirs := []string{c.Etcd.DataDir, c.Etcd.Events.DataDir, "/var/lib/kubelet", "/var/lib/kubewright"}
	for _, h := range c.Hosts {
		dirs = append(dirs, c.RuntimeOf(h).Root, c.KubeletOf(h).RootDir)
	}
	return dirs
}
