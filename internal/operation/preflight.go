package operation

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

const (
	// endpointProbeTime is the time limit for a host to check that the API responds at the endpoint.
	endpointProbeTime = 10 * time.Second
	// previewTime is the time limit for a host's pre-upgrade reports. Audit logs are typically 100 MB.
	previewTime = 20 * time.Second
	// dnsTime is the time limit for name servers, and so the delay that dead ones add to a plan.
	dnsTime = time.Second
)

// upgradeProblems returns the problems that an upgrade will run into. If no upgrade is pending, it queries no host.
func (o observer) upgradeProblems(ctx context.Context, a Apply) []plan.Finding {
	state := upgrade.State{Cluster: o.Cluster, Hosts: o.Hosts, Bundles: a.Bundles, Restoring: a.isRestore(),
		RollingBack: a.RollingBack}
	p := upgrade.Preview{State: state, To: a.Kubernetes, Skipped: o.Skipped}
	reports := p.Reports()
	if len(reports) == 0 {
		return nil
	}
	p.Found, p.Lost = o.session.Fleet().CollectReports(ctx, reports, previewTime)
	return p.Findings()
}

// runtimeUsers warns about Pods that depend on a container runtime that their nodes are about to replace.
func (o observer) runtimeUsers(ctx context.Context) []plan.Finding {
	report, host := assess.RuntimeUsersQuery(o.Cluster, o.Hosts)
	if host == "" {
		return nil
	}
	found, lost := o.session.Fleet().CollectReports(ctx, map[string][]resource.Report{host: {report}}, previewTime)
	var users []string
	failure := cmp.Or(lost[host], found[host].Get(report, &users))
	return assess.RuntimeUserFindings(users, failure)
}

// neededHandlers blocks the hosts that would lose a runtime handler which a Pod needs that is not running. A failed
// request blocks nothing, because the apply may be what repairs the API. The runtimes still guard the running Pods.
func (o observer) neededHandlers(ctx context.Context) (list []plan.Finding) {
	losses := runtime.IdleLosses(component.Context{Cluster: o.Cluster, Hosts: o.Hosts})
	host, api, err := readyAPI(o.Snapshot)
	if err != nil || len(losses) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, previewTime)
	defer cancel()

	var users []kubenode.HandlerUser
	err = o.session.Fleet().Query(ctx, host, kubenode.HandlerUsersReport{API: api, Handlers: losses}, &users)
	if err != nil {
		for _, node := range slices.Sorted(maps.Keys(losses)) {
			list = append(list, plan.Finding{Host: node, Severity: plan.Error, Reason: condition.HandlerInUse,
				Message: fmt.Sprintf("the host would lose a runtime handler, and the Pods that need it cannot be "+
					"listed: %v", err),
				Remedy: "Apply again", Loss: "Pods with that handler on " + node + " cannot start"})
		}
		return list
	}
	for _, user := range users {
		list = append(list, runtime.LostHandler(user.Node, user.Handler, "the Pod "+user.Pod+" needs"))
	}
	return list
}

// runtimeEvictions returns a warning for each obstacle to draining the nodes whose container runtime is about to be
// replaced.
func (o observer) runtimeEvictions(ctx context.Context) []plan.Finding {
	change, host := assess.RuntimeUsersQuery(o.Cluster, o.Hosts)
	if host == "" { // no runtime changes, or no API server is ready
		return nil
	}
	if len(o.Cluster.Nodes()) < 2 { // the only node of a cluster is not drained
		return nil
	}

	changingNodes := slices.Sorted(maps.Keys(change.Leaves))
	report := drain.EvictionsReport{API: change.API, Nodes: changingNodes}
	found, lost := o.session.Fleet().CollectReports(ctx, map[string][]resource.Report{host: {report}}, previewTime)
	var obstacles []drain.Obstacle
	if failure := cmp.Or(lost[host], found[host].Get(report, &obstacles)); failure != "" {
		return []plan.Finding{{Severity: plan.Risky,
			Message: "cannot check whether the nodes can be drained: " + failure}}
	}

	var list []plan.Finding
	for _, obstacle := range obstacles {
		list = append(list, plan.Finding{Severity: plan.Risky, Message: obstacle.String(), Remedy: obstacle.Remedy})
	}
	return list
}

// checkPrerequisites returns the components that the user still has to install, and the Nodes. It queries the API only
// if the cluster file leaves a component to the user, or if workers are or may be skipped.
func (o observer) checkPrerequisites(ctx context.Context) ([]plan.Finding, []kubenode.NodeFound) {
	left := component.Prerequisites(o.Cluster)
	if !left.Any() && rollout.MaxSkipped(o.Cluster)+len(o.Skipped) == 0 {
		return nil, nil
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	nodes, _ := o.session.Nodes(limited) // ignore the error: the plan's steps report an unreachable API
	return assess.ToInstall(o.Cluster, o.Hosts, left.Missing(nodes)), nodes
}

// checkEnvironment warns about the paths and name servers that Pods need.
func (o observer) checkEnvironment(ctx context.Context) []plan.Finding {
	reports := assess.EnvironmentReports(o.Cluster, o.Hosts, dnsTime)
	found, _ := o.session.Fleet().CollectReports(ctx, reports, previewTime) // a lost host's steps report the error
	findings := assess.EnvironmentFindings(o.Cluster, found)
	for i := range findings {
		findings[i].Severity = plan.Note // the plan may be the repair
	}
	return findings
}

// closedPorts tests the ports from and to new hosts. If there are none, it queries no host.
func (o observer) closedPorts(ctx context.Context) []plan.Finding {
	results := assess.ProbeConnections(assess.Connections(o.Cluster, o.Hosts, assess.IsNew),
		func(reports map[string][]resource.Report) map[string]resource.Found {
			found, _ := o.session.Fleet().CollectReports(ctx, reports, previewTime) // a lost host has no results
			return found
		})
	return assess.ClosedPorts(o.Cluster, o.Hosts, results)
}

// endpointProblems checks that one of the cluster's API servers responds at the external endpoint. It applies only to a
// running cluster, since no API server can respond before bootstrap.
func (o observer) endpointProblems(ctx context.Context) ([]plan.Finding, error) {
	probers := assess.EndpointProbers(o.Cluster, o.Hosts)
	if len(probers) == 0 {
		return nil, nil
	}

	probe := loadbalancer.EndpointProbe(o.Cluster)
	var mu sync.Mutex
	unhealthy := map[string]string{}
	err := o.session.Fleet().Each(ctx, func(name string) {
		if !slices.Contains(probers, name) {
			return
		}
		limited, cancel := context.WithTimeout(ctx, endpointProbeTime)
		defer cancel()

		client, err := o.session.Fleet().Connected(limited, name)
		if err != nil {
			return // the host's own steps report the error
		}
		failures, err := client.Check(limited, []resource.Probe{probe})
		why := failures[probe.ID().String()].Message
		if failures == nil && err != nil { // the probe could not run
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
	return assess.UnreachableEndpoint(o.Cluster, probers, unhealthy), nil
}
