// Package facts defines the observed state of hosts and of the cluster. Facts are immutable values that the agent
// gathers in one round trip, and on which components base their decisions. The package knows nothing about the desired
// state and does no I/O.
package facts

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
)

// Host holds the facts of one host.
type Host struct {
	Identity Identity `json:"identity"`
	// BootID is the kernel's random ID of the current boot (/proc/sys/kernel/random/boot_id).
	BootID string `json:"bootID"`
	// Reboot describes whether the host needs a reboot, and the progress of a requested one.
	Reboot Reboot `json:"reboot,omitzero"`
	// Proofs is this host's copy of the list of changed hosts that have not passed their test.
	Proofs Proofs `json:"proofs,omitzero"`
	// Records holds the state of each record that exists on the host, by path.
	Records map[string]RecordState `json:"records,omitempty"`
	// Hostname is the kernel's host name.
	Hostname string `json:"hostname"`
	OS       OS     `json:"os"`
	// Kernel is the kernel release, for example "6.1.0-18-amd64".
	Kernel string `json:"kernel"`
	// Arch is the architecture as Go and OCI name it, for example "amd64".
	Arch string `json:"arch"`
	// Virtualization is the output of systemd-detect-virt(1), such as "kvm" or "systemd-nspawn". It is empty on bare
	// metal.
	Virtualization string `json:"virtualization,omitempty"`
	// Container reports whether the host is a container. It then shares its kernel, and cannot change some kernel
	// settings.
	Container bool `json:"container,omitempty"`
	// CPUs is the number of usable CPUs.
	CPUs int `json:"cpus"`
	// Memory is the total memory in bytes.
	Memory uint64 `json:"memory"`
	// Cgroup is the cgroup version, 1 or 2.
	Cgroup int `json:"cgroup"`
	// NoMemoryCgroup reports whether the memory controller is disabled, as it is by default on Raspberry Pi OS.
	NoMemoryCgroup bool `json:"noMemoryCgroup,omitempty"`
	// Systemd is the systemd version, such as 252, or 0 if systemd is not running.
	Systemd int `json:"systemd"`
	// RaisePriority reports whether processes can be given negative OOM scores and higher resource limits
	// (CAP_SYS_RESOURCE is in the bounding set).
	RaisePriority bool `json:"raisePriority"`
	// SetClock reports whether the clock can be set (CAP_SYS_TIME is in the bounding set).
	SetClock bool `json:"setClock"`
	// LoadModules reports whether kernel modules can be loaded (CAP_SYS_MODULE is in the bounding set, and the modules
	// are installed).
	LoadModules bool `json:"loadModules"`
	// MissingModules lists the modules among NftCompat, IPSet and PolicyModules that the kernel lacks. It is empty
	// unless LoadModules is true, because a container cannot tell.
	MissingModules []string `json:"missingModules,omitempty"`
	// WireGuard reports whether the kernel has WireGuard, or can load it.
	WireGuard bool `json:"wireGuard,omitempty"`
	// FIPS reports whether the kernel is in FIPS mode.
	FIPS bool `json:"fips,omitempty"`
	// Services describes NetworkManager and fapolicyd.
	Services Services `json:"services,omitzero"`
	// InheritedProxy describes the services that get an HTTP proxy from systemd's own environment.
	InheritedProxy InheritedProxy `json:"inheritedProxy,omitzero"`
	// Firewall is the firewall that is running or starts at boot: "firewalld", "ufw" or empty.
	Firewall string `json:"firewall,omitempty"`
	// OtherFirewalls lists running or enabled firewall units in which Kubewright cannot open ports, such as
	// "nftables.service".
	OtherFirewalls []string `json:"otherFirewalls,omitempty"`
	// Carries lists signs that the host runs containers: active units such as "docker.service", and
	// "/etc/kubernetes/manifests" if that directory is not empty.
	Carries []string `json:"carries,omitempty"`
	// Docker describes the host's Docker, even if it is not the container runtime.
	Docker Docker `json:"docker,omitzero"`
	// CRIO describes the host's CRI-O, even if it is not the container runtime.
	CRIO CRIO `json:"crio,omitzero"`
	// Registry describes the host's part in the cluster's own registry.
	Registry Registry `json:"registry,omitzero"`
	// Listeners holds the processes that listen on ports, for example {"80/tcp": "nginx (process 7)"}. It is collected
	// only while the host belongs to no cluster.
	Listeners map[string]string `json:"listeners,omitempty"`
	// NameServers lists the servers in /etc/resolv.conf.
	NameServers []string `json:"nameServers,omitempty"`
	// DNS is the resolver configuration that Pods would inherit.
	DNS DNS `json:"dns,omitzero"`
	// PodNetwork is set on a node that has joined.
	PodNetwork PodNetwork `json:"podNetwork,omitzero"`
	// DNSCache lists the host's addresses for the node-local DNS cache.
	DNSCache []DNSCacheAddress `json:"dnsCache,omitempty"`
	// WritesHosts is the setting that makes cloud-init rewrite /etc/hosts at each boot, for example
	// "/etc/cloud/cloud.cfg: manage_etc_hosts: true". It is empty if there is none.
	WritesHosts string `json:"writesHosts,omitempty"`
	// HostsTemplate is the template from which cloud-init writes /etc/hosts, for example
	// "/etc/cloud/templates/hosts.debian.tmpl". It is empty if cloud-init does not write the file or has no template.
	HostsTemplate string `json:"hostsTemplate,omitempty"`
	// KernelConfig holds the host's own kernel parameters and module settings.
	KernelConfig KernelConfig `json:"kernelConfig,omitzero"`
	// SELinux is "enforcing", "permissive", or empty if SELinux is off.
	SELinux string `json:"selinux,omitempty"`
	// SELinuxAtBoot is the mode that /etc/selinux/config sets. It is empty if SELinux is off.
	SELinuxAtBoot string `json:"selinuxAtBoot,omitempty"`
	// ContainerPolicy is the path of the SELinux policy's file_contexts. It is empty if SELinux is off, or if the
	// policy has no rules for containers.
	ContainerPolicy string `json:"containerPolicy,omitempty"`
	// AppArmor reports whether AppArmor is enabled in the kernel.
	AppArmor bool `json:"appArmor,omitempty"`
	// AppArmorStacks reports whether kernel.apparmor_restrict_unprivileged_unconfined is 1, which adds "//&unconfined"
	// to the labels of container processes.
	AppArmorStacks bool `json:"appArmorStacks,omitempty"`
	// Glibc is the version of the C library, such as "2.36". It is empty if that is unknown.
	Glibc string `json:"glibc,omitempty"`
	// Packages is the package manager: "apt", "dnf", "zypper", or empty.
	Packages string `json:"packages,omitempty"`
	// Brought lists, sorted, the packages that Kubewright installed and that are still present.
	Brought []string `json:"brought,omitempty"`
	// Installed lists, sorted, all installed packages of a host that is not in a cluster yet. It is empty on other
	// hosts, and if the packages could not be listed.
	Installed []string `json:"installed,omitempty"`
	// Lacks lists common binaries and files that are missing on the host, such as Mount or CACertificates.
	Lacks []string `json:"lacks,omitempty"`
	// NftVersion is the version of the host's own nft, such as "v1.1.3". It is empty if that is unknown.
	NftVersion string `json:"nftVersion,omitempty"`
	// NoNftables reports whether the kernel is known to lack nf_tables.
	NoNftables bool `json:"noNftables,omitempty"`
	// NftCrashes reports whether the bundle's nft crashes on the host's current rules.
	NftCrashes bool `json:"nftCrashes,omitempty"`
	// CalicoSetRevision is the revision of Calico's hash:ip sets in the kernel, or 0 if it is unknown.
	CalicoSetRevision int `json:"calicoSetRevision,omitempty"`
	// Clocks lists the active time synchronisation units, such as "chrony.service" or "systemd-timesyncd.service".
	Clocks []string `json:"clocks,omitempty"`
	// Chrony reports whether chronyd is installed.
	Chrony bool `json:"chrony,omitempty"`
	// Resolver reports whether systemd-resolved.service is active. Programs on the host query it at a loopback address,
	// which Pods cannot reach.
	Resolver bool `json:"resolver,omitempty"`
	// Addresses lists the host's IP addresses, except loopback and link-local ones. The first of each family is the
	// best one for reaching the host: it is on the interface of the default route, and is neither temporary nor a
	// virtual IP.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Interfaces lists the interfaces of these addresses, in the kernel's order.
	Interfaces []Interface `json:"interfaces,omitempty"`
	// ContainerInterfaces lists the interfaces that are named like those of container networks. Their addresses are
	// not in Addresses, unless the cluster file names them (see WithAddresses).
	ContainerInterfaces []Interface `json:"containerInterfaces,omitempty"`
	// Autoconfigured lists the interfaces that depend on the kernel's processing of IPv6 router advertisements.
	Autoconfigured []AutoconfiguredLink `json:"autoconfigured,omitempty"`
	// Networks lists the host's addresses and routes, except default routes and what known network plugins, kube-proxy
	// and DNS caches create on their own interfaces.
	Networks []Network `json:"networks,omitempty"`
	// NoDefaultRoute holds the IP families for which the main routing table has no default route.
	NoDefaultRoute Families `json:"noDefaultRoute,omitzero"`
	// Networkd reports whether systemd-networkd.service is active.
	Networkd bool `json:"networkd,omitempty"`
	// Free holds the free disk space in bytes for "/" and "/var/lib".
	Free map[string]uint64 `json:"free,omitempty"`
	// NoExec lists the directories among ProgramDirs and VolumesDir that are mounted noexec, or would be without their
	// ExecUnit.
	NoExec []string `json:"noExec,omitempty"`
	// Mounts describes the file systems that the host is configured to mount.
	Mounts Mounts `json:"mounts,omitzero"`
	// Clock is the host's time when the facts were gathered.
	Clock time.Time `json:"clock"`
	// ClockOffset is how far the host's clock is ahead of the workstation's, to within half of ClockError. The client
	// fills it in.
	ClockOffset time.Duration `json:"clockOffset"`
	// ClockError is the duration of the request, increased if the workstation's clock was set in the meantime.
	ClockError time.Duration `json:"clockError"`
	// Inventory is the host's record of the cluster's hosts. Only control plane nodes have one.
	Inventory *Inventory `json:"inventory,omitempty"`
	// Signer describes the certificates that a control plane node signs for other hosts.
	Signer Signer `json:"signer,omitzero"`
	// Kubernetes is the state of the Kubernetes components on the host.
	Kubernetes Kubernetes `json:"kubernetes"`
	// EndpointServices describes the host's services for the API endpoint.
	EndpointServices EndpointServices `json:"ways,omitzero"`
}

