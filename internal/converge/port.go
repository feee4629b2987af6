package converge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/measure"
)

// portsOf are the single ports that processes of the cluster listen on at a host, once each.
func portsOf(c component.Context, h v1alpha1.Host) []component.Port {
	var list []component.Port
	for _, p := range c.Ports(h) {
		for n := p.Number; p.Process != "" && n <= max(p.Number, p.Last); n++ {
			list = append(list, component.Port{Protocol: p.Protocol, Number: n, Process: p.Process})
		}
	}
	return slices.Compact(list)
}

// taken says which ports that a host needs somebody else has.
func taken(needed []component.Port, listeners []measure.Listener) []string {
	var list []string
	for _, p := range needed {
		i := slices.IndexFunc(listeners, func(l measure.Listener) bool {
			ours := strings.HasPrefix(l.Process, p.Process) || p.Process == component.Kernel && l.PID == 0
			return l.Network == p.Protocol && int(l.Port) == p.Number && !ours
		})
		if i < 0 {
			continue
		}
		who := component.Kernel
		if l := listeners[i]; l.PID != 0 {
			who = fmt.Sprintf("%s (process %d)", l.Process, l.PID)
		}
		list = append(list, fmt.Sprintf("%s by %s", p, who))
	}
	return list
}
