package hostprep

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// What a machine needs at least.
const (
	// minSystemd is what the oldest hosts of the reference systems have (RHEL 8 and its like).
	minSystemd = 239
	// minSystemdUnified is the first that gives all controllers of control groups version 2 away (runc,
	// docs/cgroup-v2.md).
	minSystemdUnified = 244
	// minMemory and minCPUs of a control plane are kubeadm's (ControlPlaneMem and ControlPlaneNumCPU in
	// cmd/kubeadm/app/constants of v1.37).
	minMemory = 1700 << 20 // bytes
	minCPUs   = 2
	// minDiskSpace is what binaries, images, and packages take on a control plane, 1.3 GB, and some to work with.
	minDiskSpace = 2 << 30 // bytes
)

// minKernel is what guide C checks, and what RHEL 8 and its like have, with newer features in it; testedKernel is the
// oldest that kubeadm accepts without a warning (validators/types_unix.go of k8s.io/system-validators v1.12).
var (
	minKernel    = [2]int{4, 18}
	testedKernel = [2]int{5, 4}
)

// problems are the blockers and warnings found before anything is done.
func problems(in component.Context) []plan.Finding {
	var list []plan.Finding
	boots, identities := sameMachines(in)
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		for _, p := range slices.Concat(system(in, f), unavailable(in, h, f), lacks(in, h, f), size(h, f),
			addresses(h, f), left(in, h, f), inUse(in, h, f), rewritten(f), firewalled(in, h, f),
			twice(boots, identities, h, f), wildcards(in.Cluster, h, f.DNS), noExec(in.Cluster, h, f)) {
			p.Host = h.Name
			list = append(list, p)
		}
	}
	return list
}

