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
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// basePackages are the Debian packages that every host gets from a bundle without host images.
var basePackages = []string{"conntrack", "e2fsprogs", "ethtool", "iproute2", "iptables", "kmod", "mount", "nftables",
	"procps", "util-linux"}

// needed returns the sorted names of the packages that a host needs. On a typical server these are only the packages in
// the cluster file, unless an older bundle is or was in use.
func needed(in component.Context, h v1alpha1.Host) []string {
	f := in.Hosts[h.Name]
	names := slices.Concat(basePackages, in.All.Packages(in, h))
	if hostimage.Available(in.BundleOf(h)) {
		// Host images replace these packages. Keep only those that Kubewright installed earlier, because volumes and
		// users may rely on them.
		installedEarlier := f.Brought
		names = slices.DeleteFunc(names, func(n string) bool { return !slices.Contains(installedEarlier, n) })
	}
	// Add the packages that supply what the host lacks, if the bundle has packages for its distribution.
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
	name, debian string // name in the host facts, and Debian package name
	consequence  string // effect of its absence
	needed       bool   // whether this host needs it
	blocks       bool   // whether its absence blocks the host
}

// missing returns the requirements that a host lacks and that no host image provides.
func missing(in component.Context, h v1alpha1.Host, f facts.Host) []hostRequirement {
	c := in.Cluster
	isNode := in.Cluster.IsNode(h)
	noHostImages := !hostimage.Available(in.BundleOf(h))
	masquerades := isNode && c.Network.Plugin == v1alpha1.Routed && *c.Network.Masquerade
	cachesDNS := isNode && c.Addons.NodeLocalDNS.Enabled
	// A bundle without host images, which older releases created, relies on the host for HAProxy, keepalived and nft.
	rebuild := "the bundle cannot be used for the host until it is created again with " +
		in.BundleOf(h).Request().String()

	all := []hostRequirement{
		{name: facts.Mount, debian: "mount", needed: isNode, blocks: true,
			consequence: "Pods cannot mount volumes or service account tokens"},
		{name: facts.Modprobe, debian: "kmod", needed: f.LoadModules, blocks: true,
			consequence: "kernel modules cannot be loaded"},
		{name: facts.AppArmorParser, debian: "apparmor", needed: isNode && f.AppArmor,
			consequence: "AppArmor does not confine containers"},
		{name: facts.MkfsExt4, debian: "e2fsprogs", needed: isNode,
			consequence: "the kubelet cannot format volumes with ext4"},
		{name: facts.CACertificates, debian: "ca-certificates", needed: isNode,
			consequence: "no public registry is trusted"},
		{name: facts.HAProxy, debian: "haproxy", needed: noHostImages && c.Balancer(h), blocks: true,
			consequence: rebuild},
		{name: facts.Keepalived, debian: "keepalived", needed: noHostImages && c.HoldsVIP(h), blocks: true,
			consequence: rebuild},
		{name: facts.Nft, debian: "nftables", needed: noHostImages && (c.HoldsVIP(h) || masquerades || cachesDNS),
			blocks: true, consequence: rebuild},
		{name: facts.IP, debian: "iproute2", needed: cachesDNS, blocks: true,
			consequence: "the DNS cache address cannot be configured"},
		{name: facts.IP, debian: "iproute2", needed: isNode && c.EncryptsPodTraffic() && !cachesDNS, blocks: true,
			consequence: "Pod traffic would leave unencrypted while flannel restarts"},
	}
	return slices.DeleteFunc(all, func(p hostRequirement) bool {
		return !p.needed || !slices.Contains(f.Lacks, p.name)
	})
}

// checkRequirements returns a finding for each missing requirement that no planned package provides.
func checkRequirements(in component.Context, h v1alpha1.Host, f facts.Host) (list []plan.Finding) {
	for _, m := range missing(in, h, f) {
		if coming, _ := partitionPackages(in, h, f); !slices.Contains(coming.Names, m.debian) {
			list = append(list, plan.Finding{Severity: plan.ErrorIf(m.blocks),
				Message: "the host lacks " + m.name + ", so " + m.consequence,
				Remedy: "Install the equivalent of the Debian package " + m.debian +
					", or list it in hostPreparation.packageManagers"})
		}
	}
	return list
}