// Platform returns the host's platform as bundles name it, such as "linux/arm64". It is empty if the architecture is
// unknown.
func (h Host) Platform() string {
	if h.Arch == "" {
		return ""
	}
	return "linux/" + h.Arch
}

// Interface is a network interface with its addresses.
type Interface struct {
	Name string `json:"name"` // for example "eth0"
	// Addresses lists the addresses with their prefix length, for example "10.0.0.11/24".
	Addresses []netip.Prefix `json:"addresses"`
	// Transient lists the addresses that can disappear: temporary and deprecated ones, and virtual IPs.
	Transient []netip.Addr `json:"transient,omitempty"`
	// IPv6Sources lists the addresses from which the host may open IPv6 connections.
	IPv6Sources IPv6Sources `json:"ipv6Sources,omitzero"`
	// MTU is in bytes, or 0 if it is unknown.
	MTU int `json:"mtu,omitempty"`
}

// WithAddresses returns facts in which the named addresses count as the host's own, even if they are on one of
// ContainerInterfaces. An interface's name is only a hint, and the cluster file overrules it.
func (h Host) WithAddresses(named []string) Host {
	for _, iface := range h.ContainerInterfaces {
		for _, prefix := range iface.Addresses {
			isNamed := slices.ContainsFunc(named, func(text string) bool {
				a, _ := netip.ParseAddr(text) // a DNS name matches nothing
				return a.Unmap() == prefix.Addr()
			})
			if !isNamed || slices.Contains(h.Addresses, prefix.Addr()) {
				continue
			}
			h.Addresses = append(slices.Clip(h.Addresses), prefix.Addr()) // Clip protects the caller's slice
			if _, _, listed := h.InterfaceOf(prefix.Addr()); !listed {
				h.Interfaces = append(slices.Clip(h.Interfaces), iface)
			}
		}
	}
	return h
}

