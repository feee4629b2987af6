package cluster

import (
	"strings"
)

// runtimeSlice has the kubelet and the container runtime. It is beside system.slice, or they would count for both.
const runtimeSlice = "runtime.slice"

// Reservation is one that kubelets enforce on a slice of systemd.
type Reservation struct {
	// For is "kube" or "system", as the kubelet's fields begin.
	For string
	// Entry is how enforceNodeAllocatable names it: "kube-reserved-compressible".
	Entry string
	Slice string
	// Amounts are by resource.
	Amounts map[string]string
}

// EnforcedReservations are those that kubelet.enforceNodeAllocatable names.
func (c *Cluster) EnforcedReservations() []Reservation {
	var list []Reservation
	for _, entry := range c.Kubelet.EnforceNodeAllocatable {
		switch owner, _, _ := strings.Cut(entry, "-"); owner {
		case "kube":
			list = append(list, Reservation{owner, entry, runtimeSlice, c.Kubelet.KubeReserved})
		case "system":
			list = append(list, Reservation{owner, entry, "system.slice", c.Kubelet.SystemReserved})
		}
	}
	return list
}

// RuntimeSliceDirective is what puts the unit of the kubelet or of the container runtime into their slice;
// empty if no reservation is enforced. They move for system-reserved alone, too: its limits are not meant for them.
func (c *Cluster) RuntimeSliceDirective() string {
	if len(c.EnforcedReservations()) == 0 {
		return ""
	}
	return `Slice=` + runtimeSlice + `
# A unit keeps its old cgroup while processes are left in it, as the shims of Pods are: they move first.
ExecStopPost=-/bin/sh -c 'for d in /sys/fs/cgroup /sys/fs/cgroup/*; do \
  old=$$d/system.slice/%n new=$$d/` + runtimeSlice + `/%n; [ -d $$old ] && mkdir -p $$new && \
  for p in $$(cat $$old/cgroup.procs); do echo $$p >$$new/cgroup.procs; done; done 2>/dev/null; true'
`
}
