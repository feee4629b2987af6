package cluster

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// WithoutEvents is the query string that excludes the events etcd from an API server's health checks. With
// --etcd-servers-overrides, the server checks that etcd in /healthz and /livez (etcd-override-0) and in /readyz
// (etcd-override-readiness-0); see addEtcdHealthEndpoint in pkg/server/options/etcd.go of k8s.io/apiserver v0.37. If
// the events etcd were lost, kubelets would kill all API servers and load balancers would drop them, although they can
// serve everything except events. Excluding a check that the server does not have is not an error (handleRootHealth in
// pkg/server/healthz). Excluding the whole group "etcd" is not an option, because it includes the main etcd's check.
//
// No query helps at startup: an API server does not start until it has connected to a member of the events etcd, with
// or without quorum (newETCD3Storage in pkg/storage/storagebackend/factory/etcd3.go fails after 20 seconds). API
// servers therefore wait for such a member before they restart.
const WithoutEvents = "exclude=etcd-override-0&exclude=etcd-override-readiness-0"

// Health returns an API server health check path, "/livez" or "/readyz", with a query that excludes the events etcd and
// the named checks.
func (c *Cluster) Health(path string, excluded ...string) string {
	var query []string
	if c.SeparatesEvents() {
		query = append(query, WithoutEvents)
	}
	for _, check := range excluded {
		query = append(query, "exclude="+check)
	}
	return strings.TrimSuffix(path+"?"+strings.Join(query, "&"), "?")
}

// EtcdCluster describes the members and addresses of an etcd cluster.
type EtcdCluster struct {
	// Name is the name of the static Pods and their manifests, and the prefix of step names, for example "etcd".
	Name string
	// Hosts lists the members' hosts in the order of the cluster file. It is empty if the cluster does not exist.
	Hosts []v1alpha1.Host
	// ClientPort, PeerPort and MetricsPort are the same on all members.
	ClientPort, PeerPort, MetricsPort int
	// DataDir is each member's data directory.
	DataDir string
	// Field is the section of the cluster file that configures this cluster, for example "etcd".
	Field string
}

// MainEtcd returns the etcd cluster that stores the API's data. It has no hosts if etcd is external.
func (c *Cluster) MainEtcd() EtcdCluster {
	e := c.Etcd
	return EtcdCluster{Name: facts.MainEtcd, Hosts: c.EtcdHosts(), ClientPort: e.ClientPort, PeerPort: e.PeerPort,
		MetricsPort: v1alpha1.EtcdMetricsPort, DataDir: e.DataDir, Field: "etcd"}
}

// EventsEtcd returns the etcd cluster for events. It has no hosts if none is configured.
func (c *Cluster) EventsEtcd() EtcdCluster {
	e := c.Etcd.Events
	all := EtcdCluster{Name: facts.EventsEtcd, ClientPort: e.ClientPort, PeerPort: e.PeerPort,
		MetricsPort: v1alpha1.EventsMetricsPort, DataDir: e.DataDir, Field: "etcd.events"}
	for _, h := range c.Hosts {
		if slices.Contains(e.Hosts, h.Name) {
			all.Hosts = append(all.Hosts, h)
		}
	}
	return all
}

// EtcdClusters returns the etcd clusters that have hosts, with the main one first.
func (c *Cluster) EtcdClusters() []EtcdCluster {
	return slices.DeleteFunc([]EtcdCluster{c.MainEtcd(), c.EventsEtcd()},
		func(e EtcdCluster) bool { return len(e.Hosts) == 0 })
}

// Events reports whether e is the etcd cluster for events.
func (e EtcdCluster) Events() bool { return e.Name == facts.EventsEtcd }

// HasHost reports whether the named host is configured to run a member.
func (e EtcdCluster) HasHost(host string) bool {
	return slices.ContainsFunc(e.Hosts, func(h v1alpha1.Host) bool { return h.Name == host })
}

// ClientURL returns the URL at which clients on other hosts reach a host's member, such as "https://10.0.0.11:2379".
func (e EtcdCluster) ClientURL(h v1alpha1.Host) string { return httpsURL(NodeAddress(h), e.ClientPort) }

// LocalURL returns the URL at which clients on the same host reach its member, such as "https://127.0.0.1:2379".
func (e EtcdCluster) LocalURL(h v1alpha1.Host) string { return httpsURL(LoopbackOf(h), e.ClientPort) }

// PeerURL returns the URL at which other members reach a host's member, such as "https://10.0.0.11:2380".
func (e EtcdCluster) PeerURL(h v1alpha1.Host) string { return httpsURL(NodeAddress(h), e.PeerPort) }

// MetricsURL returns the local URL for a member's metrics and health, such as "http://127.0.0.1:2381".
func (e EtcdCluster) MetricsURL(h v1alpha1.Host) string {
	return "http://" + net.JoinHostPort(LoopbackOf(h), strconv.Itoa(e.MetricsPort))
}

func httpsURL(address string, port int) string {
	return "https://" + net.JoinHostPort(address, strconv.Itoa(port))
}

// LoopbackOf returns the loopback address in the same IP family as a host's node address.
func LoopbackOf(h v1alpha1.Host) string {
	if a, err := netip.ParseAddr(NodeAddress(h)); err == nil && a.Is6() {
		return "::1"
	}
	return "127.0.0.1"
}

// SeparatesEvents reports whether events have their own etcd, which may be external.
func (c *Cluster) SeparatesEvents() bool {
	return c.Etcd.Events.Wanted() || len(c.Etcd.External.EventsEndpoints) > 0
}