// InterfaceOf returns the name of the interface that has an address, and the address with its prefix length.
func (h Host) InterfaceOf(a netip.Addr) (name string, prefix netip.Prefix, found bool) {
	for _, i := range h.Interfaces {
		for _, p := range i.Addresses {
			if p.Addr() == a.Unmap() {
				return i.Name, p, true
			}
		}
	}
	return "", netip.Prefix{}, false
}

// MTUOf returns the MTU of the interface that has an address, or 0 if it is unknown.
func (h Host) MTUOf(a netip.Addr) int { return h.InterfaceWith(a).MTU }

// OS identifies the operating system, as in os-release(5).
type OS struct {
	ID      string   `json:"id"`      // "debian"
	Like    []string `json:"like"`    // on Ubuntu: "debian"
	Version string   `json:"version"` // "12"
	Name    string   `json:"name"`    // "Debian GNU/Linux 12 (bookworm)"
}

// Identity identifies a machine and the cluster that it belongs to. The cluster fields are stored in
// /var/lib/kubewright/identity.json, and are empty before the first run.
type Identity struct {
	// Machine identifies the OS installation. It is derived from /etc/machine-id as machine-id(5) recommends, because
	// that ID is confidential. A reinstalled host is a different machine, and two clones of a disk are the same machine
	// until they get their own IDs.
	Machine string `json:"machine,omitempty"`
	// Cluster is the random ID of the cluster that the machine belongs to.
	Cluster string `json:"cluster,omitempty"`
	// ClusterName is the user's name for the cluster.
	ClusterName string `json:"clusterName,omitempty"`
}

