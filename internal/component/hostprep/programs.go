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

// needed are the packages of a host, sorted: those that the cluster file asks for, and no others unless an older
// bundle is in use or was.
func needed(in component.Context, h v1alpha1.Host) []string {
	names := slices.Concat(basePackages, in.Packages(h))
	if in.HasHostImages() { // what came once stays: volumes and people may rely on it
		names = slices.DeleteFunc(names, func(n string) bool { return !slices.Contains(in.Hosts[h.Name].Brought, n) })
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

// lacks names what nearly every server has, this one has not, and no host image can stand in for.
func lacks(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	node, coming := in.Cluster.IsNode(h), slices.Concat(needed(in, h), requested(in, f))
	var list []plan.Finding
	for _, l := range []struct {
		what, debian, so string
		matters, blocks  bool
	}{
		{facts.Mount, "mount", "Pods get no volumes and no tokens", node, true},
		{facts.Modprobe, "kmod", "kernel modules cannot be loaded", f.LoadModules, true},
		{facts.AppArmorParser, "apparmor", "AppArmor does not confine containers", node && f.AppArmor, false},
		{facts.MkfsExt4, "e2fsprogs", "the kubelet cannot format volumes with ext4", node, false},
		{facts.CACertificates, "ca-certificates", "it trusts no public registry", node, false},
	} {
		if l.matters && slices.Contains(f.Lacks, l.what) && !slices.Contains(coming, l.debian) {
			list = append(list, plan.Finding{Blocks: l.blocks, Message: "it has no " + l.what + ", so " + l.so,
				Remedy: "Install the package that Debian calls " + l.debian + ", or name it in hostPreparation.packages"})
		}
	}
	return list
}
