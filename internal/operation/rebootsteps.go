package operation

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// The names of the steps on a host that reboots.
const (
	commandStep = string(plan.CommandKey)
	rebootStep  = string(plan.RebootKey)
)

// rebootPlanner builds the steps of a request.
type rebootPlanner struct {
	engine.Snapshot
	command    string
	timeout    time.Duration
	record     *facts.RebootRequest
	components component.List
	groups     []plan.Group
	bgp        bgpsession.Overview
	// explicitTimeout is Reboot.ExplicitTimeout.
	explicitTimeout bool
	// executor makes the API requests for nodes that are not control planes.
	executor string
	nodes    map[string]kubenode.NodeFound
	// rejoined holds the settings that are the same for all nodes. It is nil if nodes cannot become Ready, because the
	// user has not installed a network plugin yet.
	rejoined *kubenode.Rejoined
}

// newRebootPlanner returns the planner for the request in record. It fails if no API server is ready.
func newRebootPlanner(r Reboot, v engine.Snapshot, record *facts.RebootRequest) (rebootPlanner, error) {
	p := rebootPlanner{Snapshot: v, command: r.Command, timeout: r.Timeout, record: record,
		bgp:             bgpsession.OverviewOf(v.Cluster.Cluster, v.Hosts),
		explicitTimeout: r.ExplicitTimeout, components: all.Declared(), groups: all.Groups(v.Cluster),
		nodes: map[string]kubenode.NodeFound{}}
	for i := range p.groups {
		p.groups[i].StopAfter = 1 // a broken OS update would break the next host too
	}

	for _, n := range v.Nodes {
		p.nodes[n.Name] = n
	}

	// The probe p.rejoined checks that a rebooted node is Ready and runs its DaemonSet Pods again. It is omitted while
	// the cluster has no network plugin, because no node can become Ready then.
	lacksNetworkPlugin := component.Prerequisites(v.Cluster).Missing(v.Nodes).Plugin
	if !lacksNetworkPlugin {
		p.rejoined = &kubenode.Rejoined{}
		for _, w := range p.components.Rollouts(v.Cluster, kubeapi.API{}) {
			if w.Kind == "DaemonSet" && !w.SkipsNodes {
				p.rejoined.DaemonSets = append(p.rejoined.DaemonSets, w.Namespace+"/"+w.Name)
			}
		}
	}

	var err error
	p.executor, _, err = readyAPI(v)
	return p, err
}

// round returns the steps in stages: first storing the request, then finishing the hosts that have already rebooted,
// and then rebooting one role after another. Stages never overlap, so no API server is down while Pods leave a worker.
func (p rebootPlanner) round() engine.Round {
	const rebooted = "hosts that have rebooted"
	stages := map[string][]v1alpha1.Host{}
	for _, h := range p.Cluster.Hosts {
		if !p.record.Includes(h.Name) || p.Skipped.Has(h.Name) {
			continue
		}
		stage := cluster.RoleGroupOf(h)
		if p.record.Rebooted(h.Name, p.Hosts[h.Name]) {
			stage = rebooted
		}
		stages[stage] = append(stages[stage], h)
	}

	r := engine.Round{Groups: p.groups, Steps: recordSteps(p.Snapshot, *p.record)}
	previousStage := plan.Prerequisite{Name: "the record of the request"}
	for _, s := range r.Steps {
		previousStage.Of = append(previousStage.Of, s.StepID)
	}

	for _, stage := range []string{rebooted, cluster.EtcdHosts, cluster.ControlPlanes, cluster.Balancers,
		cluster.RegistryHosts, cluster.Workers} {
		hosts := stages[stage]
		if len(hosts) == 0 {
			continue
		}
		slices.SortStableFunc(hosts, func(a, b v1alpha1.Host) int { return p.rank(a) - p.rank(b) })

		// The next stage waits for stageEnd, an empty step that waits for the last step of each host in this stage.
		// Without it, thousands of hosts would each list thousands of prerequisites.
		stageEnd := plan.Step{StepID: plan.StepID{Host: p.executor, Name: stage + " finished"},
			Order: plan.Order{Requires: []plan.Prerequisite{{Name: "the " + stage}}}}
		for _, h := range hosts {
			steps := p.finishingSteps(h)
			if stage != rebooted {
				steps = p.steps(h)
				r.Findings = append(r.Findings, p.warnings(h)...)
			}
			// A host's steps follow the previous stage, and then each other.
			steps[0].Requires = []plan.Prerequisite{previousStage}
			for i := 1; i < len(steps); i++ {
				steps[i].Requires = []plan.Prerequisite{plan.After(steps[i-1].StepID)}
			}
			r.Steps = append(r.Steps, steps...)
			stageEnd.Requires[0].Of = append(stageEnd.Requires[0].Of, steps[len(steps)-1].StepID)
		}

		r.Steps = append(r.Steps, stageEnd)
		previousStage = plan.Prerequisite{Name: "the " + stage, Of: []plan.StepID{stageEnd.StepID}}
	}
	return r
}

