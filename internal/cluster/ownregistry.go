package cluster

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// RegistryCA is the path on hosts of the CA for the cluster's own registry, which is the Kubernetes CA.
const RegistryCA = "/etc/kubernetes/pki/ca.crt"

// IsRegistry reports whether a host serves the cluster's own registry.
func IsRegistry(h v1alpha1.Host) bool { return slices.Contains(h.Roles, v1alpha1.RegistryRole) }

// RunsContainers reports whether a host needs a container runtime. Load balancers and registries do not, because they
// are systemd services.
func RunsContainers(h v1alpha1.Host) bool {
	return slices.ContainsFunc(h.Roles, func(r v1alpha1.Role) bool {
		return r != v1alpha1.LoadBalancer && r != v1alpha1.RegistryRole
	})
}

// RegistryAt returns the address and port of the registry on a host.
func (c *Cluster) RegistryAt(h v1alpha1.Host) string {
	return net.JoinHostPort(cmp.Or(NodeAddress(h), h.Address), strconv.Itoa(c.Registry.Port))
}

// TLSServerName returns the name that a client must verify when it connects to an API URL whose host also appears in a
// registry's certificate. For other URLs it returns "".
func (c *Cluster) TLSServerName(server string) string {
	u, err := url.Parse(server)
	if err != nil {
		return ""
	}
	for _, h := range c.With(v1alpha1.RegistryRole) {
		if slices.Contains([]string{c.Registry.Address, h.Name, h.Address, NodeAddress(h)}, u.Hostname()) {
			return c.Endpoint.Name
		}
	}
	return ""
}

// generatedNodeUser is the user that nodes log in as without registry.pullCredentials. The name is not valid in a
// cluster file, so it cannot be taken.
const generatedNodeUser = "kubewright+nodes"

// IsOwnRegistry reports whether an entry of Registries is the cluster's own registry.
func (c *Cluster) IsOwnRegistry(r Registry) bool {
	return c.HasRegistry() && r.Host == c.Registry.Host()
}

// NodeLogin returns the entry of Registries for the cluster's own registry, which has the login of nodes.
func (c *Cluster) NodeLogin() Registry { return lists.First(c.Registries, c.IsOwnRegistry) }

// WithNodePassword returns a copy of a cluster without registry.pullCredentials, in which nodes log in to the cluster's
// own registry with a generated password. isNew is true if no host has stored that password yet.
func (c *Cluster) WithNodePassword(password string, isNew bool) *Cluster {
	with := *c
	with.NodePasswordIsNew = isNew
	with.Registries = slices.Clone(c.Registries)
	own := &with.Registries[slices.IndexFunc(c.Registries, c.IsOwnRegistry)]
	own.Credentials = &v1alpha1.Credentials{Username: generatedNodeUser}
	own.Password = password
	if password == "" { // withhold the files, rather than create a user without a password
		with.lacks |= RegistryLogins | RegistryUsers
	}
	return &with
}

// ownRegistry reads the passwords of the cluster's own registry, and adds it to the registries that container
// runtimes are configured with.
func (l *loader) ownRegistry(ctx context.Context) {
	c := l.c
	if !c.HasRegistry() {
		return
	}
	settings := c.Registry
	c.RegistryPasswords = map[string]string{}
	for field, login := range settings.Logins {
		c.RegistryPasswords[login.Username] = l.password(ctx, RegistryUsers, field, login)
	}

	registry := Registry{Registry: v1alpha1.Registry{Host: settings.Host(), Credentials: settings.PullCredentials},
		HostCAs: RegistryCA}
	if registry.Credentials != nil {
		registry.Password = c.RegistryPasswords[registry.Credentials.Username]
		if registry.Password == "" { // it was not read, so the logins with which nodes pull images are incomplete
			c.lacks |= RegistryLogins
		}
	}

	c.Registries = append(c.Registries, registry)

	// Make the cluster's registry the first mirror of each registry in mirrorOf, and add those that are not listed yet.
	mirror := "https://" + registry.Host
	for _, host := range settings.MirrorOf {
		i := slices.IndexFunc(c.Registries, func(o Registry) bool { return o.Host == host })
		if i < 0 {
			c.Registries = append(c.Registries, Registry{Registry: v1alpha1.Registry{Host: host,
				Mirrors: []string{mirror}}})
		} else if mirrors := c.Registries[i].Mirrors; !slices.Contains(mirrors, mirror) {
			c.Registries[i].Mirrors = append([]string{mirror}, mirrors...)
		}
	}
}
