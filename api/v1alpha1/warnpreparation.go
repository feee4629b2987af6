package v1alpha1

import (
	"fmt"
	"slices"
	"strings"
)

// obsoleteSetting is a kernel module or parameter that older guides set and current kernels do not have.
type obsoleteSetting struct {
	prefix  string // start of the name
	gone    string // completes a sentence about the name
	instead string
}

const removeIt = "the file without it"

var (
	obsoleteModules = []obsoleteSetting{
		{"nf_conntrack_ipv", "was removed in Linux 4.19", "nf_conntrack, which Kubewright loads"},
		{"nf_conntrack_proto_", "is part of nf_conntrack since Linux 5.1 or earlier", removeIt},
		{"nf_nat_ipv", "was removed in Linux 5.1", "nf_nat"},
		{"nf_nat_masquerade_ipv", "was removed in Linux 5.1", "nf_nat"},
	}
	obsoleteSysctls = []obsoleteSetting{
		{"fs.may_detach_mounts", "exists only in the kernel of RHEL 7", removeIt},
		{"net.ipv4.ip_conntrack_max", "was removed in Linux 2.6", "kubeProxy.config.conntrack"},
		{"net.ipv4.netfilter.ip_conntrack_", "was removed in Linux 4.9", "its equivalent in net.netfilter"},
		{"net.ipv4.tcp_tw_recycle", "was removed in Linux 4.12", removeIt},
		{"net.netfilter.nf_conntrack_helper", "was removed in Linux 6.0", removeIt},
		{"kernel.sched_latency_ns", "was removed in Linux 5.13", removeIt},
		{"kernel.sched_migration_cost_ns", "was removed in Linux 5.13", removeIt},
		{"kernel.sched_min_granularity_ns", "was removed in Linux 5.13", removeIt},
		{"kernel.sched_wakeup_granularity_ns", "was removed in Linux 5.13", removeIt},
	}
)

// bundledPackages are the packages that bundles offer to hosts. A test compares them with distro/debian-12.yaml.
var bundledPackages = []string{"apparmor", "ca-certificates", "chrony", "conntrack", "e2fsprogs", "ebtables", "ethtool",
	"fio", "haproxy", "iproute2", "ipset", "iptables", "ipvsadm", "keepalived", "kmod", "logrotate", "mount",
	"nfs-common", "nftables", "open-iscsi", "procps", "socat", "tar", "util-linux", "xfsprogs", "zstd"}

// warnAboutPreparation warns about kernel settings and packages that hosts probably cannot get.
func (v *validation) warnAboutPreparation(p HostPreparation) {
	const field = "hostPreparation."
	// The obsolete names are listed in one spelling: modules with _ instead of -, and parameters with . instead of /.
	for i, name := range p.KernelModules {
		v.warnIfObsolete(fmt.Sprintf("%skernelModules[%d]", field, i), strings.ReplaceAll(name, "-", "_"),
			obsoleteModules)
	}

	for name, value := range p.Sysctls {
		if value != "" { // an empty value leaves the parameter unmanaged
			v.warnIfObsolete(field+"sysctls."+name, strings.ReplaceAll(name, "/", "."), obsoleteSysctls)
		}
	}

	managers := p.PackageManagers
	if managers.Apt.Source != "" && managers.Apt.Source != FromBundle {
		return // bundles have packages only for apt, and apt uses another source
	}
	v.warnAboutUnbundled(field+"packageManagers.apt.packages", managers.Apt.Packages)

	// A file that configures only dnf or zypper has no hosts that use the bundle's packages.
	onlyRPM := !managers.Apt.isSet() && (managers.Dnf.isSet() || managers.Zypper.isSet())
	if !onlyRPM {
		v.warnAboutUnbundled(field+"packages", p.Packages)
	}
}

func (m PackageManager) isSet() bool { return m.Source != "" || len(m.Packages) > 0 }

func (v *validation) warnIfObsolete(field, name string, obsolete []obsoleteSetting) {
	for _, o := range obsolete {
		if strings.HasPrefix(name, o.prefix) {
			v.warn(field, o.instead, fmt.Sprintf("%s %s, and apply fails on hosts that lack it", name, o.gone))
		}
	}
}

func (v *validation) warnAboutUnbundled(field string, packages []string) {
	var missing []string
	for _, name := range packages {
		if packageName().MatchString(name) && !slices.Contains(bundledPackages, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		v.warn(field, "source: host under hostPreparation.packageManagers.apt (or dnf, zypper), to install from the "+
			"hosts' repositories", "bundles do not offer "+strings.Join(missing, ", "))
	}
}
