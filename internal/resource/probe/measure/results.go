package measure

import (
	"net/netip"
	"strconv"
	"time"
)

// Conflict is the result of checking whether another machine uses one of this machine's addresses.
type Conflict struct {
	Address netip.Addr `json:"address"`
	// Hardware is the MAC address of the other machine. It is empty if there is no conflict.
	Hardware string `json:"hardware,omitempty"`
	// Why explains why the check failed, if it did.
	Why string `json:"why,omitempty"`
}

// Path describes the network path to an address.
type Path struct {
	To netip.Addr `json:"to"`
	// Answers is true if the address replies to small ICMP echo requests. If it does not, perhaps because of a
	// firewall, the latency and the path MTU are unknown.
	Answers bool `json:"answers"`
	// Took is the round-trip time of the first answered request.
	Took time.Duration `json:"took,omitempty"`
	// Sends is the MTU of the outgoing interface. Carries is the path MTU: the largest packet that makes the round trip
	// unfragmented. Both are in bytes.
	Sends   int `json:"sends,omitempty"`
	Carries int `json:"carries,omitempty"`
	// Told is true if Path MTU discovery works, so that the kernel does not send oversized packets.
	Told bool `json:"told,omitempty"`
	// NoRoute is true if there is no route to the address.
	NoRoute bool `json:"noRoute,omitempty"`
	// Why explains why the measurement failed, if it did.
	Why string `json:"why,omitempty"`
}

// Target is an endpoint to probe: a TCP port, or a DNS server over UDP.
type Target struct {
	At netip.AddrPort `json:"at"`
	// Name is the name to query a DNS server for: "kubernetes.default.svc.cluster.local.". It is empty for a TCP
	// target.
	Name string `json:"name,omitempty"`
	// IPv6 selects an AAAA query, regardless of the DNS server's own address family.
	IPv6 bool `json:"ipv6,omitempty"`
	// Once selects a single short attempt, for a target that is expected not to respond.
	Once bool `json:"once,omitempty"`
}

// Obstacle is the reason why a target was not reached.
type Obstacle string

// The possible obstacles.
const (
	NoAnswer Obstacle = "no-answer" // packets are dropped, or the target does not exist
	Rejected Obstacle = "rejected"  // rejected by a firewall, or by a Service without endpoints
	NoRoute  Obstacle = "no-route"
	NoName   Obstacle = "no-name" // the DNS server responds, but without an address
)

// Reached is the result of probing a target.
type Reached struct {
	Target
	// Obstacle is empty if the target was reached.
	Obstacle Obstacle `json:"obstacle,omitempty"`
	// Why describes the obstacle for users.
	Why string `json:"why,omitempty"`
	// Route is the host's route to a target that was not reached. For the address of a Service, it is the route before
	// the translation to a Pod's address.
	Route Route `json:"route,omitzero"`
}

// Route is the result of a route lookup in the kernel, as "ip route get" shows it.
type Route struct {
	Device  string     `json:"device,omitempty"`
	Gateway netip.Addr `json:"gateway,omitzero"`
	Table   int        `json:"table,omitempty"`
	// Failure is the kernel's reason if there is no usable route. The other fields are then empty.
	Failure string `json:"failure,omitempty"`
}

// The routing tables that the kernel consults unless a rule selects another.
const mainTable, localTable = 254, 255

// FromRule reports whether a routing rule selected the route's table.
func (r Route) FromRule() bool { return r.Table != 0 && r.Table != mainTable && r.Table != localTable }

// Suffix returns a clause to append to the description of a failed connection, or "" if the route is unknown.
func (r Route) Suffix() string {
	switch {
	case r.Failure != "":
		return "; the kernel has no route to it"
	case r.Device == "":
		return ""
	}

	text := "; the kernel's route is"
	if r.Gateway.IsValid() {
		text += " via " + r.Gateway.String()
	}
	text += " dev " + r.Device
	if r.FromRule() {
		text += " table " + strconv.Itoa(r.Table)
	}
	return text
}

// Room describes the disk space of a file system.
type Room struct {
	// Dir is the requested directory.
	Dir string `json:"dir"`
	// Size and Free are in bytes. Free is the space available to non-root users.
	Size uint64 `json:"size"`
	Free uint64 `json:"free"`
	// Files is the number of inodes, or 0 if there is no limit. FreeFiles is the number of free inodes.
	Files     uint64 `json:"files,omitempty"`
	FreeFiles uint64 `json:"freeFiles,omitempty"`
	// ReadOnly is true if the file system is mounted read-only.
	ReadOnly bool `json:"readOnly,omitempty"`
}

// Syncs describes a disk's fdatasync latency.
type Syncs struct {
	// Dir is the measured directory: the requested one, or its nearest existing ancestor.
	Dir string `json:"dir"`
	// Size is the size of the file system in bytes.
	Size uint64 `json:"size"`
	// Count is the number of writes.
	Count int `json:"count"`
	// P50, P99 and Most are the median, the 99th percentile and the maximum of the latency.
	P50  time.Duration `json:"p50"`
	P99  time.Duration `json:"p99"`
	Most time.Duration `json:"most"`
}
