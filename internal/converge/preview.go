package converge

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// previewTime is the time limit for a host's pre-upgrade reports. Audit logs are typically 100 MB.
const previewTime = 20 * time.Second

// preview holds the reports of the hosts before an upgrade.
type preview struct {
	Input
	to    string                    // target version, such as "v1.37.3"
	found map[string]resource.Found // reports, by host
	lost  map[string]string         // errors of hosts that did not report
}

// upgradeProblems returns the problems that an upgrade will run into. If no upgrade is pending, it queries no host.
func (s *Session) upgradeProblems(ctx context.Context, c *cluster.Cluster, hosts map[string]facts.Host) ([]plan.Finding,
	error) {
	v := preview{Input: Input{Cluster: c, Hosts: hosts, Bundles: s.o.Bundles}, to: s.o.Kubernetes}
	reports := v.reports()
	if len(reports) == 0 {
		return nil, nil
	}
	v.found, v.lost = s.collectReports(ctx, reports, previewTime)
	return v.findings(), ctx.Err()
}

// collectReports requests reports from hosts. It returns the results and the errors, both by host.
func (s *Session) collectReports(ctx context.Context, reports map[string][]resource.Report, limit time.Duration) (
	all map[string]resource.Found, lost map[string]string,
) {
	all, lost = map[string]resource.Found{}, map[string]string{}
	var mu sync.Mutex
	_ = s.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		if len(reports[name]) == 0 {
			return
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		var found resource.Found
		client, err := s.fleet.connected(limited, name)
		if err == nil {
			found, err = client.Look(limited, reports[name])
		}
		mu.Lock()
		defer mu.Unlock()
		if all[name] = found; err != nil {
			lost[name] = err.Error()
		}
	})
	return all, lost
}

// reports returns the reports to request from each host: disk space before any version change, and information from the
// API before a minor upgrade.
func (v preview) reports() map[string][]resource.Report {
	c, all := v.Cluster, map[string][]resource.Report{}
	for _, h := range c.Hosts {
		if is := v.Hosts[h.Name].Kubernetes.KubeletVersion; is != "" && v.to != "" && is != v.to {
			all[h.Name] = append(all[h.Name], kernel.RoomReport{Dirs: []string{c.RuntimeOf(h).Root}})
		}
	}
	if !slices.ContainsFunc(v.servers(), func(s server) bool { return s.effectiveMinor < minor(v.to) }) {
		return all
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if !v.Hosts[h.Name].Kubernetes.API {
			continue
		}
		apis := kubeapi.EndingAPIsReport{API: kubeapi.API{Servers: []string{c.APIServer(h)}}}
		if !c.Audit.Disabled {
			apis.AuditLog = controlplane.AuditLog
		}
		all[h.Name] = append(all[h.Name], apis) // each API server counts only its own requests
		if h.Name == executor(c, v.Hosts) {
			all[h.Name] = append(all[h.Name], kubeapi.DrainsReport{API: apis.API}, kubeapi.NodesReport{API: apis.API})
		}
	}
	return all
}
