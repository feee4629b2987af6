package component

import "fmt"

// Port is a port of a host, a range of ports, or a protocol without ports. Kubernetes lists its own at
// kubernetes.io/docs/reference/networking/ports-and-protocols, and in pkg/cluster/ports.
type Port struct {
	Protocol string // "tcp", "udp", "vrrp"
	Number   int    // 0 if the protocol has no ports
	Last     int    // of a range; 0 for a single port
	// Process listens there, by the kernel's name for it (15 characters at most), or is Kernel. "kubewright check"
	// fails if another one does; it skips ports that name none.
	Process string
	// Open has the firewall let everybody in: a list of allowed hosts would change on every host when one is added.
	Open bool
}

// Kernel is the Process of a port that the kernel itself listens on.
const Kernel = "the kernel"

// TCP is a port that is open in the firewall.
func TCP(number int, process string) Port {
	return Port{Protocol: "tcp", Number: number, Process: process, Open: true}
}

// LocalTCP is a port that only the host itself has to reach.
func LocalTCP(number int, process string) Port {
	return Port{Protocol: "tcp", Number: number, Process: process}
}

// String is the port as firewalls write it: "6443/tcp", "2379-2380/tcp", "vrrp".
func (p Port) String() string {
	switch {
	case p.Number == 0 && p.Last == 0:
		return p.Protocol
	case p.Last == 0:
		return fmt.Sprintf("%d/%s", p.Number, p.Protocol)
	}
	return fmt.Sprintf("%d-%d/%s", p.Number, p.Last, p.Protocol)
}
