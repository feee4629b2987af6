package assess

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// ListenPorts returns the ports on which the cluster's processes listen on a host, with ranges expanded and without
// duplicates.
func ListenPorts(c component.Context, h v1alpha1.Host) []component.Port {
	var list []component.Port
	for _, p := range c.All.Ports(c, h) {
		for n := p.Number; p.Process != "" && n <= max(p.Number, p.Last); n++ {
			list = append(list, component.Port{Protocol: p.Protocol, Number: n, Process: p.Process})
		}
	}
	return slices.Compact(list)
}

// PortConflicts describes each needed port that an unrelated process is using.
func PortConflicts(needed []component.Port, listeners []measure.Listener) []string {
	var list []string
	for _, port := range needed {
		i := slices.IndexFunc(listeners, func(l measure.Listener) bool {
			isExpectedProcess := strings.HasPrefix(l.Process, port.Process) ||
				(port.Process == component.Kernel && l.PID == 0)
			return l.Network == port.Protocol && int(l.Port) == port.Number && !isExpectedProcess
		})
		if i < 0 {
			continue
		}
		owner := component.Kernel
		if l := listeners[i]; l.PID != 0 { // kernel sockets have no PID
			owner = fmt.Sprintf("%s (process %d)", l.Process, l.PID)
		}
		list = append(list, fmt.Sprintf("%s by %s", port, owner))
	}
	return list
}

// PortsInUse blocks new hosts on which a process already uses a needed port. On a new host no process belongs to the
// cluster, whatever its name. The finding can be overridden, because a process that listens on a single address may not
// conflict.
func PortsInUse(c component.Context) []plan.Finding {
	var list []plan.Finding
	for _, h := range c.Cluster.Hosts {
		listeners := c.Hosts[h.Name].Listeners
		if len(listeners) == 0 { // collected only on hosts that belong to no cluster
			continue
		}

		var conflicts []string
		for _, p := range ListenPorts(c, h) {
			if process := listeners[p.String()]; process != "" {
				conflicts = append(conflicts, p.String()+" by "+process)
			}
		}

		if len(conflicts) > 0 {
			list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: PortsMessage + strings.Join(conflicts, "; "), Remedy: PortsRemedy,
				Reason: condition.PortInUse,
				Loss:   "components that need these ports on " + h.Name + " may fail to start"})
		}
	}
	return list
}

const (
	PortsMessage = "required ports are in use: "
	PortsRemedy  = "Stop these processes, or move them to other ports"
)
