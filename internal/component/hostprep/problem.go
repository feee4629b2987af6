package hostprep

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Minimum requirements for a host.
const (
	// minSystemd is the version on the oldest hosts in the reference guides (RHEL 8 and its derivatives).
	minSystemd = 239
	// cpusetSystemd is the first version that delegates the cpuset controller of cgroup v2. runc recommends it
	// (docs/cgroup-v2.md), and works without it. RHEL 8 and its derivatives have backported the feature to 239.
	cpusetSystemd = 244
	// minMemory and minCPUs are kubeadm's minimums for a control plane node (ControlPlaneMem and ControlPlaneNumCPU in
	// cmd/kubeadm/app/constants of v1.37).
	minMemory = 1700 << 20 // bytes
	minCPUs   = 2
	// minDiskSpace covers the 1.3 GB of binaries, images and packages on a control plane node, plus working space.
	minDiskSpace = 2 << 30 // bytes
)

// minKernel is the kernel of RHEL 8 and its derivatives, which backport newer features.
// testedKernel is the oldest version that kubeadm accepts without a warning (validators/types_unix.go of
// k8s.io/system-validators v1.12).
var (
	minKernel    = [2]int{4, 18}
	testedKernel = [2]int{5, 4}
)

// problems runs the preflight checks on all reachable hosts and returns their findings.
func problems(in component.Context) []plan.Finding {
	var list []plan.Finding
	byBootID, byMachineID := sameMachines(in)
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}

		// These faults break the node, now or at its next boot, so every plan reports them.
		faults := slices.Concat(
			checkDiskSpace(f),
			checkNetfilter(in.Cluster, h, f),
			checkWireGuard(in.Cluster, h, f),
			checkNft(in, h, f),
			Overrides(in.Cluster, h, f), // host configuration that undoes kernel parameters or modules
			checkFamilies(in.Cluster, h, f),
			checkAcceptRA(in.Cluster, h, f),
			checkPrivacyAddresses(in.Cluster, h, f),
			checkCloudInit(f),
			checkCloudSetup(in.Cluster, h, f),
			checkFirewall(in, h, f),
		)
		findings := slices.Concat(
			checkSystem(in, h, f),
			unavailable(in, h, f), // packages that cannot be installed
			checkRequirements(in, h, f),
			checkSize(h, f),
			checkSELinux(in, h, f),
			checkAddresses(h, f),
			checkUnchangedSettings(in, h, f),
			checkInUse(in, h, f),
			checkFapolicyd(in.Cluster, h, f),
			checkFIPS(f),
			checkAppArmor(in, h, f),
			checkGlibc(in, h, f),
			checkDuplicate(byBootID, byMachineID, h, f),
			wildcards(in.Cluster, h, f.DNS), // search domains in which every name resolves
			noExec(in.Cluster, h, f),
		)
		for _, p := range append(plan.AsStanding(findings), faults...) {
			p.Host = h.Name
			list = append(list, p)
		}
	}
	return list
}

