package v1alpha1

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Handling is the action to take on a feature that is already active on a host.
type Handling string

// The Handling values. For a firewall, Open opens the ports that the cluster needs, and Disable stops it. For SELinux,
// Permissive logs violations without blocking them, and Enforcing blocks them. For both, Leave changes nothing.
const (
	Open       Handling = "open"
	Disable    Handling = "disable"
	Leave      Handling = "leave"
	Permissive Handling = "permissive"
	Enforcing  Handling = "enforcing"
)

// HostPreparation holds operating system settings.
type HostPreparation struct {
	// Hostname sets each host's hostname to its name in this file; true by default. Turn it off if something else
	// manages hostnames.
	Hostname *bool `json:"hostname,omitempty"`
	// Swap allows swap to stay enabled; false by default. Otherwise, swap is disabled, including after reboots.
	Swap *bool `json:"swap,omitempty"`
	// Firewall sets the action for hosts that run firewalld or ufw: open (default) opens the cluster's ports, disable
	// stops the firewall, and leave changes nothing, so you must open the ports yourself.
	Firewall Handling `json:"firewall,omitempty"`
	// SELinux sets the mode on hosts with SELinux: permissive, enforcing, or leave to keep the current mode. It is
	// required to add a host that enforces SELinux; other hosts stay permissive. Only enforcing confines containers; it
	// is experimental, and needs a container policy on the hosts.
	SELinux Handling `json:"selinux,omitempty"`
	// Packages are installed by each host's package manager, such as xfsprogs for XFS volumes. They come from the
	// bundle (see "kubewright bundle show --packages") unless packageManagers sets another source. If neither covers a
	// host, install the packages there yourself: a missing package blocks a new host, and an existing host gets
	// a warning.
	Packages []string `json:"packages,omitempty"`
	// PackageManagers sets additional packages and the package source, separately for apt, dnf and zypper.
	PackageManagers PackageManagers `json:"packageManagers,omitempty"`
	// ShareBundle lets hosts fetch the bundle from each other during a run, on port 10275/tcp, so that the workstation
	// uploads it only once; true by default. If it is false, or the port is blocked, the workstation uploads to every
	// host.
	ShareBundle *bool `json:"shareBundle,omitempty"`
	// KernelModules are loaded in addition to the modules that Kubewright needs.
	KernelModules []string `json:"kernelModules,omitempty"`
	// Sysctls are set in addition to Kubewright's kernel parameters, and override those with the same name. An empty
	// value leaves a parameter unmanaged. fs.nr_open must be at least openFiles.
	Sysctls map[string]string `json:"sysctls,omitempty"`
	// OpenFiles is the hard limit on open files for services, sessions and containers, 1024 to 1073741824; 1048576 by
	// default. For the soft limit, see ulimits.softOpenFiles.
	OpenFiles int `json:"openFiles,omitempty"`
	// Ulimits sets other resource limits, such as memlock: unlimited. They apply to new sessions and new Pods.
	Ulimits Ulimits `json:"ulimits,omitempty"`
	// HostAliases are added to /etc/hosts on every host, such as {ip: 192.0.2.50, hostnames: [registry.example.com]},
	// with at most 1000 names in all. Pods see them only if they use the host network.
	HostAliases []HostAlias `json:"hostAliases,omitempty"`
	// TimeZone of hosts, such as Europe/Berlin; unchanged by default.
	TimeZone string `json:"timeZone,omitempty"`
	// JournalSize is the maximum disk space for the systemd journal, such as 1G (default), or leave to keep the
	// host's limit.
	JournalSize string `json:"journalSize,omitempty"`
}

// SharePort is the port on which hosts serve the bundle to each other during a run.
const SharePort = 10275

// SharesBundle reports whether hosts fetch the bundle from each other. They do not if the cluster file assigns
// SharePort to a service, which could then not start.
func (c *Cluster) SharesBundle() bool {
	k := c.Endpoint.Keepalived
	taken := []int{c.APIServer.Port, c.Endpoint.Port, k.BalancerPort, k.Statistics.Port, c.Registry.Port}
	for _, p := range append(etcdPorts(c.Etcd), eventsPorts(c.Etcd.Events)...) {
		taken = append(taken, p.port)
	}
	share := c.HostPreparation.ShareBundle
	return (share == nil || *share) && !slices.Contains(taken, SharePort)
}

// checkPreparation validates a hostPreparation section, of the cluster or of a pool.
func (v *validation) checkPreparation(p HostPreparation) {
	const field = "hostPreparation"
	oneOf(v, field+".firewall", p.Firewall, Open, Disable, Leave)
	oneOf(v, field+".selinux", p.SELinux, Permissive, Enforcing, Leave)
	for i, name := range p.Packages {
		v.matches(fmt.Sprintf("%s.packages[%d]", field, i), name, packageName,
			"the name of a package, such as xfsprogs")
	}

	managers := p.PackageManagers.ByName()
	for _, name := range slices.Sorted(maps.Keys(managers)) {
		v.checkPackageManager(name, managers[name])
	}

	for i, m := range p.KernelModules {
		v.matches(fmt.Sprintf("%s.kernelModules[%d]", field, i), m, moduleName, "the name of a module, such as ip_vs")
	}

	for _, name := range slices.Sorted(maps.Keys(p.Sysctls)) {
		v.checkSysctl(name, p.Sysctls[name], cmp.Or(p.OpenFiles, defaultOpenFiles))
	}

	v.between(field+".openFiles", p.OpenFiles, 1024, 1<<30)
	v.checkUlimits(p)
	if p.TimeZone != "" {
		// Go accepts "Local" for the zone of this computer, but it is not an IANA name.
		if _, err := time.LoadLocation(p.TimeZone); err != nil || p.TimeZone == "Local" {
			v.reject(field+".timeZone", "an IANA time zone name, such as Europe/Berlin", "%q is not a known time zone",
				p.TimeZone)
		}
	}
	v.matches(field+".journalSize", p.JournalSize, journalBytes, "a size such as 500M or 1G")
}

// checkSysctl validates one kernel parameter. fs.nr_open must not be below openFiles, the open file limit.
func (v *validation) checkSysctl(name, value string, openFiles int) {
	field := join("hostPreparation.sysctls", name)
	v.matches(field, name, sysctlName, "a name such as net.ipv4.ip_forward")
	if strings.ContainsAny(value, "\n\r") {
		v.reject(field, "one line", "the value has several lines")
	}

	value = strings.TrimSpace(value)
	isNrOpen := name == "fs.nr_open" || name == "fs/nr_open" // sysctl accepts both separators
	// An empty value leaves the parameter unmanaged.
	if !isNrOpen || value == "" {
		return
	}
	if n, err := strconv.ParseUint(value, 10, 64); err != nil || n < uint64(max(openFiles, 0)) {
		v.reject(field, fmt.Sprintf("at least %d, the value of hostPreparation.openFiles", openFiles),
			"%q is below the open file limit", value)
	}
}
