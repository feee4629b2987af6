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

// OwnRegistry is the image registry that hosts with the role registry serve together.
type OwnRegistry struct {
	// Address in image names: a DNS name or IP address that leads to the registry from all nodes; endpoint.address by
	// default. An endpoint of kind local has none, so it is required then.
	Address string `json:"address,omitempty"`
	// Port at that address and on each of these hosts; 5000 by default.
	Port int `json:"port,omitempty"`
	// DataDir is the directory of images; /var/lib/kubewright-registry by default. Kubewright never deletes them, not
	// even in a reset.
	DataDir string `json:"dataDir,omitempty"`
	// Users may push, pull and delete; at least one. "kubewright bundle push" logs in as the first.
	Users []Credentials `json:"users,omitempty"`
	// PullCredentials make pulls need a login. They are one more user, who may only pull, and as whom nodes log in.
	// Without them, anybody who reaches the registry may pull.
	PullCredentials *Credentials `json:"pullCredentials,omitempty"`
	// MirrorOf are the registries whose images nodes look for here first; by default those of the bundle's images:
	// docker.io, ghcr.io, kubewright.dev and registry.k8s.io; with Docker, which mirrors no other, docker.io.
	// [] is none.
	MirrorOf []string `json:"mirrorOf,omitempty"`
}

const defaultRegistryDir = "/var/lib/kubewright-registry"

// plainPath needs no quoting in a unit of systemd.
var plainPath = form(`^[A-Za-z0-9_./-]+$`)

// HasRegistry says whether a host has the role registry.
func (c *Cluster) HasRegistry() bool {
	return slices.ContainsFunc(c.Hosts, func(h Host) bool { return slices.Contains(h.Roles, RegistryRole) })
}

// Host is the registry as it stands in image names.
func (r OwnRegistry) Host() string {
	return strings.TrimSuffix(net.JoinHostPort(r.Address, strconv.Itoa(r.Port)), ":443")
}

// Logins are all its users, by the fields that they stand in.
func (r OwnRegistry) Logins(yield func(field string, c Credentials) bool) {
	for i, u := range r.Users {
		if !yield(fmt.Sprintf("registry.users[%d]", i), u) {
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

func (v *validation) checkOwnRegistry(stated *Cluster) {
	c := *stated
	c.Hosts = v.hosts
	c.setKubernetesDefaults()
	if !c.HasRegistry() {
		if (len(c.Registry.Users) > 0 || c.Registry.Address != "") && !v.hasProblem("hosts") {
			v.say("registry", "hosts with that role; other registries belong in registries",
				"no host has the role %s", RegistryRole)
		}
		return
	}
	v.between("registry.port", stated.Registry.Port, 1, 65535)
	v.checkRegistryAddress(&c)
	v.checkRegistryPort(&c)
	v.checkRegistryDir(&c)
	r := c.Registry
	if len(r.Users) == 0 {
		v.wrongOrMissing("registry.users", "", "at least one, such as {username: admin, passwordFile: password}")
	}
	seen := map[string]bool{}
	for field, u := range r.Logins {
		v.checkCredentials(field, u)
		v.matches(field+".username", u.Username, userName, "letters, digits, and _ . -, at most 32")
		if seen[u.Username] {
			v.say(field+".username", "", "%s is given twice", u.Username)
		}
		seen[u.Username] = u.Username != ""
	}
	for i, host := range r.MirrorOf {
		if at := fmt.Sprintf("registry.mirrorOf[%d]", i); !registryHost().MatchString(host) || host == r.Host() {
			v.wrongOrMissing(at, withoutSecrets(host), "another registry as in image names, such as quay.io")
		} else if slices.Contains(r.MirrorOf[:i], host) {
			v.say(at, "", "%s is given twice", host)
		}
	}
	if i := slices.IndexFunc(c.Registries, func(o Registry) bool { return o.Host == r.Host() }); i >= 0 {
		v.say(fmt.Sprintf("registries[%d].host", i), "no entry for it: nodes get its CA and login anyway",
			"%s is the cluster's own registry", r.Host())
	}
}

func (v *validation) checkRegistryAddress(c *Cluster) {
	const field, want = "registry.address", "a DNS name with a dot or an IPv4 address that leads to the registry"
	address := c.Registry.Address
	switch ip, _ := netip.ParseAddr(address); {
	case !v.stated(field) && v.hasProblem("endpoint"):
	case address == "":
		v.say(field, want+", or endpoint.kind: keepalived",
			"it is missing, and an endpoint of kind local has no address that users could push to")
	case strings.EqualFold(address, c.Endpoint.Name):
		v.say(field, "another DNS name of the load balancer, or its IPv4 address",
			"nodes know the API as %s, so a registry's certificate for it would pass for the API", address)
	case ip.Is6():
		v.say(field, want, "%s is an IPv6 address, which not every runtime takes in image names", address)
	case !dnsName().MatchString(address) || !isAddressOrName(address) || !strings.Contains(address, ".") ||
		ip.IsLoopback() || ip.IsUnspecified():
		v.wrongOrMissing(field, withoutSecrets(address), want)
	}
}

func (v *validation) checkRegistryPort(c *Cluster) {
	port := c.Registry.Port
	taken := map[int]string{HealthPort: "load balancers, for their health", MonitoringPort: "monitoring",
		SignerPort: "certificate renewal", c.Endpoint.Port: "the endpoint", c.APIServer.Port: "API servers"}
	maps.Copy(taken, takenPorts)
	switch who, is := taken[port]; {
	case is:
		v.say("registry.port", "another port", "%d is that of %s", port, who)
	case c.ofServices(port):
		v.say("registry.port", "another port", "%d is one that Services may get, 30000 to 32767", port)
	default:
		v.checkPortsFree(c, "the registry", port)
	}
}

// checkRegistryDir keeps images out of the directories that a reset empties.
func (v *validation) checkRegistryDir(c *Cluster) {
	const field = "registry.dataDir"
	dir := c.Registry.DataDir
	if v.checkOwnDirectory(field, dir, defaultRegistryDir); v.hasProblem(field) {
		return
	}
	v.matches(field, dir, plainPath, "a path of letters, digits, and _ . -")
	others := []string{c.Etcd.DataDir, c.Etcd.Events.DataDir, "/var/lib/kubelet", "/var/lib/kubewright"}
	for _, h := range c.Hosts {
		others = append(others, c.RuntimeOf(h).Root)
	}
	for _, other := range others {
		if other != "" && (strings.HasPrefix(dir+"/", other+"/") || strings.HasPrefix(other, dir+"/")) {
			v.say(field, "a dedicated directory", "%s overlaps with %s, which a reset empties", dir, other)
			return
		}
	}
}
