package cluster

import (
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// runtimeSlice holds the kubelet and the container runtime. It is a sibling of system.slice, because as a child its
// usage would count against both reservations.
const runtimeSlice = "runtime.slice"

// Reservation is a resource reservation that kubelets enforce on a systemd slice.
type Reservation struct {
	// For is "kube" or "system", the prefix of the kubelet's configuration fields.
	For string
	// Entry is the entry in enforceNodeAllocatable, such as "kube-reserved-compressible".
	Entry string
	Slice string
	// Amounts holds the reserved quantity of each resource.
	Amounts map[string]string
}

// EnforcedReservations returns the reservations listed in kubelet.enforceNodeAllocatable.
func (c *Cluster) EnforcedReservations(h v1alpha1.Host) []Reservation {
	k := c.KubeletOf(h)
	var list []Reservation
	for _, entry := range k.EnforceNodeAllocatable {
		switch owner, _, _ := strings.Cut(entry, "-"); owner {
		case "kube":
			list = append(list, Reservation{owner, entry, runtimeSlice, k.KubeReserved})
		case "system":
			list = append(list, Reservation{owner, entry, "system.slice", k.SystemReserved})
		}
	}
	return list
}

// RuntimeSliceDirective returns the unit directives that move the kubelet or the container runtime into runtimeSlice,
// or "" if no reservation is enforced. They move even if only system-reserved is enforced, because its limits are not
// meant for them.
func (c *Cluster) RuntimeSliceDirective(h v1alpha1.Host) string {
	if len(c.EnforcedReservations(h)) == 0 {
		return ""
	}
	return `Slice=` + runtimeSlice + `
# A unit keeps its old cgroup while processes are left in it, as the shims of Pods are: they move first.
ExecStopPost=-/bin/sh -c 'for d in /sys/fs/cgroup /sys/fs/cgroup/*; do \
  old=$$d/system.slice/%n new=$$d/` + runtimeSlice + `/%n; [ -d $$old ] && mkdir -p $$new && \
  for p in $$(cat $$old/cgroup.procs); do echo $$p >$$new/cgroup.procs; done; done 2>/dev/null; true'
`
}
