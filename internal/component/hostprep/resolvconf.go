package hostprep

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// maxNameServers is how many resolvers read (MAXNS in resolv.conf(5)).
const maxNameServers = 3

func correctsDNS(c *cluster.Cluster, h v1alpha1.Host, d facts.DNS) bool {
	return d.Corrected() && c.HasKubelet(h) && c.Kubelet.Config["resolvConf"] == nil
}

// resolvConf is what Pods inherit where the host's own file is unfit for them. Its first server stays, also on
// loopback: Pods in the host's network reach it, and others are refused at once and ask the next.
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
	servers := slices.Compact(slices.Concat(d.Servers[:min(1, len(d.Servers))], d.Reachable()))
	for _, s := range servers[:min(maxNameServers, len(servers))] {
		line("nameserver", s)
	}
	wild := func(domain string) bool { return slices.Contains(d.Wildcards, domain) }
	line("search", slices.DeleteFunc(slices.Clone(d.Search), wild)...)
	line("options", d.Options...)
	line(facts.WildcardMark, d.Wildcards...)
	return []resource.Resource{files.NewFile(facts.PodsResolvConf, text)}
}

// wildcards says why Pods lack a search domain: with ndots:5 they try it first for nearly every name.
func wildcards(c *cluster.Cluster, h v1alpha1.Host, d facts.DNS) []plan.Finding {
	if len(d.Wildcards) == 0 || !correctsDNS(c, h, d) {
		return nil
	}
	return []plan.Finding{{Message: "every name has an address in its search domain " +
		strings.Join(d.Wildcards, ", ") + " (wildcard DNS), so new Pods do not search there"}}
}

// KeepSearchDomains gives hosts without their wildcards, and warnings instead, if Pods of the cluster search there
// already: they may rely on short names.
func KeepSearchDomains(in component.Context) (map[string]facts.Host, []plan.Finding) {
	runs, wild := false, false
	for _, f := range in.Hosts {
		if f.DNS.LeavesOut {
			return in.Hosts, nil
		}
		runs, wild = runs || f.Kubernetes.Joined, wild || len(f.DNS.Wildcards) > 0
	}
	if !runs || !wild {
		return in.Hosts, nil
	}
	hosts := maps.Clone(in.Hosts)
	var list []plan.Finding
	for _, h := range in.Cluster.Hosts {
		if f := hosts[h.Name]; len(wildcards(in.Cluster, h, f.DNS)) > 0 {
			list = append(list, plan.Finding{Host: h.Name, Message: "every name has an address in its search domain " +
				strings.Join(f.DNS.Wildcards, ", ") + " (wildcard DNS), so Pods get wrong addresses for outside names",
				Remedy: "Take it out of the host's resolv.conf, or name a file without it in kubelet.config.resolvConf"})
			f.DNS.Wildcards = nil
			hosts[h.Name] = f
		}
	}
	return hosts, list
}
