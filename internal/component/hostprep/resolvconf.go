package hostprep

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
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
