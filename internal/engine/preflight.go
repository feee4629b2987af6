package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/drain"
)

const (
	// endpointProbeTime is the time limit for a host to check that the API responds at the endpoint.
	endpointProbeTime = 10 * time.Second
	// previewTime is the time limit for a host's pre-upgrade reports. Audit logs are typically 100 MB.
	previewTime = 20 * time.Second
)

// preflight queries the hosts for the checks that precede a change. It returns all their findings, and those that name
// a component which the user still has to install.
func (s *Session) preflight(ctx context.Context, v Snapshot, o Preflight) (all, missing []plan.Finding, err error) {
	if all, err = s.endpointProblems(ctx, v.Cluster, v.Hosts); err != nil {
		return nil, nil, err
	}
	all = append(all, s.upgradeProblems(ctx, v, o)...)
	missing = s.checkPrerequisites(ctx, v.Hosts)
	all = append(all, missing...)
	if !o.Confirmed {
		all = slices.Concat(all, s.checkNetworkPolicies(ctx), s.runtimeEvictions(ctx, v))
	}
	return append(all, s.runtimeUsers(ctx, v)...), missing, nil
}

// upgradeProblems returns the problems that an upgrade will run into. If no upgrade is pending, it queries no host.
func (s *Session) upgradeProblems(ctx context.Context, v Snapshot, o Preflight) []plan.Finding {
	p := upgrade.Preview{State: upgrade.State{Cluster: v.Cluster, Hosts: v.Hosts, Bundles: o.Bundles}, To: o.Kubernetes}
	reports := p.Reports()
	if len(reports) == 0 {
		return nil
	}
	p.Found, p.Lost = s.fleet.CollectReports(ctx, reports, previewTime)
	return p.Findings()
}

// runtimeUsers warns about Pods that depend on a container runtime that their nodes are about to replace.
func (s *Session) runtimeUsers(ctx context.Context, v Snapshot) []plan.Finding {
	report, host := preflight.RuntimeUsersQuery(v.Cluster, v.Hosts)
	if host == "" {
		return nil
	}
	found, lost := s.fleet.CollectReports(ctx, map[string][]resource.Report{host: {report}}, previewTime)
	var users []string
	failure := cmp.Or(lost[host], found[host].Get(report.ID(), &users))
	return preflight.RuntimeUserFindings(users, failure)
}

// runtimeEvictions warns about what would stop the drains that precede a change of container runtime.
func (s *Session) runtimeEvictions(ctx context.Context, v Snapshot) []plan.Finding {
	change, host := preflight.RuntimeUsersQuery(v.Cluster, v.Hosts)
	if host == "" || len(v.Cluster.Nodes()) < 2 { // an only node is not drained
		return nil
	}
	report := drain.EvictionsReport{API: change.API, Nodes: slices.Sorted(maps.Keys(change.Leaves))}
	found, lost := s.fleet.CollectReports(ctx, map[string][]resource.Report{host: {report}}, previewTime)
	var obstacles []drain.Obstacle
	if failure := cmp.Or(lost[host], found[host].Get(report.ID(), &obstacles)); failure != "" {
		return []plan.Finding{{Careful: true, Message: "cannot check whether the nodes can be drained: " + failure}}
	}
	var list []plan.Finding
	for _, o := range obstacles {
		list = append(list, plan.Finding{Careful: true, Message: o.String(), Remedy: o.Remedy})
	}
	return list
}

// checkPrerequisites returns the components that the user still has to install. It queries the API only if the cluster
// file leaves a component to the user.
func (s *Session) checkPrerequisites(ctx context.Context, hosts map[string]facts.Host) []plan.Finding {
	left := component.Prerequisites(s.o.Cluster)
	if !left.Any() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	nodes, _ := s.Nodes(limited) // ignore the error: the plan's steps report an unreachable API
	return preflight.ToInstall(inventory.WithInternalAddresses(s.o.Cluster, hosts), hosts, left.Missing(nodes))
}

// checkNetworkPolicies warns about NetworkPolicies that are not enforced.
func (s *Session) checkNetworkPolicies(ctx context.Context) []plan.Finding {
	if !s.o.Cluster.Network.IgnoresPolicies() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	found, _ := s.QueryPodTargets(limited) // ignore the error: the plan's steps report an unreachable API
	return preflight.Unenforced(s.o.Cluster.Network, found)
}

// endpointProblems checks that one of the cluster's API servers responds at the external endpoint. It applies only to a
// running cluster, since no API server can respond before bootstrap.
func (s *Session) endpointProblems(ctx context.Context, c *cluster.Cluster,
	hosts map[string]facts.Host) ([]plan.Finding, error) {
	probers := preflight.EndpointProbers(c, hosts)
	if len(probers) == 0 {
		return nil, nil
	}
	probe := loadbalancer.EndpointProbe(c)
	var mu sync.Mutex
	unhealthy := map[string]string{}
	err := s.fleet.Each(ctx, func(name string) {
		if !slices.Contains(probers, name) {
			return
		}
		limited, cancel := context.WithTimeout(ctx, endpointProbeTime)
		defer cancel()
		client, err := s.fleet.Connected(limited, name)
		if err != nil {
			return // the host's own steps report the error
		}
		found, err := client.Check(limited, []resource.Probe{probe})
		why := found[probe.ID().String()]
		if found == nil && err != nil {
			why = err.Error()
		}
		if why != "" {
			mu.Lock()
			defer mu.Unlock()
			unhealthy[name] = why
		}
	})
	if err != nil {
		return nil, err
	}
	return preflight.UnreachableEndpoint(c, probers, unhealthy), nil
}