// system is wrong with its kernel, systemd or architecture.
func system(in component.Context, f facts.Host) []plan.Finding {
	var list []plan.Finding
	blocks := func(remedy, format string, args ...any) {
		list = append(list, plan.Finding{Blocks: true, Message: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	warns := func(remedy, format string, args ...any) {
		list = append(list, plan.Finding{Message: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	os, arch, _ := strings.Cut(in.Bundle.Platform, "/")
	if f.Arch != arch {
		blocks("Take a host of that kind, or a bundle for "+os+"/"+f.Arch,
			"it is %s/%s, and the bundle of Kubernetes %s is for %s", os, f.Arch, in.Bundle.Kubernetes,
			in.Bundle.Platform)
	}
	switch {
	case f.Systemd == 0:
		blocks("Take a distribution that starts with it, such as Debian 12", "systemd does not run on it")
	case f.Systemd < minSystemd:
		blocks("Take a newer release of its distribution",
			"its systemd is version %d, and %d is the oldest that will do", f.Systemd, minSystemd)
	case f.Cgroup == 2 && f.Systemd < minSystemdUnified:
		blocks("Take a newer release of its distribution, or boot with systemd.unified_cgroup_hierarchy=0",
			"its systemd is version %d, and with control groups version 2 it takes %d", f.Systemd, minSystemdUnified)
	}
	if f.Cgroup == 0 {
		blocks("See that /sys/fs/cgroup is mounted, which systemd does",
			"it has no control groups, without which containers cannot be limited")
	}
	var kernel [2]int
	if _, err := fmt.Sscanf(f.Kernel, "%d.%d", &kernel[0], &kernel[1]); err != nil {
		blocks("", "its kernel calls itself %q, which is no version", f.Kernel)
	} else if slices.Compare(kernel[:], minKernel[:]) < 0 {
		blocks("Install a newer kernel", "its kernel is %s, and %d.%d is the oldest that will do", f.Kernel,
			minKernel[0], minKernel[1])
	} else if slices.Compare(kernel[:], testedKernel[:]) < 0 {
		warns("", "its kernel is %s, and Kubernetes is tested with %d.%d and newer", f.Kernel, testedKernel[0],
			testedKernel[1])
	}
	return list
}

// size is too small. A host that was prepared already is not stopped from being repaired.
func size(h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		if f.Memory < minMemory {
			list = append(list, plan.Finding{Message: fmt.Sprintf("it has %s of memory, and a control plane needs %s",
				units.BytesSize(float64(f.Memory)), units.BytesSize(minMemory)),
				Remedy: "It may be killed for lack of it; give it more"})
		}
		if f.CPUs < minCPUs {
			list = append(list, plan.Finding{Message: fmt.Sprintf("it has %d CPU, and a control plane needs %d", f.CPUs,
				minCPUs), Remedy: "It will be slow, and may lose leases; give it more"})
		}
	}
	if free, known := f.Free["/var/lib"]; known && free < minDiskSpace {
		list = append(list, plan.Finding{
			Blocks: f.Identity.Cluster == "",
			Message: fmt.Sprintf("there are %s free in /var/lib, and a host needs %s", units.BytesSize(float64(free)),
				units.BytesSize(minDiskSpace)),
			Remedy: "Free disk space there",
		})
	}
	return list
}

// addresses that it shall be reached by are not its own.
func addresses(h v1alpha1.Host, f facts.Host) []plan.Finding {
	if len(h.InternalAddresses) == 0 {
		return []plan.Finding{{Blocks: true, Message: "it is not known by which address other hosts reach it",
			Remedy: "Say internalAddresses in the cluster file; it has " + join(f.Addresses) + ". Addresses of the " +
				"API, of other hosts, and in the Pod or Service CIDRs are not chosen"}}
	}
	var list []plan.Finding
	for _, s := range h.InternalAddresses {
		a, err := netip.ParseAddr(s)
		if err != nil || slices.Contains(f.Addresses, a.Unmap()) {
			continue // the cluster file was checked
		}
		list = append(list, plan.Finding{Blocks: true,
			Message: fmt.Sprintf("it shall be reached by other hosts at %s, which is no address of it; it has %s", a,
				join(f.Addresses)),
			Remedy: "Say internalAddresses in the cluster file, without those of routers in between"})
	}
	return list
}

func join(list []netip.Addr) string {
	if len(list) == 0 {
		return "none"
	}
	var s []string
	for _, a := range list {
		s = append(s, a.String())
	}
	return strings.Join(s, ", ")
}

// left as it is, because the cluster file or the machine says so.
func left(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	if p := in.Cluster.HostPreparation; !*p.Hostname && f.Hostname != h.Name {
		list = append(list, plan.Finding{
			Message: fmt.Sprintf(
				"it calls itself %s and stays so, as hostPreparation.hostname says; its node will be called %s",
				f.Hostname, h.Name)})
	}
	if !f.RaisePriority {
		list = append(list, plan.Finding{
			Message: "limits cannot be raised on it (it lacks CAP_SYS_RESOURCE), so those of sessions stay as they " +
				"are, and Pods that matter most are not spared when memory runs out, " +
				"which is harmless while there is enough"})
	}
	return list
}

// inUse says that a host carries something already that is none of Kubewright's: it would be taken over, and be gone.
// One that a run began on is Kubewright's.
func inUse(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if r := in.Cluster.RuntimeOf(h); r.Name == v1alpha1.Docker && r.Docker.External {
		f.Carries = slices.DeleteFunc(slices.Clone(f.Carries), func(unit string) bool {
			return unit == facts.DockerUnit || unit == "docker.socket" || unit == "containerd.service"
		})
	}
	if len(f.Carries) == 0 || f.Identity.Cluster != "" {
		return nil
	}
	return []plan.Finding{{Blocks: true, Message: "it already runs " + strings.Join(f.Carries, ", ") +
		"; Kubewright would take it over",
		Remedy: "Take a fresh host, or stop and disable these first, and remove what they left"}}
}

// rewritten says that another program writes what Kubewright does, and of nothing that Kubewright could write to as
// well.
func rewritten(f facts.Host) []plan.Finding {
	if f.WritesHosts == "" || f.HostsTemplate != "" {
		return nil
	}
	return []plan.Finding{{Message: "cloud-init writes /etc/hosts when it boots (" + f.WritesHosts +
		"), and the names of the cluster's hosts may be gone from it until Kubewright runs again",
		Remedy: "Set manage_etc_hosts: false there, or in its user data if it comes from that"}}
}

// firewalled says that a firewall may block what the host's roles need, and cannot be asked to let it in.
func firewalled(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if len(f.OtherFirewalls) == 0 || in.Cluster.HostPreparation.Firewall == v1alpha1.Leave {
		return nil
	}
	open := slices.Concat(openPorts(in, h))
	forwards := ""
	if pods := podRanges(in.Cluster, h); len(pods) > 0 {
		forwards = ", and forwards all that Pods send and get: from and to " + strings.Join(pods, ", ")
	}
	return []plan.Finding{{Message: "its firewall is " + strings.Join(f.OtherFirewalls, ", ") +
		", which Kubewright leaves as it is",
		Remedy: "See that it lets these in: " + strings.Join(open, ", ") + forwards +
			"; or say hostPreparation.firewall: leave if it does"}}
}

// same are hosts by what only one machine can have.
type same map[string][]string

// sameMachines finds hosts that are the same machine: by the name that it was given, and by its boot, which containers
// share with their host.
func sameMachines(in component.Context) (boots, identities same) {
	boots, identities = same{}, same{}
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

// others are the hosts that share an ID with one.
func (s same) others(id, host string) []string {
	return slices.DeleteFunc(slices.Clone(s[id]), func(name string) bool { return name == host })
}

// twice says whether another host is the same machine.
func twice(boots, identities same, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if others := boots.others(f.BootID, h.Name); len(others) > 0 && !f.Container {
		return []plan.Finding{{Blocks: true, Message: "it is the same machine as " + strings.Join(others, ", "),
			Remedy: "Correct the addresses"}}
	}
	if others := identities.others(f.Identity.Machine, h.Name); len(others) > 0 {
		return []plan.Finding{{Blocks: true, Message: "it has the identity of " + strings.Join(others, ", ") +
			": it is the same machine, or its disk is a copy",
			Remedy: "Correct its address, or give the copy its own: " + facts.NewMachineID + ", and restart it"}}
	}
	return nil
}
