package clustertest

import (
	"net/netip"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Debian returns the facts of a fresh Debian machine.
func Debian(h v1alpha1.Host) facts.Host {
	return facts.Host{
		BootID: "boot-" + h.Name, Hostname: h.Name, OS: facts.OS{ID: "debian", Version: "12",
			Name: "Debian GNU/Linux 12 (bookworm)"}, Kernel: "6.1.0-18-amd64",
		Arch: "amd64", Virtualization: "kvm", CPUs: 4, Memory: 8 << 30, Cgroup: 2, Systemd: 252, RaisePriority: true,
		SetClock: true, LoadModules: true,
		Packages: "apt", Addresses: []netip.Addr{netip.MustParseAddr(h.Address)},
		Free: map[string]uint64{"/var/lib": 40 << 30, "/": 40 << 30},
	}
}

// HostInCluster returns the facts of a host that belongs to the given cluster.
func HostInCluster(name, cluster string) facts.Host {
	f := facts.Host{Identity: facts.Identity{Machine: "machine of " + name, Cluster: cluster}}
	if cluster != "" {
		f.Identity.ClusterName = "called " + cluster
	}
	return f
}
