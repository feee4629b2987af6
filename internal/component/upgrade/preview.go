package upgrade

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Preview holds the reports of the hosts before an upgrade.
type Preview struct {
	State
	To      string                    // target version, such as "v1.37.3"
	Found   map[string]resource.Found // reports, by host
	Skipped facts.Skipped
	Lost    map[string]string // errors of hosts that did not report
}

// Reports returns the reports to request from each host: disk space before any version change, and information from the
// API before a minor upgrade.
func (v Preview) Reports() map[string][]resource.Report {
	c := v.Cluster
	reports := map[string][]resource.Report{}
	for _, h := range c.Hosts {
		if current := v.Hosts[h.Name].Kubernetes.KubeletVersion; current != "" && v.To != "" && current != v.To {
			reports[h.Name] = append(reports[h.Name], kernel.RoomReport{Dirs: []string{c.RuntimeOf(h).Root}})
		}
	}

	isMinorUpgrade := slices.ContainsFunc(v.Servers(), func(s Server) bool { return s.EffectiveMinor < Minor(v.To) })
	if !isMinorUpgrade {
		return reports
	}

	for _, h := range c.With(v1alpha1.ControlPlane) {
		if !v.Hosts[h.Name].Kubernetes.API {
			continue
		}
		endingAPIs := kubeapi.EndingAPIsReport{API: kubeapi.API{Servers: []string{c.APIServer(h)}}}
		if !c.Audit.Disabled {
			endingAPIs.AuditLog = controlplane.AuditLog
		}
		reports[h.Name] = append(reports[h.Name], endingAPIs) // each API server counts only its own requests
		if h.Name == component.Executor(c, v.Hosts) {
			reports[h.Name] = append(reports[h.Name], v.drainReport(endingAPIs.API),
				kubenode.NodesReport{API: endingAPIs.API},
				drain.EvictionsReport{API: endingAPIs.API})
		}
	}
	return reports
}

// drainReport returns the report on the drains, which the first plan of a minor upgrade does not contain yet.
func (v Preview) drainReport(api kubeapi.API) drain.Report {
	in := component.Context{Cluster: v.Cluster, Hosts: v.Hosts}
	r := drain.Report{API: api, Unreachable: in.Unreachable()}
	for _, h := range in.Reachable(v.Cluster.Nodes()) {
		if transition.PodsCanMove(v.Cluster, h) {
			r.Nodes = append(r.Nodes, h.Name)
		}
	}
	return r
}
