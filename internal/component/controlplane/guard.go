package controlplane

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// immutableSetting describes a setting that is fixed when a cluster is created.
type immutableSetting struct {
	setting string // key in facts.Kubernetes.Settings
	field   string // field in the cluster file
	want    func(*cluster.Cluster) string
	why     string
}

// fixedSettings cannot be changed by restarting components with new flags, because existing objects keep the old
// values.
var fixedSettings = []immutableSetting{
	{facts.ServiceRanges, "network.serviceRanges", func(c *cluster.Cluster) string {
		return strings.Join(c.Network.ServiceRanges, ",")
	},
		"existing Services keep their addresses, and the API's Service address is in certificates and in every Pod"},
	{facts.PodRanges, "network.podRanges", func(c *cluster.Cluster) string {
		return strings.Join(c.Network.PodRanges, ",")
	},
		"nodes keep their assigned Pod CIDRs, and the controller manager does not start if those are outside the " +
			"cluster's"},
	{facts.Endpoint, "endpoint.name (derived from the cluster name by default) or apiServer.port",
		func(c *cluster.Cluster) string { return c.EndpointURL() },
		"kubeconfigs and certificates contain it"},
	{facts.EtcdPrefix, "etcd.external.prefix", func(c *cluster.Cluster) string { return c.Etcd.External.Prefix },
		"all keys that the API servers have stored in etcd begin with it"},
}

// Guard returns findings for immutable settings that the cluster file would change on a running cluster, and for unsafe
// authentication and encryption settings. If at least one control plane node matches the cluster file, any other value
// is treated as a manual change and repaired. If none matches, the cluster file has changed. hosts holds the facts of
// the reachable hosts, by name.
func Guard(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	var problems []plan.Finding
	for _, f := range fixedSettings {
		if current, host := conflictingValue(c, hosts, f.setting, f.want(c)); current != "" {
			problems = append(problems, unchangeable(f.field, current, host, f.want(c), f.why))
		}
	}
	problems = append(problems, guardIssuers(c, hosts)...)
	problems = append(problems, guardAnonymous(c)...)
	return append(problems, GuardEncryption(c, hosts)...)
}

// unchangeable returns the blocking finding for an immutable setting that differs between a host and the cluster file.
func unchangeable(field, current, host, want, why string) plan.Finding {
	return plan.Finding{Severity: plan.Error,
		Message: fmt.Sprintf("%s cannot be changed on an existing cluster: the current value is %s (on %s), but "+
			"the cluster file sets %s; %s",
			field, current, host, want, why),
		Remedy: "Set the current value in the cluster file; a different value requires a new cluster. If it was " +
			"changed by hand on " + host +
			", revert that change"}
}

// conflictingValue returns the current value of a setting and a control plane node that has it. It returns empty
// strings if any control plane node has the wanted value, or if none has the setting.
func conflictingValue(c *cluster.Cluster, hosts map[string]facts.Host, setting, want string) (current, host string) {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k := hosts[h.Name].Kubernetes
		value, exists := k.Settings[setting]
		switch {
		case !exists || !k.Formed:
			// The setting is not fixed on this host yet.
		case setting == facts.Endpoint && k.Adoption != "" && KeepsOldEndpoint(c, value):
			// An adoption may change the endpoint, as long as the old one keeps working.
		case value == want:
			return "", ""
		case current == "": // report the first conflict
			current = value
			host = h.Name
		}
	}
	return current, host
}

// KeepsOldEndpoint reports whether clients can still use a server URL after an adoption has moved the nodes to
// endpoint.name. That name itself does not qualify, because Kubewright changes its address in /etc/hosts.
func KeepsOldEndpoint(c *cluster.Cluster, server string) bool {
	u, err := url.Parse(server)
	if err != nil || u.Hostname() == c.Endpoint.Name || !c.InServingCertificate(server) {
		return false
	}
	port := cmp.Or(u.Port(), "443")
	// An extra SAN may belong to a load balancer that the cluster file does not describe, so any port is valid.
	return port == strconv.Itoa(c.Cluster.APIServer.Port) || port == strconv.Itoa(c.Endpoint.Port) ||
		slices.Contains(c.Cluster.APIServer.ExtraSANs, u.Hostname())
}
