package hostprep

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// maxNameServers is the number of nameserver lines that resolvers read (MAXNS in resolv.conf(5)).
const maxNameServers = 3

func correctsDNS(c *cluster.Cluster, h v1alpha1.Host, d facts.DNS) bool {
	return d.NeedsPodsResolvConf() && c.HasKubelet(h) && c.KubeletOf(h).Config["resolvConf"] == nil
}

// resolvConf returns the resolv.conf that Pods inherit if the host's own file is unsuitable for them. The first server
// is kept even if it is on loopback: host-network Pods can reach it, and other Pods are refused immediately and try the
// next server.
func resolvConf(c *cluster.Cluster, h v1alpha1.Host, d facts.DNS) []resource.Resource {
	if !correctsDNS(c, h, d) {
		return nil
	}
	text := header("kubelet.config.resolvConf")
	line := func(key string, values ...string) {
		if len(values) > 0 {
			text += key + " " + strings.Join(values, " ") + "\n"
		}
	}

	firstServer := d.Servers[:min(1, len(d.Servers))] // empty if the host has none
	servers := slices.Compact(slices.Concat(firstServer, d.Reachable()))
	for _, s := range servers[:min(maxNameServers, len(servers))] {
		line("nameserver", s)
	}

	isWildcard := func(domain string) bool { return slices.Contains(d.Wildcards, domain) }
	line("search", slices.DeleteFunc(slices.Clone(d.Search), isWildcard)...)
	line("options", d.Options...)
	line(facts.WildcardMark, d.Wildcards...) // records the omitted domains
	return []resource.Resource{files.NewFile(facts.PodsResolvConf, text)}
}

// wildcards returns a finding that explains why wildcard search domains are omitted for Pods. With ndots:5, Pods would
// try such a domain first for almost every name.
func wildcards(c *cluster.Cluster, h v1alpha1.Host, d facts.DNS) []plan.Finding {
	if len(d.Wildcards) == 0 || !correctsDNS(c, h, d) {
		return nil
	}
	return []plan.Finding{{Message: "the search domain " +
		strings.Join(d.Wildcards, ", ") + " resolves every name (wildcard DNS), so it is omitted for new Pods"}}
}

// KeepSearchDomains preserves wildcard search domains if the cluster's Pods already use them, because those Pods may
// rely on short names. It returns the host facts with the wildcards cleared, and a warning for each affected host.
func KeepSearchDomains(in component.Context) (map[string]facts.Host, []plan.Finding) {
	anyJoined := false
	anyWildcard := false
	for _, f := range in.Hosts {
		if f.DNS.LeavesOut {
			return in.Hosts, nil // the cluster already omits wildcard domains for its Pods
		}
		anyJoined = anyJoined || f.Kubernetes.Joined
		anyWildcard = anyWildcard || len(f.DNS.Wildcards) > 0
	}

	if !anyJoined || !anyWildcard {
		return in.Hosts, nil
	}

	hosts := maps.Clone(in.Hosts)
	var list []plan.Finding
	for _, h := range in.Cluster.Hosts {
		if f := hosts[h.Name]; len(wildcards(in.Cluster, h, f.DNS)) > 0 {
			list = append(list, plan.Finding{Host: h.Name, Message: "the search domain " +
				strings.Join(f.DNS.Wildcards,
					", ") + " resolves every name (wildcard DNS), so Pods get wrong addresses for external names",
				Remedy: "Remove the domain from the host's resolv.conf, or set kubelet.config.resolvConf to a file " +
					"without it"})
			f.DNS.Wildcards = nil
			hosts[h.Name] = f
		}
	}
	return hosts, list
}
