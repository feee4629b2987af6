package operation

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/fleet"
)

// IndispensableHosts returns the hosts that a session cannot do without, and the reason for each: SSH jump hosts, and
// the computer that runs the command.
func IndispensableHosts(ctx context.Context, s *engine.Session, dialer *ssh.Dialer) map[string]string {
	paths := map[string][]ssh.Endpoint{}
	resolved := map[string][]netip.Addr{}
	for _, h := range s.Cluster().Hosts {
		path, err := dialer.Path(ctx, fleet.SSHTarget(h))
		if err != nil {
			continue // the host is unreachable for the same reason
		}
		paths[h.Name] = path
		for _, jump := range path[1:] { // path[0] is the host itself
			if _, known := resolved[jump.Host]; !known {
				// A name that only an earlier jump host can resolve is compared as text.
				resolved[jump.Host], _ = net.DefaultResolver.LookupNetIP(ctx, "ip", jump.Host)
			}
		}
	}

	hosts, _ := s.FileHosts()
	reasons := jumpHosts(paths, resolved, hosts)
	bootID, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has it, and only Linux can be a host
	hostname, _ := os.Hostname()
	for name, f := range hosts {
		if isWorkstation(f, strings.TrimSpace(string(bootID)), hostname) {
			reasons[name] = "is the computer that runs this command"
		}
	}
	return reasons
}

// isWorkstation reports whether the computer with the given kernel boot ID and host name stops when a host reboots. A
// host that is a container may share its kernel with the workstation.
func isWorkstation(f facts.Host, bootID, hostname string) bool {
	return bootID != "" && strings.HasPrefix(f.BootID, bootID) && (!f.Container || f.Hostname == hostname)
}

// jumpHosts returns a reason for each host through which another host is reached. The arguments are the SSH path to
// each host, the addresses of the jump hosts by name, and the facts of the reachable hosts.
func jumpHosts(paths map[string][]ssh.Endpoint, resolved map[string][]netip.Addr,
	hosts map[string]facts.Host) map[string]string {
	hostsBehind := map[ssh.Endpoint][]string{}
	for name, path := range paths {
		for _, jump := range path[1:] { // path[0] is the host itself
			hostsBehind[jump] = append(hostsBehind[jump], name)
		}
	}

	reasons := map[string]string{}
	for jump, names := range hostsBehind {
		slices.Sort(names)
		for name, path := range paths {
			hasAddress := slices.ContainsFunc(resolved[jump.Host], func(a netip.Addr) bool {
				return slices.Contains(hosts[name].Addresses, a.Unmap())
			})
			if path[0] != jump && !hasAddress {
				continue // this host is not the jump host
			}
			// A host that is only its own jump host cuts off no other host.
			if i := slices.IndexFunc(names, func(other string) bool { return other != name }); i >= 0 {
				reasons[name] = "is the SSH jump host of " + names[i]
			}
		}
	}
	return reasons
}
