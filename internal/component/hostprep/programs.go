package hostprep

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// basePackages are what every host gets from a bundle without host images, by Debian's names.
var basePackages = []string{"conntrack", "e2fsprogs", "ethtool", "iproute2", "iptables", "kmod", "mount", "nftables",
	"procps", "util-linux"}

// needed are the packages of a host, sorted: those that the cluster file asks for, and on a usual server no others
// unless an older bundle is in use or was.
func needed(in component.Context, h v1alpha1.Host) []string {
	f, names := in.Hosts[h.Name], slices.Concat(basePackages, in.Packages(h))
	if in.HasHostImages() { // what came once stays: volumes and people may rely on it
		names = slices.DeleteFunc(names, func(n string) bool { return !slices.Contains(f.Brought, n) })
	}
	if Provides(in.Bundle, f) {
		for _, m := range missing(in, h, f) {
			names = append(names, m.debian)
		}
	}
	names = append(names, in.Cluster.HostPreparation.Packages...)
	slices.Sort(names)
	return slices.Compact(names)
}

// tools are in one place whatever their version, so that new ones restart nothing.
func tools(in component.Context) []resource.Resource {
	image, found := in.HostImage(component.Tools)
	if !found {
		return nil
	}
	return []resource.Resource{image, files.Link{Path: facts.ToolsDir, Target: image.Dir() + bundle.LaunchersDir}}
}

// ownProgram is something that has to be the host's own.
type ownProgram struct {
	what, debian    string // as facts name it; its package
	so              string // what follows without it
	matters, blocks bool
}

// missing is what a host has not, needs, and gets from no host image.
func missing(in component.Context, h v1alpha1.Host, f facts.Host) []ownProgram {
	c, node, older := in.Cluster, in.Cluster.IsNode(h), !in.HasHostImages()
	masquerades := node && c.Network.Plugin == v1alpha1.Routed && *c.Network.Masquerade
	caches := node && c.Addons.NodeLocalDNS.Enabled
	const rebuild = "this bundle will not do for it until it is built again"
	return slices.DeleteFunc([]ownProgram{
		{facts.Mount, "mount", "Pods get no volumes and no tokens", node, true},
		{facts.Modprobe, "kmod", "kernel modules cannot be loaded", f.LoadModules, true},
		{facts.AppArmorParser, "apparmor", "AppArmor does not confine containers", node && f.AppArmor, false},
		{facts.MkfsExt4, "e2fsprogs", "the kubelet cannot format volumes with ext4", node, false},
		{facts.CACertificates, "ca-certificates", "it trusts no public registry", node, false},
		{facts.HAProxy, "haproxy", rebuild, older && c.Balancer(h), true},
		{facts.Keepalived, "keepalived", rebuild, older && c.HoldsVIP(h), true},
		{facts.Nft, "nftables", rebuild, older && (c.HoldsVIP(h) || masquerades || caches), true},
		{facts.IP, "iproute2", "the DNS cache gets no address", caches, true},
	}, func(p ownProgram) bool { return !p.matters || !slices.Contains(f.Lacks, p.what) })
}

// lacks names what is missing, and does not come as a package either.
func lacks(in component.Context, h v1alpha1.Host, f facts.Host) (list []plan.Finding) {
	for _, m := range missing(in, h, f) {
		if coming, _ := divide(in, h, f); !slices.Contains(coming.Names, m.debian) {
			list = append(list, plan.Finding{Blocks: m.blocks, Message: "it has no " + m.what + ", so " + m.so,
				Remedy: "Install the package that Debian calls " + m.debian +
					", or name it in hostPreparation.packageManagers"})
		}
	}
	return list
}
