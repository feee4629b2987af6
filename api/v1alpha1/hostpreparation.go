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

// Handling says what becomes of something that a host already has.
type Handling string

// What can become of a firewall: Open opens the ports that the cluster needs, Disable stops it, Leave does not change
// it. Of SELinux: Permissive lets all happen and logs it, Leave does not change it.
const (
	Open       Handling = "open"
	Disable    Handling = "disable"
	Leave      Handling = "leave"
	Permissive Handling = "permissive"
)

// HostPreparation is what is made true of every host.
type HostPreparation struct {
	// Hostname sets each host's name to its name in this file; true by default. Turn it off if something else owns host
	// names.
	Hostname *bool `json:"hostname,omitempty"`
	// Swap lets swap stay on; false by default: it is turned off, also after reboots.
	Swap *bool `json:"swap,omitempty"`
	// Firewall is what to do where firewalld or ufw runs: open (default) opens the cluster's ports, disable stops it,
	// and with leave you open them yourself.
	Firewall Handling `json:"firewall,omitempty"`
	// SELinux is what to do where it is enforcing: permissive (default), or leave. A cluster under an enforcing policy
	// was not tried.
	SELinux Handling `json:"selinux,omitempty"`
	// Packages are installed by each host's package manager, such as xfsprogs for volumes with XFS. They come from the
	// bundle ("kubewright bundle show --packages" lists what it has) unless packageManagers says otherwise. A host
	// that neither covers only gets a warning.
	Packages []string `json:"packages,omitempty"`
	// PackageManagers names more packages, and the source of all, for hosts with apt, dnf or zypper.
	PackageManagers PackageManagers `json:"packageManagers,omitempty"`
	// KernelModules are loaded in addition to those that clusters need.
	KernelModules []string `json:"kernelModules,omitempty"`
	// Sysctls are set in addition to those that clusters need, and instead of them where they have the same name. An
	// empty value leaves one as it is. fs.nr_open is openFiles at least.
	Sysctls map[string]string `json:"sysctls,omitempty"`
	// OpenFiles is the limit of open files of services, sessions and containers, 1024 to 1073741824; 1048576 by
	// default. They begin with 1024, and may raise it so far.
	OpenFiles int `json:"openFiles,omitempty"`
	// TimeZone of hosts, such as Europe/Berlin; unchanged by default.
	TimeZone string `json:"timeZone,omitempty"`
	// JournalSize is the disk space that the journal may take, such as 1G (default).
	JournalSize string `json:"journalSize,omitempty"`
}

func (v *validation) checkPreparation(p HostPreparation) {
	const field = "hostPreparation"
	oneOf(v, field+".firewall", p.Firewall, Open, Disable, Leave)
	oneOf(v, field+".selinux", p.SELinux, Permissive, Leave)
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
		at := join(field+".sysctls", name)
		v.matches(at, name, sysctlName, "a name such as net.ipv4.ip_forward")
		if strings.ContainsAny(p.Sysctls[name], "\n\r") {
			v.say(at, "one line", "the value has several")
		}
		if value := strings.TrimSpace(p.Sysctls[name]); value != "" && (name == "fs.nr_open" || name == "fs/nr_open") {
			least := cmp.Or(p.OpenFiles, defaultOpenFiles)
			if n, err := strconv.ParseUint(value, 10, 64); err != nil || n < uint64(max(least, 0)) {
				v.say(at, fmt.Sprintf("at least %d, as hostPreparation.openFiles is", least),
					"%q is less than processes may open", value)
			}
		}
	}
	v.between(field+".openFiles", p.OpenFiles, 1024, 1<<30)
	if p.TimeZone != "" {
		if _, err := time.LoadLocation(p.TimeZone); err != nil || p.TimeZone == "Local" {
			v.say(field+".timeZone", "a name of the time zone database, such as Europe/Berlin", "%q is none",
				p.TimeZone)
		}
	}
	v.matches(field+".journalSize", p.JournalSize, journalBytes, "a size such as 500M or 1G")
}