// recordSteps returns the steps that store a request on the reachable control plane and etcd hosts. Every run
// locks a majority of these hosts, so it finds the record.
func recordSteps(v engine.Snapshot, record facts.RebootRequest) (steps []plan.Step) {
	for _, h := range v.Cluster.CoreHosts() {
		if v.Hosts[h.Name].Identity.Cluster != "" {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "reboot record"},
				Resources: []resource.Resource{reboot.Request{Record: record}}})
		}
	}
	return steps
}

// rank orders the hosts of a group: a node that is already cordoned, then hosts that are unhealthy and so cost no
// replica, and etcd's leader last, so that leadership moves only once.
func (p rebootPlanner) rank(h v1alpha1.Host) int {
	switch k := p.Hosts[h.Name].Kubernetes; {
	case p.nodes[h.Name].Cordoned:
		return 0
	case k.Etcd.Unhealthy != "", k.Events.Unhealthy != "", slices.Contains(h.Roles, v1alpha1.ControlPlane) && !k.API:
		return 1
	case k.Etcd.ID != "" && k.Etcd.ID == k.Etcd.Leader:
		return 3
	}
	return 2
}

// steps returns the steps of a host that is still to reboot, in order: drain, the user's command, reboot and uncordon.
// A host without a Node object is neither drained nor uncordoned.
func (p rebootPlanner) steps(h v1alpha1.Host) (steps []plan.Step) {
	f := p.Hosts[h.Name]
	outages := p.outages(h)
	_, registered := p.nodes[h.Name]
	if registered {
		s, api := p.nodeStep(h, plan.DrainKey)
		s.Resources = []resource.Resource{drain.Drain{API: api, Node: h.Name, Timeout: p.drainTimeout(h), Returns: true,
			Reboot: true, CordonOnly: p.whyNotDrained(h) != "", Unreachable: unreachableHosts(p.Snapshot),
			BGP: p.bgp}}
		// Declare the reboot's outages on the drain too, so that no node is drained for a reboot that would be refused.
		s.Outages = outages
		steps = append(steps, s)
	}

	if p.command != "" {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: commandStep}, Action: plan.Command{},
			Disruption: plan.Disruption{Outages: outages}, Resources: []resource.Resource{
				reboot.Command{Request: p.record.ID, BootID: f.BootID, Script: p.command, Timeout: p.timeout,
					Planned: p.Time}}})
	}

	booted := reboot.Booted{BootID: f.BootID, Timeout: p.timeout}
	probesAfterReboot := append(p.probes(h, outages), booted)
	transferLeadership := etcd.Followers(p.Cluster, h)
	restart := plan.Step{
		StepID:     plan.StepID{Host: h.Name, Name: rebootStep},
		Disruption: plan.Disruption{Outages: outages},
		Health:     plan.Health{Steady: true, Restores: probesAfterReboot},
		Resources: append(transferLeadership, reboot.Reboot{BootID: f.BootID,
			VirtualIP: f.EndpointServices.Address, StaticPods: p.Cluster.RunsStaticPods(h)}),
		Action: plan.Reboot{Booted: booted, Timeout: p.timeout},
	}
	p.assignGroups(&restart, h)
	steps = append(steps, restart)
	if registered {
		steps = append(steps, p.uncordon(h, p.record.ID))
	}

	// The host counts as disrupted from its first step until the step in Until has finished. A command that follows a
	// drain is in no disruption group, because its success would let the other hosts start before the first host, the
	// canary, has rebooted.
	if len(steps) > 1 {
		p.assignGroups(&steps[0], h)
		steps[0].Until = steps[len(steps)-1].StepID
		if !transition.PodsCanMove(p.Cluster, h) {
			// End the disruption at the reboot, so that the uncordon does not wait for the node's test. That test needs
			// Pods, such as CoreDNS, that only this node can run.
			steps[0].Until = restart.StepID
		}
	}
	return steps
}

func (p rebootPlanner) drainTimeout(h v1alpha1.Host) time.Duration {
	if p.explicitTimeout {
		return p.timeout
	}
	return cmp.Or(p.Cluster.DrainTimeout(h), p.timeout)
}

// finishingSteps returns the steps of a host that has rebooted, in order. They have no work once it is back in service.
func (p rebootPlanner) finishingSteps(h v1alpha1.Host) []plan.Step {
	outages := p.outages(h)
	booted := reboot.Booted{BootID: p.record.Hosts[h.Name], Timeout: p.timeout}
	steps := []plan.Step{{StepID: plan.StepID{Host: h.Name, Name: "health after the reboot"},
		Disruption: plan.Disruption{Outages: outages},
		Health:     plan.Health{Ensures: append(p.probes(h, outages), booted), Steady: true, HealthyFor: timing.Hold}}}
	p.assignGroups(&steps[0], h)
	if _, registered := p.nodes[h.Name]; registered {
		steps = append(steps, p.uncordon(h, ""))
	}
	return steps
}

