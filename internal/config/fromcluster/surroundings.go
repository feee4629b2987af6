package fromcluster

import (
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// This file covers the parts of a host that kubeadm did not create, and that stay after an adoption.

const hostsPath = "/etc/hosts"

// operatingSystem turns off the host preparation that would override the user's choices.
func (c *conversion) operatingSystem(spec *v1alpha1.Cluster) {
	edits := []edit{setField("hostPreparation.journalSize", v1alpha1.Leave)}
	for _, name := range hostprep.TuningSysctls() {
		edits = append(edits, setField("hostPreparation.sysctls", "", name))
	}
	if slices.ContainsFunc(c.listed, func(h v1alpha1.Host) bool { return c.hasFirewallInPodRange(spec, h) }) {
		edits = append(edits, setField("hostPreparation.firewall", v1alpha1.Leave))
	}
	c.draft = c.draft.with(noPool, edits...)
}

// hasFirewallInPodRange reports whether opening a host's firewall to Pods would open it to the host's network, too.
func (o *observed) hasFirewallInPodRange(spec *v1alpha1.Cluster, h v1alpha1.Host) bool {
	return o.hosts[h.Name].facts.Firewall != "" &&
		slices.ContainsFunc(spec.Network.PodRanges, func(cidr string) bool { return cluster.HasAddressIn(h, cidr) })
}

// aliases returns the first address of each name in /etc/hosts.
func (h host) aliases() map[string]netip.Addr {
	all := map[string]netip.Addr{}
	for line := range strings.Lines(strings.ToLower(h.files[hostsPath])) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		for i := 1; i < len(fields); i++ {
			if a, err := netip.ParseAddr(fields[0]); err == nil && !all[fields[i]].IsValid() {
				all[fields[i]] = a
			}
		}
	}
	return all
}

// addressesOf returns the distinct addresses of a name in the hosts' /etc/hosts. A host without it adds the zero value.
func (o *observed) addressesOf(name string) (list []netip.Addr) {
	for _, h := range o.hosts {
		list = lists.AppendNew(list, h.aliases()[name])
	}
	return list
}

// checkOperatingSystem warns about names in /etc/hosts that new hosts will lack, the firewall, and Docker.
func (c *checker) checkOperatingSystem(h v1alpha1.Host) {
	current := c.hosts[h.Name]
	prepared := c.file.PreparationOf(h)
	aliases := current.aliases()
	maps.DeleteFunc(aliases, func(name string, address netip.Addr) bool {
		short, _, _ := strings.Cut(name, ".")
		isLocal := !address.IsGlobalUnicast() || strings.HasPrefix(name, "ip6-") || name == current.facts.Hostname
		isClusterHost := c.hosts[name].files != nil || c.hosts[short].files != nil
		return isLocal || isClusterHost || slices.ContainsFunc(prepared.HostAliases,
			func(alias v1alpha1.HostAlias) bool { return slices.Contains(alias.Hostnames, name) })
	})
	if len(aliases) > 0 {
		c.warn(h.Name, "new hosts will lack these names from "+hostsPath+": "+
			words.Join(slices.Sorted(maps.Keys(aliases)), 10),
			"Unless DNS has them, add them to hostPreparation.hostAliases")
	}

	if prepared.Firewall == v1alpha1.Open && c.hasFirewallInPodRange(c.file.Cluster.Cluster, h) {
		c.warn(h.Name, "the firewall would accept all traffic from the Pod CIDR, which includes the host's network",
			"Set hostPreparation.firewall: leave")
	}
	if c.file.RuntimeOf(h).Name == v1alpha1.Containerd && slices.Contains(current.facts.Carries, facts.DockerUnit) {
		c.warn(h.Name, "Docker runs on this host, and will use Kubewright's containerd. Removing the host stops "+
			"containerd and deletes its data, including the images and containers that Docker stores there",
			"Move Docker's containers to another machine, and disable docker.service and docker.socket")
	}
}

// checkDropIns checks the containerd drop-ins that override Kubewright's configuration.
func (c *checker) checkDropIns(h v1alpha1.Host, adopted *reader) {
	if c.file.RuntimeOf(h).Name != v1alpha1.Containerd {
		return
	}
	for _, file := range adopted.mirrorFiles {
		c.refuse(h.Name, file+" sets registry.mirrors, which containerd rejects together with Kubewright's config_path",
			"Delete the mirrors from that file, and configure them in "+registriesDir)
	}
	if file := adopted.pauseFile; file != "" && file != container.ConfigPath {
		c.warn(h.Name, file+" sets the pause image, so Pods will depend on an image that is not in the bundle",
			"Delete sandbox_image or pinned_images.sandbox from that file")
	}
}

// checkStaticPods reports the static Pods that Kubewright does not manage, such as kube-vip. replacement holds the
// configuration that a new host would get.
func (c *checker) checkStaticPods(h v1alpha1.Host, replacement *reader) {
	files := c.hosts[h.Name].files
	for _, file := range slices.Sorted(maps.Keys(files)) {
		replacedByKubewright := sections[strings.TrimSuffix(path.Base(file), ".yaml")] != ""
		if path.Dir(file) != staticpod.Dir || replacedByKubewright {
			continue
		}
		var pod corev1.Pod
		if unmarshalYAML([]byte(files[file]), &pod) != nil || pod.Name == "" {
			continue // not a Pod
		}
		if sections[pod.Name] != "" && pod.Namespace == "kube-system" { // a copy of a control plane manifest
			c.refuse(h.Name, "the kubelet may run "+file+" instead of "+manifestPath(pod.Name),
				"Move the copy to another directory")
			continue
		}

		subject := "the static Pod " + file
		if replacement.files[file] == "" {
			c.warn(h.Name, subject+unmanaged, "Copy it to each new host that needs it. If it serves the API's "+
				"address, do so before you remove the old hosts")
		}
		mountsAdminKubeconfig := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
			return v.HostPath != nil && strings.HasSuffix(v.HostPath.Path, "admin.conf")
		})
		if mountsAdminKubeconfig {
			c.warn(h.Name, subject+" mounts a kubeconfig that Kubewright replaces without restarting the Pod",
				"Give the Pod its own kubeconfig, or restart it after each certificate renewal and rotation")
		}

		if slices.ContainsFunc(pod.Spec.Containers,
			func(each corev1.Container) bool { return each.ImagePullPolicy == corev1.PullAlways }) {
			c.warn(h.Name, subject+" cannot restart without its registry", "Set imagePullPolicy: IfNotPresent")
		}
	}
}