// checkSystem checks a host's systemd version, cgroups and kernel version.
func checkSystem(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	blocks := func(remedy, format string, args ...any) {
		list = append(list, plan.Finding{Severity: plan.Error, Message: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	warns := func(remedy, format string, args ...any) {
		list = append(list, plan.Finding{Message: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	switch {
	case f.Systemd == 0:
		blocks("Use a distribution that boots with systemd, such as Debian 12", "systemd is not running")
	case f.Systemd < minSystemd:
		blocks("Upgrade to a newer release of the distribution",
			"systemd %d is too old: version %d or newer is required", f.Systemd, minSystemd)
	case f.Cgroup == 2 && f.Systemd < cpusetSystemd:
		warns("RHEL 8 and its derivatives have it. On other hosts, upgrade the distribution if Pods do not start",
			"systemd %d may lack the cpuset controller of cgroup v2, which upstream added in version %d", f.Systemd,
			cpusetSystemd)
	}

	if f.Cgroup == 0 { // neither v1 nor v2
		blocks("Check that /sys/fs/cgroup is mounted; systemd normally mounts it",
			"cgroups are not available, so container resources cannot be limited")
	}
	if f.NoMemoryCgroup && in.Cluster.HasKubelet(h) {
		blocks("Add \"cgroup_enable=memory\" to the kernel command line and reboot. On Raspberry Pi OS, append it to "+
			"the only line of /boot/firmware/cmdline.txt. In a container, delegate the memory controller",
			"the memory cgroup is disabled, so the kubelet cannot start")
	}

	var kernel [2]int // major and minor version
	if _, err := fmt.Sscanf(f.Kernel, "%d.%d", &kernel[0], &kernel[1]); err != nil {
		blocks("", "cannot parse the kernel version %q", f.Kernel)
	} else if slices.Compare(kernel[:], minKernel[:]) < 0 {
		blocks("Install a newer kernel", "kernel %s is too old: version %d.%d or newer is required", f.Kernel,
			minKernel[0], minKernel[1])
	} else if slices.Compare(kernel[:], testedKernel[:]) < 0 {
		warns("", "kernel %s is untested: Kubernetes is tested with %d.%d and newer", f.Kernel, testedKernel[0],
			testedKernel[1])
	}
	return list
}

// checkSize checks a host's memory, CPUs and free disk space. Low disk space blocks only hosts that have not been
// prepared yet, so that existing hosts can still be repaired.
func checkSize(h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		if f.Memory < minMemory {
			list = append(list,
				plan.Finding{Message: fmt.Sprintf("the host has %s of memory, but a control plane node needs %s",
					units.BytesSize(float64(f.Memory)), units.BytesSize(minMemory)),
					Remedy: "Add memory, or control plane components may be OOM-killed"})
		}
		if f.CPUs < minCPUs {
			list = append(list,
				plan.Finding{Message: fmt.Sprintf("the host has %d CPU, but a control plane node needs %d", f.CPUs,
					minCPUs),
					Remedy: "Add CPUs, or the control plane will be slow and may lose leader election leases"})
		}
	}
	return list
}

func checkDiskSpace(f facts.Host) (list []plan.Finding) {
	if free, known := f.Free["/var/lib"]; known && free < minDiskSpace {
		list = append(list, plan.Finding{
			Severity: plan.ErrorIf(f.Identity.Cluster == ""), // not prepared yet
			Message: fmt.Sprintf("not enough disk space: /var/lib has %s free, but a host needs %s",
				units.BytesSize(float64(free)),
				units.BytesSize(minDiskSpace)),
			Remedy: "Free up disk space in /var/lib",
		})
	}
	return list
}

// checkAddresses checks that a host has internal addresses and that they are assigned to its interfaces.
func checkAddresses(h v1alpha1.Host, f facts.Host) []plan.Finding {
	if len(h.InternalAddresses) == 0 {
		return []plan.Finding{{Severity: plan.Error, Message: "cannot determine the host's internal address",
			Remedy: "Set internalAddresses in the cluster file; the host has " + f.AddressList() +
				". Addresses of the API or of other hosts, and " +
				"addresses in the Pod or Service CIDRs, are never chosen automatically"}}
	}

	var list []plan.Finding
	for _, s := range h.InternalAddresses {
		a, err := netip.ParseAddr(s)
		if err != nil || slices.Contains(f.Addresses, a.Unmap()) {
			continue // a parse error cannot happen: the cluster file was validated
		}
		list = append(list, plan.Finding{Severity: plan.Error,
			Message: fmt.Sprintf("the internal address %s is not assigned to the host, which has %s", a,
				f.AddressList()),
			Remedy: "Set internalAddresses in the cluster file to the host's own addresses, not those of a router or " +
				"NAT gateway"})
	}
	return list
}

// checkUnchangedSettings reports the settings that are left unchanged, because the cluster file says so or the host
// does not allow the change.
func checkUnchangedSettings(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	if p := in.Cluster.PreparationOf(h); !*p.Hostname && f.Hostname != h.Name {
		list = append(list, plan.Finding{
			Message: fmt.Sprintf(
				"the hostname stays %s because hostPreparation.hostname is false; the node will be named %s",
				f.Hostname, h.Name)})
	}

	if !f.RaisePriority {
		list = append(list, plan.Finding{
			Message: "resource limits cannot be raised (the host lacks CAP_SYS_RESOURCE): session limits stay " +
				"unchanged, and critical Pods are not protected from the OOM killer; this is harmless while " +
				"there is enough memory"})
	}
	return list
}

// checkInUse blocks a host that already runs services which Kubewright did not install and would replace. A host that
// an earlier run started to prepare belongs to Kubewright and passes.
func checkInUse(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	// f.Carries lists the container services that run on the host. Those of an external runtime are expected.
	if r := in.Cluster.RuntimeOf(h); r.External() {
		f.Carries = slices.DeleteFunc(slices.Clone(f.Carries), func(unit string) bool {
			if r.Name == v1alpha1.CRIO {
				return unit == facts.CRIOUnit
			}
			return unit == facts.DockerUnit || unit == "docker.socket" || unit == "containerd.service"
		})
	}

	if len(f.Carries) == 0 || f.Identity.Cluster != "" {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Message: "the host already runs " + strings.Join(f.Carries, ", ") +
		"; Kubewright would take it over",
		Remedy: "Use a fresh host, or first stop and disable these services and remove their data. To keep a " +
			"running kubeadm cluster, use \"kubewright adopt\" instead"}}
}

// checkCloudInit warns if cloud-init overwrites /etc/hosts and there is no template that Kubewright could add its
// entries to.
func checkCloudInit(f facts.Host) []plan.Finding {
	if f.WritesHosts == "" || f.HostsTemplate != "" {
		return nil
	}
	return []plan.Finding{{Message: "cloud-init overwrites /etc/hosts at boot (" + f.WritesHosts +
		"), which may remove the cluster's entries until the next apply",
		Remedy: "Set manage_etc_hosts: false in that file, or in the user data if the setting comes from there"}}
}

// checkFirewall warns about a firewall that Kubewright cannot configure and that may block the ports the host needs.
func checkFirewall(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if len(f.OtherFirewalls) == 0 || in.Cluster.PreparationOf(h).Firewall == v1alpha1.Leave {
		return nil
	}
	open := slices.Concat(openPorts(in, h))
	forwards := ""
	if pods := podRanges(in.Cluster, h); len(pods) > 0 {
		forwards = ", and forwards all Pod traffic from and to " + strings.Join(pods, ", ")
	}
	return []plan.Finding{{Message: "the host's firewall is " + strings.Join(f.OtherFirewalls, ", ") +
		", which Kubewright does not configure",
		Remedy: "Make sure that it allows " + strings.Join(open, ", ") + forwards +
			"; if it already does, set hostPreparation.firewall: leave"}}
}

// hostsByID groups host names by an ID that should be unique to one machine.
type hostsByID map[string][]string

// sameMachines groups hosts by boot ID and by machine identity, to detect duplicates. Boot IDs are ignored for
// containers, which share the boot ID of their host.
func sameMachines(in component.Context) (boots, identities hostsByID) {
	boots = hostsByID{}
	identities = hostsByID{}
	for _, h := range in.Cluster.Hosts {
		f := in.Hosts[h.Name]
		if f.BootID != "" && !f.Container {
			boots[f.BootID] = append(boots[f.BootID], h.Name)
		}
		if f.Identity.Machine != "" {
			identities[f.Identity.Machine] = append(identities[f.Identity.Machine], h.Name)
		}
	}
	return boots, identities
}

// others returns the hosts other than host that have the given ID.
func (s hostsByID) others(id, host string) []string {
	return slices.DeleteFunc(slices.Clone(s[id]), func(name string) bool { return name == host })
}

// checkDuplicate blocks a host that is the same machine as another host, or a clone of it.
func checkDuplicate(boots, identities hostsByID, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if others := boots.others(f.BootID, h.Name); len(others) > 0 && !f.Container {
		return []plan.Finding{{Severity: plan.Error,
			Message: "the host is the same machine as " + strings.Join(others, ", "),
			Remedy:  "Correct the host addresses in the cluster file"}}
	}
	if others := identities.others(f.Identity.Machine, h.Name); len(others) > 0 {
		return []plan.Finding{{Severity: plan.Error,
			Message: "the host has the same machine identity as " + strings.Join(others, ", ") +
				": it is the same machine, or its disk was cloned",
			Remedy: "Correct the host's address, or give the clone a new identity: " + facts.NewMachineID +
				", and reboot it"}}
	}
	return nil
}