func (p rebootPlanner) uncordon(h v1alpha1.Host, request string) plan.Step {
	s, api := p.nodeStep(h, "uncordon")
	s.Resources = []resource.Resource{drain.BackInService{API: api, Node: h.Name, Request: request}}
	s.Uncordons = transition.PodsCanMove(p.Cluster, h)
	return s
}

// nodeStep returns an empty step that acts on a host's Node object, and its connection to the API. A control plane
// makes its own requests, because it is the only one that is certain to be up just before and after its reboot.
func (p rebootPlanner) nodeStep(h v1alpha1.Host, key plan.Key) (plan.Step, kubeapi.API) {
	executor := p.executor
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		executor = h.Name
	}
	return plan.NodeStep(executor, key, h.Name), kubeapi.API{Servers: p.Cluster.APIServers(executor)}
}

// whyNotDrained returns why a node is only cordoned, or "" if it is drained.
func (p rebootPlanner) whyNotDrained(h v1alpha1.Host) string {
	switch k := p.Hosts[h.Name].Kubernetes; {
	case !transition.PodsCanMove(p.Cluster, h):
		return "no other node can run its Pods"
	case !k.Kubelet || p.nodes[h.Name].Unresponsive():
		return "its kubelet is down or cannot reach the API, and so cannot stop Pods"
	case k.RuntimeDown:
		return "its container runtime does not work, and so cannot stop Pods"
	}
	return ""
}

// assignGroups puts a step into all groups of a host.
func (p rebootPlanner) assignGroups(s *plan.Step, h v1alpha1.Host) {
	s.Group = cluster.GroupOf(h)
	for _, g := range p.groups {
		if g.Name != s.Group && !g.Canary && slices.Contains(g.Members, h.Name) {
			s.OtherGroups = append(s.OtherGroups, g.Name)
		}
	}
}

func (p rebootPlanner) outages(h v1alpha1.Host) []plan.Outage {
	return p.components.Outages(component.Context{Cluster: p.Cluster, Hosts: p.Hosts}, h)
}

// probes returns the checks that a host must pass after its reboot: the probes that "kubewright status" runs on it, the
// probe of each service replica in outages and, for a node, the probe that it has rejoined the cluster.
func (p rebootPlanner) probes(h v1alpha1.Host, outages []plan.Outage) []resource.Probe {
	// Probe the container runtime that is in use, because the cluster file may name one that is not applied yet.
	h.Runtime.Name = cmp.Or(p.Hosts[h.Name].Kubernetes.Runtime, h.Runtime.Name)
	_, probes := p.components.Health(p.Cluster, h)
	for _, o := range outages {
		same := func(other resource.Probe) bool { return other.ID() == o.Instance.Probe.ID() }
		if !slices.ContainsFunc(probes, same) {
			probes = append(probes, o.Instance.Probe)
		}
	}

	if p.rejoined != nil && p.Cluster.IsNode(h) {
		node := *p.rejoined
		node.API = kubeapi.API{Servers: p.Cluster.APIServers(h.Name)}
		node.Node = h.Name
		probes = append(probes, node)
	}
	// The next node withdraws its routes as soon as this one offers its own, which needs a session. No node relies on
	// one that had no session before.
	hadSession := len(p.Hosts[h.Name].PodNetwork.BGPRouters) > 0
	if peers := p.Cluster.BGPPeersOf(h); p.rejoined != nil && hadSession && len(peers) > 0 {
		probes = append(probes, bgpsession.Connected{Routers: bgpsession.Routers(peers)})
	}
	return probes
}

// warnings names the services and Pods that are unavailable while a host reboots.
func (p rebootPlanner) warnings(h v1alpha1.Host) (warnings []plan.Finding) {
	warn := func(format string, args ...any) {
		warnings = append(warnings,
			plan.Finding{Host: h.Name, Severity: plan.Risky, Message: fmt.Sprintf(format, args...)})
	}
	for _, o := range p.outages(h) {
		isEtcd := o.Service == facts.MainEtcd || o.Service == facts.EventsEtcd
		// Others lists the other hosts that run the service. One other host is too few for etcd, because a cluster of
		// two members loses its quorum with either of them.
		if len(o.Others) == 0 || (isEtcd && len(o.Others) == 1) {
			warn("outage: %s is unavailable while the host reboots, because too few other hosts run it", o.Service)
		}
	}

	if why := p.whyNotDrained(h); p.Cluster.IsNode(h) && why != "" {
		warn("outage: the node is not drained, because %s. They are down while it reboots, and Pods without a "+
			"controller may not start again", why)
	}
	return warnings
}