// CheckCluster returns an error if the machine belongs to a cluster of another name.
func (i Identity) CheckCluster(name string) error {
	if i.Cluster == "" || i.ClusterName == name {
		return nil
	}
	return fmt.Errorf("the host belongs to cluster %q, not %q. Correct the name or the hosts in the cluster file",
		i.ClusterName, name)
}

// NewMachineID is the command that gives a cloned machine its own ID. It also deletes D-Bus's copy, from which systemd
// would restore the old ID.
const NewMachineID = "rm -f /etc/machine-id /var/lib/dbus/machine-id && systemd-machine-id-setup"

// Inventory is the record of all hosts of a cluster. Every control plane node stores it, so that hosts removed from the
// cluster file can still be reached.
type Inventory struct {
	Hosts []InventoryHost `json:"hosts"` // sorted by name
	// Removed names the hosts that Hosts once had, oldest first. Their credentials cannot be revoked. Without it, only
	// hosts that were removed without a reset cannot join.
	Removed []string `json:"removed,omitempty"`
}

// InventoryHost records how to reach a host.
type InventoryHost struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	// InternalAddresses lists the addresses at which other hosts reached this one.
	InternalAddresses []string `json:"internalAddresses,omitempty"`
	Port              int      `json:"port,omitempty"`
	User              string   `json:"user,omitempty"`
	Bastion           string   `json:"bastion,omitempty"`
	Roles             []string `json:"roles"`
	Key               string   `json:"key,omitempty"`
	Machine           string   `json:"machine,omitempty"` // empty if the host was never reached
	// APIServers lists, sorted, the cluster's API servers that the host's own load balancer is known to have, as
	// "address:port". It is empty if the host has no such load balancer, or if none is known. In the latter case, no
	// API server may stop while the host is skipped.
	APIServers []string `json:"apiServers,omitempty"`
	// Left marks a host that was removed from the cluster without a reset, because it was unreachable. It is no longer
	// a member, whatever is still installed on it.
	Left bool `json:"left,omitempty"`
}

// Leaver is a host that was removed from the cluster file and is to be removed from the cluster.
type Leaver struct {
	InventoryHost
	// Host holds the host's facts. It is nil if the host is unreachable, or a different machine answers at its address.
	Host *Host
	// Unreachable explains why Host is nil.
	Unreachable string
	// Renamed is the host's new name in the cluster file, or empty if it was removed from the file. A renamed host
	// leaves the cluster and then rejoins under the new name.
	Renamed string
}

// AddressList formats the host's addresses for a message.
func (h Host) AddressList() string {
	return cmp.Or(strings.Join(words.Strings(h.Addresses), ", "), "none")
}

// EnforcesSELinux reports whether SELinux is enforcing, or will be after the next boot.
func (h Host) EnforcesSELinux() bool {
	return h.SELinux == "enforcing" || h.SELinuxAtBoot == "enforcing"
}
