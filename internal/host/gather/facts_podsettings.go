package gather

import (
	"regexp"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/files"
)

var firstClusterDNS = regexp.MustCompile(`clusterDNS"?:[\s\["'-]*([0-9a-fA-F.:]+)`)

const kubeletConfigPath = "/var/lib/kubelet/config.yaml"

// podSettings adds the settings of new Pods, and groups the Pods behind the veth interfaces by theirs.
func (g *gatherer) podSettings(n *facts.PodNetwork, k facts.Kubernetes, links []netlink.Link) {
	unit := facts.UnitDir + "/" + strings.ReplaceAll(k.Runtime, "-", "") + ".service"
	_, limits, _ := strings.Cut(strings.ReplaceAll(g.settings(facts.ServiceLimitsFile), "Default", ""), "[Manager]")
	limits = strings.TrimSpace(limits)
	if strings.Contains(g.settings(unit), limits) {
		n.Limits = limits
	}

	config := container.ConfigPath
	if k.Runtime == "cri-o" {
		config = crio.ConfigPath
	}
	if text := g.settings(config); text != "" && k.Runtime != "docker" {
		n.Confines = new(strings.Contains(text, "selinux = true"))
	}

	pods := container.PodsByLink(g.env)
	clusterDNS := firstClusterDNS.FindStringSubmatch(g.settings(kubeletConfigPath))
	for _, link := range links {
		pod, found := pods[link.Attrs().Name]
		if !found || link.Type() != "veth" {
			continue
		}

		var group facts.PodGroup
		if pod.OwnNetwork {
			group.MTU = link.Attrs().MTU
		}

		resolvConf := sandboxResolvConf(k, pod.Sandbox) // as old as the Pod
		server := clusterNameServer(pod.Name, parseResolvConf(g.settings(resolvConf)))
		usesClusterDNS := clusterDNS != nil && server == clusterDNS[1]
		if usesClusterDNS || g.older(resolvConf, kubeletConfigPath) {
			group.NameServer = server
		}

		// A setting changes both of its files, whereas each alone has other causes. An adoption writes them all.
		if !g.older(resolvConf, files.IdentityPath) {
			group.OldLimits = g.older(resolvConf, facts.ServiceLimitsFile) && g.older(resolvConf, unit)
			group.OldLabels = g.older(resolvConf, "/etc/selinux/config") && g.older(resolvConf, config)
		}
		addToGroup(n, group, pod.Name)
	}
}

// addToGroup counts a Pod in the group that has the same settings, and creates that group if necessary.
func addToGroup(n *facts.PodNetwork, like facts.PodGroup, pod string) {
	i := slices.IndexFunc(n.Pods, func(other facts.PodGroup) bool {
		return other.MTU == like.MTU && other.NameServer == like.NameServer &&
			other.OldLimits == like.OldLimits && other.OldLabels == like.OldLabels
	})
	if i < 0 {
		i = len(n.Pods)
		n.Pods = append(n.Pods, like)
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
