package gather

import (
	"regexp"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

var firstClusterDNS = regexp.MustCompile(`clusterDNS"?:[\s\["'-]*([0-9a-fA-F.:]+)`)

const kubeletConfigPath = "/var/lib/kubelet/config.yaml"

// podSettings adds to n the settings that new Pods get, and groups the running Pods by the settings that they started
// with. It finds those Pods through their veth interfaces.
func (g *gatherer) podSettings(n *facts.PodNetwork, k facts.Kubernetes, links []netlink.Link) {
	// The host's default limits apply to new Pods if the runtime's unit repeats them. In a unit, they lack the prefix
	// "Default": DefaultLimitNOFILE becomes LimitNOFILE.
	runtimeUnit := facts.UnitDir + "/" + strings.ReplaceAll(k.Runtime, "-", "") + ".service" // cri-o has crio.service
	asInUnit := strings.ReplaceAll(g.readConfigs(facts.ServiceLimitsFile), "Default", "")
	_, limits, _ := strings.Cut(asInUnit, "[Manager]")
	limits = strings.TrimSpace(limits)
	if strings.Contains(g.readConfigs(runtimeUnit), limits) {
		n.Limits = limits
	}

	runtimeConfig := container.ConfigPath
	if k.Runtime == "cri-o" {
		runtimeConfig = crio.ConfigPath
	}
	if text := g.readConfigs(runtimeConfig); text != "" && k.Runtime != "docker" {
		n.Confines = new(strings.Contains(text, "selinux = true"))
	}

	pods := container.PodsByLink(g.env)
	clusterDNS := firstClusterDNS.FindStringSubmatch(g.readConfigs(kubeletConfigPath))
	for _, link := range links {
		pod, found := pods[link.Attrs().Name]
		if !found || link.Type() != "veth" {
			continue
		}

		var group facts.PodGroup
		if pod.OwnNetwork {
			group.MTU = link.Attrs().MTU
		}

		// The runtime writes this file when it starts the Pod, so the file's age stands for the Pod's age below.
		resolvConf := sandboxResolvConf(k, pod.Sandbox)
		server := clusterNameServer(pod.Name, parseResolvConf(g.readConfigs(resolvConf)))
		usesClusterDNS := clusterDNS != nil && server == clusterDNS[1]
		// A Pod that is older than the kubelet's configuration may use an earlier cluster DNS address.
		if usesClusterDNS || g.older(resolvConf, kubeletConfigPath) {
			group.NameServer = server
		}

		// Each setting involves two files. A Pod has an old setting only if it predates both, because either file alone
		// also changes for other reasons. Adopting a cluster writes all these files, so skip Pods that predate that.
		predatesAdoption := g.older(resolvConf, files.IdentityPath)
		if !predatesAdoption {
			group.OldLimits = g.older(resolvConf, facts.ServiceLimitsFile) && g.older(resolvConf, runtimeUnit)
			group.OldLabels = g.older(resolvConf, "/etc/selinux/config") && g.older(resolvConf, runtimeConfig)
		}
		addToGroup(n, group, pod.Name)
	}
}

// addToGroup counts a Pod in the group that has the same settings, and creates that group if necessary.
func addToGroup(n *facts.PodNetwork, settings facts.PodGroup, pod string) {
	i := slices.IndexFunc(n.Pods, func(other facts.PodGroup) bool {
		return other.MTU == settings.MTU && other.NameServer == settings.NameServer &&
			other.OldLimits == settings.OldLimits && other.OldLabels == settings.OldLabels
	})
	if i < 0 {
		i = len(n.Pods)
		n.Pods = append(n.Pods, settings)
	}

	group := &n.Pods[i]
	group.Count++
	if group.Count <= facts.MaxNamedPods {
		group.Names = append(group.Names, pod)
	}
}

// older reports whether both files exist, and the first was written before the second.
func (g *gatherer) older(first, second string) bool {
	a, errA := g.env.Files.Stat(first)
	b, errB := g.env.Files.Stat(second)
	return errA == nil && errB == nil && a.ModTime.Before(b.ModTime)
}

// clusterNameServer returns a Pod's first name server, or "" if its search domains are not the kubelet's.
func clusterNameServer(pod string, dns facts.DNS) string {
	namespace, _, _ := strings.Cut(pod, "/")
	if s := dns.Search; len(dns.Servers) == 0 || len(s) < 3 || s[0] != namespace+"."+s[1] || s[1] != "svc."+s[2] {
		return ""
	}
	return dns.Servers[0]
}
