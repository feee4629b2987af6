package machines

import (
	"fmt"
	"net/netip"
	"regexp"
)

// Hardware holds a machine's resource limits.
type Hardware struct {
	CPUs   float64 `json:"cpus"`   // CPU limit in cores; 0 means no limit
	Memory int64   `json:"memory"` // memory limit in bytes; 0 means no limit
	Disk   int64   `json:"disk"`   // disk size in bytes; the backing file is sparse
}

// DefaultHardware returns the size of a small control plane node. kubeadm requires 2 CPUs and 1,700 MB of memory.
func DefaultHardware() Hardware { return Hardware{CPUs: 2, Memory: 4 << 30, Disk: 20 << 30} }

// machine is a machine's specification, as stored in its machine.json.
type machine struct {
	Name  string `json:"name"`
	Index int    `json:"index"` // the machine's position in the subnet, starting at 0
	Hardware
	Debian   int    `json:"debian,omitempty"`   // Debian version; 0 means DefaultDebian
	RootFS   string `json:"rootfs"`             // name of the cached root file system that the machine uses
	LinkRate int64  `json:"linkRate,omitempty"` // bandwidth limit in bit/s per direction; 0 means no limit
}

// State is a machine's power state.
type State string

// States of a machine.
const (
	Running State = "running"
	Stopped State = "stopped"
)

// Status is a machine's current status.
type Status struct {
	Name    string     `json:"name"`
	State   State      `json:"state"`
	Address netip.Addr `json:"address"` // the address for SSH: IPv4, unless the set has only IPv6
	// AddressIPv6 is the zero value if the set has only IPv4.
	AddressIPv6 netip.Addr `json:"addressIPv6,omitzero"`
	Hardware
	DiskUsed int64    `json:"diskUsed"`           // bytes that the disk occupies on the container host
	LinkRate int64    `json:"linkRate,omitempty"` // bandwidth limit in bit/s per direction; 0 means no limit
	CutFrom  []string `json:"cutFrom,omitempty"`  // machines that this machine is partitioned from; "*" means all
}

// InvalidError reports an invalid request. Nothing was changed.
type InvalidError struct{ message string }

func (e InvalidError) Error() string { return e.message }

func invalid(format string, args ...any) error { return InvalidError{fmt.Sprintf(format, args...)} }

// nameForm restricts set and machine names, which are used for hostnames, cgroups, files and network devices.
var nameForm = regexp.MustCompile(`^[a-z]([-a-z0-9]{0,30}[a-z0-9])?$`)

func checkName(kind, name string) error {
	if !nameForm.MatchString(name) {
		return invalid("invalid %s name %q: expected at most 32 lower-case letters, digits and hyphens, starting with a letter",
			kind, name)
	}
	return nil
}

// port returns the name of the machine's port on the set's bridge.
func (m machine) port() string { return fmt.Sprintf("m%d", m.Index) }
