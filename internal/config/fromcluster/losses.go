package fromcluster

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const unmanaged = " stays on the host, but is not in the cluster file, so new hosts will not get it"

// checkSettings refuses the settings that a host would lose. It warns about those that only survive because their
// files stay on the host.
func (c *checker) checkSettings(h v1alpha1.Host) {
	current := c.hosts[h.Name]
	adopted := c.file.onto(current.files, h, current) // this host after the adoption
	replacement := c.file.onto(nil, h, current)       // a new host with the same entry in the cluster file

	for _, name := range lists.AppendNew(slices.Clone(current.invalid), adopted.invalid...) {
		c.refuse(h.Name, "cannot parse "+name, "Correct the file")
	}

	containerdUnknown := current.runtime() == v1alpha1.Containerd && current.ContainerdDefaults == ""
	if containerdUnknown || !current.settings.has(kubeletConfig, "kind") {
		c.refuse(h.Name, "cannot find the configuration of the kubelet or of containerd",
			"Start their binaries directly from kubelet.service and containerd.service, as kubeadm's packages do")
	}

	for _, unit := range current.replacedUnits() {
		if adopted.binaries[unit] != bundle.ProgramPath(programOf(unit)) {
			c.refuse(h.Name, adopted.startedBy[unit]+" sets ExecStart, and would keep starting "+adopted.binaries[unit],
				"Remove ExecStart from that file, and move its flags to the program's configuration")
		}
	}

	c.checkDropIns(h, adopted)
	c.checkStaticPods(h, replacement)
	c.checkOperatingSystem(h)

	for _, s := range current.settings.sorted() {
		switch {
		case !adopted.keeps(s):
			c.refuseLoss(h.Name, s)
		case replacement.keeps(s): // the cluster file holds the setting
		case overridesKubewright(s): // it would stay in effect, but Kubewright must set this kubelet flag itself
			c.refuseLoss(h.Name, s)
		case s.area != authentication: // warnAboutRequiredFiles reports the authentication file
			c.warn(h.Name, s.String()+unmanaged, "To manage it, add the file that sets it to files")
		}
	}

	for _, file := range []string{debianKubeletFlags, rpmKubeletFlags} {
		// A file that the cluster file does not list stays on the host.
		setsUnmanagedFlags := replacement.files[file] == "" && strings.Contains(adopted.files[file], "--")
		if len(c.file.KubeletOf(h).ExtraArgs) > 0 && setsUnmanagedFlags {
			c.warn(h.Name, "the flags in "+file+" override kubelet.extraArgs", "Remove them after the adoption")
		}
	}

	if isControlPlane(h) {
		c.warnAboutRequiredFiles(h)
	}
}

// warnAboutRequiredFiles warns about the files that the control plane's flags refer to, and that are not managed.
func (c *checker) warnAboutRequiredFiles(h v1alpha1.Host) {
	for _, options := range component.AllOptions(c.file.Cluster) {
		for _, required := range options.Required(c.file.Cluster, h, options.Program) {
			c.warn(h.Name, required.(files.Required).Path+unmanaged, "To manage it, add it to files")
		}
	}
}

func (c *checker) refuseLoss(host string, s setting) {
	c.refuse(host, s.String()+" would be lost", c.remedy(s, c.hosts[host].facts.Packages))
}

// remedy returns the advice for a lost setting.
func (c *checker) remedy(s setting, packageManager string) string {
	edits := editsFor([]setting{s}, packageManager)
	if e := fieldFor(s); e != nil { // the user may enter a value that an import does not copy
		edits = []edit{*e}
	}

	const remove = "remove it from the running cluster"
	switch {
	case s.area == apiServer && s.flag() == "bind-address" && c.differsBetweenHosts(s):
		return "Remove the flag. If a load balancer needs the same port, first move it to other machines or " +
			"another port"
	case len(edits) > 0 && !edits[0].perPool() && c.accepts(edits[0]) && c.differsBetweenHosts(s):
		return "Give it the same value on all hosts, or " + remove
	case len(edits) > 0 && c.accepts(edits[0]):
		return "Set it with " + dotted(edits[0].path) + " in the cluster file, or " + remove
	case oneOf(s.leaf(), "SystemdCgroup cgroupDriver"):
		return "Drain the node, and switch containerd and the kubelet to the systemd cgroup driver"
	case isImmutable(s):
		return "Keep managing this add-on yourself: set addons.coreDNS.disabled or kubeProxy.disabled to true"
	case s.area == apiServer && s.flag() == "anonymous-auth":
		return "Health checks need anonymous requests. Replace the flag with --authentication-config, and put this " +
			"in its file: " + cluster.AnonymousSection
	case s.flag() == "audit-log-path":
		return "Change the path to " + controlplane.AuditLog + ", and enable audit in the cluster file"
	case s.flag() == "listen-metrics-urls", s.leaf() == "metricsBindAddress":
		return "Use one address, 0.0.0.0 or 127.0.0.1, with kubeadm's port"
	case strings.Contains(s.flag(), "advertise"), strings.HasPrefix(s.flag(), "listen-"):
		return "Use kubeadm's ports and the Node's internal address, which the kubelet's --node-ip selects"
	case s.area == authentication:
		return "Put it in a file other than /etc/kubernetes/authentication.yaml, and name that file in " +
			"apiServer.extraArgs.authentication-config"
	case s.area == registry:
		return "Configure the registry in " + registriesDir + " on the hosts, and leave it out of registries"
	case s.area == apiCertificate, s.area == etcdCertificate:
		return "Issue the certificate again without this name"
	case s.path[0] == "mount" && s.area != etcd:
		return "Mount a directory at the same path as on the host, or " + remove
	case oneOf(s.area, kubeletUnit+" "+containerdUnit) && s.flag() == "" && s.path[0] != "repeated":
		return "Move it to a new drop-in in /etc/systemd/system/" + s.area + ".d, or " + remove
	}
	return "The cluster file has no field for this value: restore the default, or " + remove
}

// differsBetweenHosts reports whether any host has another value for a setting.
func (c *checker) differsBetweenHosts(s setting) bool {
	for _, h := range c.hosts {
		if other, set := h.settings[s.key()]; set && !reflect.DeepEqual(other.value, s.value) {
			return true
		}
	}
	return false
}

// accepts reports whether a cluster file with the same networks would be valid after an edit.
func (c *checker) accepts(e edit) bool {
	if _, known := c.accepted[e.id()]; !known {
		n := c.file.Network
		h := c.file.Hosts[0]
		h = v1alpha1.Host{Name: h.Name, Address: h.Address, InternalAddresses: h.InternalAddresses,
			Roles: []v1alpha1.Role{v1alpha1.ControlPlane, v1alpha1.Worker}}
		c.accepted[e.id()] = newDraft(c.file.Name, ".").with(noPool, hostsEdit([]v1alpha1.Host{h}, h.SSH),
			setField("network.plugin", v1alpha1.NoPlugin), setField("network.podRanges", n.PodRanges),
			setField("network.serviceRanges", n.ServiceRanges), setField("adopted", true), e).valid()
	}
	return c.accepted[e.id()]
}
