package component

import "fmt"

// Port is a port on a host, a port range, or a protocol without ports. Kubernetes lists its own ports at
// kubernetes.io/docs/reference/networking/ports-and-protocols and in pkg/cluster/ports.
type Port struct {
	Protocol string // "tcp", "udp", "vrrp"
	Number   int    // 0 if the protocol has no ports
	Last     int    // last port of a range; 0 for a single port
	// Process is the kernel's name (at most 15 characters) of the process that listens on the port, or the constant
	// Kernel. "kubewright check" fails if another process listens there, and skips ports for which this field is empty.
	Process string
	// Open, if true, opens the port in the firewall for all sources. A list of allowed hosts would have to change on
	// every host whenever a host is added.
	Open bool
}

// Kernel is the value of Port.Process for a port that the kernel itself listens on.
const Kernel = "the kernel"

// TCP returns a TCP port that is open in the firewall.
func TCP(number int, process string) Port {
	return Port{Protocol: "tcp", Number: number, Process: process, Open: true}
}

// LocalTCP returns a TCP port that only the host itself needs to reach.
func LocalTCP(number int, process string) Port {
	return Port{Protocol: "tcp", Number: number, Process: process}
}

// Metrics returns a TCP port that is open in the firewall only if the cluster file sets its metricsAddress.
func Metrics(number int, process, address string) Port {
	return Port{Protocol: "tcp", Number: number, Process: process, Open: address != ""}
}

// String formats the port as firewalls do: "6443/tcp", "2379-2380/tcp", "vrrp".
func (p Port) String() string {
	switch {
	case p.Number == 0 && p.Last == 0:
		return p.Protocol
	case p.Last == 0:
		return fmt.Sprintf("%d/%s", p.Number, p.Protocol)
	}
	return fmt.Sprintf("%d-%d/%s", p.Number, p.Last, p.Protocol)
}
