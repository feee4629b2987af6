package hostprep

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// basePackages are the Debian packages that every host gets from a bundle without host images.
var basePackages = []string{"conntrack", "e2fsprogs", "ethtool", "iproute2", "iptables", "kmod", "mount", "nftables",
	"procps", "util-linux"}

// needed returns the sorted names of the packages that a host needs. On a typical server these are only the packages in
// the cluster file, unless an older bundle is or was in use.
func needed(in component.Context, h v1alpha1.Host) []string {
	f, names := in.Hosts[h.Name], slices.Concat(basePackages, in.All.Packages(in, h))
	if hostimage.Available(in.BundleOf(h)) { // keep packages installed earlier: volumes and users may rely on them
		names = slices.DeleteFunc(names, func(n string) bool { return !slices.Contains(f.Brought, n) })
	}
	if Provides(in.BundleOf(h), f) {
		for _, m := range missing(in, h, f) {
			names = append(names, m.debian)
		}
	}
	names = append(names, in.Cluster.PreparationOf(h).Packages...)
	slices.Sort(names)
	return slices.Compact(names)
}

// tools returns the resources for the bundled host tools. Their path is the same for every version, so an update
// restarts nothing.
func tools(in component.Context, h v1alpha1.Host) []resource.Resource {
	image, found := hostimage.Find(in.BundleOf(h), hostimage.Tools)
	if !found {
		return nil
	}
	return []resource.Resource{image, files.Link{Path: facts.ToolsDir, Target: image.Dir() + bundle.LaunchersDir}}
}

// hostRequirement is a binary or file that the host's operating system must provide.
type hostRequirement struct {
	what, debian    string // name in the host facts, and Debian package name
	consequence     string // effect of its absence
	matters, blocks bool
}

// missing returns the requirements that a host lacks and that no host image provides.
func missing(in component.Context, h v1alpha1.Host, f facts.Host) []hostRequirement {
	c := in.Cluster
	node := in.Cluster.IsNode(h)
	older := !hostimage.Available(in.BundleOf(h))
	masquerades := node && c.Network.Plugin == v1alpha1.Routed && *c.Network.Masquerade
	caches := node && c.Addons.NodeLocalDNS.Enabled
	rebuild := "the bundle cannot be used for the host until it is created again with " +
		in.BundleOf(h).Request().String()
	return slices.DeleteFunc([]hostRequirement{
		{facts.Mount, "mount", "Pods cannot mount volumes or service account tokens", node, true},
		{facts.Modprobe, "kmod", "kernel modules cannot be loaded", f.LoadModules, true},
		{facts.AppArmorParser, "apparmor", "AppArmor does not confine containers", node && f.AppArmor, false},
		{facts.MkfsExt4, "e2fsprogs", "the kubelet cannot format volumes with ext4", node, false},
		{facts.CACertificates, "ca-certificates", "no public registry is trusted", node, false},
		{facts.HAProxy, "haproxy", rebuild, older && c.Balancer(h), true},
		{facts.Keepalived, "keepalived", rebuild, older && c.HoldsVIP(h), true},
		{facts.Nft, "nftables", rebuild, older && (c.HoldsVIP(h) || masquerades || caches), true},
		{facts.IP, "iproute2", "the DNS cache address cannot be configured", caches, true},
	}, func(p hostRequirement) bool { return !p.matters || !slices.Contains(f.Lacks, p.what) })
}

// checkRequirements returns a finding for each missing requirement that no planned package provides.
func checkRequirements(in component.Context, h v1alpha1.Host, f facts.Host) (list []plan.Finding) {
	for _, m := range missing(in, h, f) {
		if coming, _ := partitionPackages(in, h, f); !slices.Contains(coming.Names, m.debian) {
			list = append(list, plan.Finding{Blocks: m.blocks,
				Message: "the host lacks " + m.what + ", so " + m.consequence,
				Remedy: "Install the equivalent of the Debian package " + m.debian +
					", or list it in hostPreparation.packageManagers"})
		}
	}
	return list
}
