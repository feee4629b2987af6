package converge

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// previewTime is how long a host may take to say what an upgrade will meet. Audit logs have 100 MB as a rule.
const previewTime = 20 * time.Second

// preview is what hosts say before an upgrade.
type preview struct {
	Input
	to    string                    // "v1.37.3"
	found map[string]resource.Found // by host
	lost  map[string]string         // why a host said nothing
}

// upgradeProblems are what an upgrade will meet. Where there is none, nobody is asked.
func (s *Session) upgradeProblems(ctx context.Context, c *cluster.Cluster, hosts map[string]facts.Host) ([]plan.Finding,
	error) {
	v := preview{Input: Input{Cluster: c, Hosts: hosts, Bundles: s.o.Bundles}, to: s.o.Kubernetes}
	reports := v.reports()
	if len(reports) == 0 {
		return nil, nil
	}
	v.found, v.lost = s.askFor(ctx, reports, previewTime)
	return v.findings(), ctx.Err()
}

// askFor asks hosts for reports: what each found, and why some said nothing.
func (s *Session) askFor(ctx context.Context, reports map[string][]resource.Report, limit time.Duration) (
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

// reports are what each host is asked: for its disk space before any other version, and for what the API knows before
// another minor version.
func (v preview) reports() map[string][]resource.Report {
	c, all := v.Cluster, map[string][]resource.Report{}
	for _, h := range c.Hosts {
		if is := v.Hosts[h.Name].Kubernetes.KubeletVersion; is != "" && v.to != "" && is != v.to {
			all[h.Name] = append(all[h.Name], kernel.RoomReport{Dirs: []string{c.RuntimeOf(h).Root}})
		}
	}
	if !slices.ContainsFunc(v.servers(), func(s server) bool { return s.behaves < minor(v.to) }) {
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
		all[h.Name] = append(all[h.Name], apis) // each counts its own requests
		if h.Name == executor(c, v.Hosts) {
			all[h.Name] = append(all[h.Name], kubeapi.DrainsReport{API: apis.API}, kubeapi.NodesReport{API: apis.API})
		}
	}
	return all
}
