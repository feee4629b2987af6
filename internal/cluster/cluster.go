// Package cluster holds the desired state on which components base their decisions: the complete cluster file, with the
// contents of the files that it refers to. It knows nothing about the actual state of hosts, and a Cluster does not
// change once it is loaded.
package cluster

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// Cluster is the desired state of a cluster.
type Cluster struct {
	*v1alpha1.Cluster
	// These fields hide the top-level settings, which pools override, so that reading them by mistake does not compile.
	// Use KubeletOf, RuntimeOf and PreparationOf.
	Kubelet, Runtime, HostPreparation differsByHost
	// Registries lists the registries in the cluster file, with their CAs and passwords, and the cluster's own
	// registry.
	Registries []Registry
	// RegistryPasswords holds the passwords of the cluster's own registry, by user. They are secret.
	RegistryPasswords map[string]string
	// NodePasswordIsNew is true if this run has generated the password with which nodes log in to that registry.
	NodePasswordIsNew bool
	// Files lists the files of the cluster and of all pools, with their contents. File.IsFor selects those of a host.
	Files []File
	// AuditPolicy is the content of audit.policy, or nil for the default policy.
	AuditPolicy []byte
	// Corefile is the content of addons.coreDNS.corefile, or nil for the default Corefile.
	Corefile []byte
	// CalicoManifest is the content of network.calico.manifest.
	CalicoManifest []byte
	// Applications holds the entries of manifests and charts, with their contents.
	Applications application.Set
	// PackageKeys holds the public keys from hostPreparation.packageManagers, by pool and package manager.
	PackageKeys map[string]map[string]string
	// EtcdAccess holds the credentials for an external etcd. It is empty if there is none.
	EtcdAccess EtcdAccess
	// Stores lists the S3 stores from backup.s3.
	Stores []Store
	// HeartbeatURL is the URL from backup.heartbeatURL. It is secret.
	HeartbeatURL string
	// StatisticsPassword is the password from endpoint.keepalived.statistics. It is secret.
	StatisticsPassword string
	// defaultProxyMode is kube-proxy's mode if the cluster file does not set one.
	defaultProxyMode string
	// enforcer is empty until it has been resolved from the state of the cluster.
	enforcer Enforcer
	// ProxyPasswords holds the passwords from runtime.proxy, by pool. They are secret.
	ProxyPasswords map[string]string
	// MonitoringPassword is the password from monitoring.credentials. It is secret.
	MonitoringPassword string
	// BGPPasswords holds the passwords from addons.loadBalancer.bgpPeers, by address. They are secret.
	BGPPasswords map[string]string
	// OwnCAs holds the CAs that the user supplies. Their keys are secret.
	OwnCAs map[rotation.Name]pki.KeyPair
	// encrypts overrides the cluster file's encryption setting if it is not nil.
	encrypts *bool
	// lacks holds the inputs that were not requested or could not be read.
	lacks Inputs
	// patchLines holds the file and line of each patch, by field.
	patchLines map[string]string
}

type differsByHost struct{}

// Registry is an image registry, with its CA certificates and password loaded.
type Registry struct {
	v1alpha1.Registry
	// CAs holds the PEM certificates from the registry's CA file.
	CAs []byte
	// HostCAs is the path of a file on hosts with further trusted certificates. It may be created after the runtime has
	// started.
	HostCAs string
	// Password is the login password. It is secret.
	Password string
}

// File is a user-supplied file with its content.
type File struct {
	v1alpha1.File
	Content []byte
	// Unread is true if the content was not requested or could not be read.
	Unread bool
	// Decrypted is true if the source is encrypted. HasPrivateKey is true if the content has a private key.
	Decrypted, HasPrivateKey bool
	// pool is the name of the pool that lists the file, if any. overrides lists the files of pools with the same path.
	pool      string
	overrides []File
}

// Host returns the host with the given name, or nil.
func (c *Cluster) Host(name string) *v1alpha1.Host {
	for i := range c.Hosts {
		if c.Hosts[i].Name == name {
			return &c.Hosts[i]
		}
	}
	return nil
}

// With returns the hosts that have a role, in the order of the cluster file.
func (c *Cluster) With(role v1alpha1.Role) []v1alpha1.Host {
	return lists.Filter(c.Hosts, func(h v1alpha1.Host) bool { return slices.Contains(h.Roles, role) })
}

// EtcdHosts returns the hosts that run members of the main etcd cluster: those with the etcd role or, if there are
// none, all control plane nodes. It returns nil for an external etcd.
func (c *Cluster) EtcdHosts() []v1alpha1.Host {
	if c.Etcd.External.Wanted() {
		return nil
	}
	return v1alpha1.EtcdHosts(c.Hosts, c.Etcd.Events.Hosts)
}

// HasMember reports whether a host runs a member of the main etcd cluster.
func (c *Cluster) HasMember(h v1alpha1.Host) bool {
	if !slices.Contains(h.Roles, v1alpha1.Etcd) && !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return false // fast path for most hosts
	}
	return slices.ContainsFunc(c.EtcdHosts(), func(m v1alpha1.Host) bool { return m.Name == h.Name })
}

// HasAnyMember reports whether a host runs a member of the main etcd cluster or of the one for events.
func (c *Cluster) HasAnyMember(h v1alpha1.Host) bool {
	return c.HasMember(h) || slices.Contains(c.Etcd.Events.Hosts, h.Name)
}

// CoreHosts returns the control plane and etcd hosts. A run must lock a majority of them.
func (c *Cluster) CoreHosts() []v1alpha1.Host {
	return lists.Filter(c.Hosts, func(h v1alpha1.Host) bool {
		return slices.Contains(h.Roles, v1alpha1.ControlPlane) || slices.Contains(h.Roles, v1alpha1.Etcd)
	})
}

// The names of the disruption groups. GroupOf selects a host's primary group.
const (
	ControlPlanes = "control planes"
	EtcdHosts     = "etcd hosts"
	// MainMembers is used if some host has the etcd role. Its members also belong to another group.
	MainMembers   = "members of etcd"
	EventsMembers = "members of etcd for events" // its members also belong to another group
	Balancers     = "load balancers"
	Workers       = "workers"
	RegistryHosts = "registries" // all registry hosts, which may also belong to another group
)

// RoleGroupOf returns the disruption group of a host's most important role, regardless of its pool.
func RoleGroupOf(h v1alpha1.Host) string {
	switch {
	case slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return ControlPlanes
	case slices.Contains(h.Roles, v1alpha1.Etcd):
		return EtcdHosts
	case slices.Contains(h.Roles, v1alpha1.LoadBalancer):
		return Balancers
	case IsRegistry(h) && !RunsContainers(h):
		return RegistryHosts
	}
	return Workers
}

// Permissions returns the file's mode, or the default for its content. Validation of the cluster file guarantees that a
// mode is an octal number.
func (f File) Permissions() fs.FileMode {
	switch {
	case f.Mode == "" && (f.Decrypted || f.HasPrivateKey):
		return 0o600
	case f.Mode == "":
		return 0o644
	}

	var m fs.FileMode
	_, _ = fmt.Sscanf(strings.TrimPrefix(f.Mode, "0o"), "%o", &m)
	return m.Perm()
}

// Names returns the names of hosts, in the same order.
func Names(hosts []v1alpha1.Host) []string {
	return lists.Map(hosts, func(h v1alpha1.Host) string { return h.Name })
}
