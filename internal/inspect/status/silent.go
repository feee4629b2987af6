package status

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// The reasons why a part has become unknown since it was read.
const (
	silentHost          = "the host has stopped responding"
	silentControlPlanes = "the control planes have stopped responding"
	silentAPIServers    = "the hosts of all healthy API servers have stopped responding"
	silentQuorum        = "the hosts of too many etcd members have stopped responding"
)

// WithSilentHosts returns a copy of the status in which the named hosts are unreachable, and everything that was
// learned through them is unknown. It bridges the time until the next status, which waits for the connections to these
// hosts to time out. Earlier findings remain, because silence does not show that a problem is solved.
func (s Status) WithSilentHosts(names []string) Status {
	names = s.newlySilent(names)
	if len(names) == 0 {
		return s
	}

	silent := map[string]bool{}
	var added findingList
	for _, name := range names {
		silent[name] = true
		added.fail(condition.HostUnreachable, name, silentHost, unreachableRemedy(facts.Unreachable{Host: name}))
	}

	before := s
	s.expireHosts(silent)
	lostQuorum := before.Etcd.Quorum == Healthy && s.Etcd.Quorum != Healthy && !s.Etcd.External

	// A load balancer does not tell which API server has answered, so its result holds while any of them can.
	switch {
	case before.hasHealthyAPIServer() && !s.hasHealthyAPIServer():
		s.Endpoint.expireAll(silentAPIServers)
	case lostQuorum:
		s.Endpoint.expireAll(silentQuorum)
	}

	if s.APIHost != "" && (silent[s.APIHost] || lostQuorum) {
		why := silentQuorum
		if silent[s.APIHost] {
			why = "the API was read through " + s.APIHost + ", which has stopped responding"
		}
		s.expireAPI(why)
		added.fail(condition.StateUnknown, "", "the state of nodes and workloads is unknown: "+why,
			"Wait for the next update, which tries all control planes again")
	}

	s.Findings = slices.Concat(added.list, s.Findings)
	s.Healthy = false
	return s
}

// newlySilent returns the names of the silent hosts that the status does not report as unreachable yet.
func (s Status) newlySilent(names []string) []string {
	reported := s.unreachableHosts()
	return lists.Filter(names, func(name string) bool { return !reported[name] })
}

func (s Status) unreachableHosts() map[string]bool {
	hosts := map[string]bool{}
	for _, f := range s.Findings {
		if f.Reason == condition.HostUnreachable {
			hosts[f.Host] = true
		}
	}
	return hosts
}

func (s Status) hasHealthyAPIServer() bool {
	return slices.ContainsFunc(s.ControlPlanes, func(p ControlPlaneStatus) bool { return p.APIServer.State == Healthy })
}

// expireHosts marks as unknown what the silent hosts have reported. Like all methods that expire something, it replaces
// slices instead of modifying them, because other copies of the status share them.
func (s *Status) expireHosts(silent map[string]bool) {
	s.Nodes = slices.Clone(s.Nodes)
	for i, n := range s.Nodes {
		if silent[n.Name] {
			s.Nodes[i].Result = unknownResult(silentHost)
		}
	}

	unknown := ProgramStatus{Result: unknownResult(silentHost)}
	s.ControlPlanes = slices.Clone(s.ControlPlanes)
	for i, p := range s.ControlPlanes {
		if silent[p.Host] {
			s.ControlPlanes[i] = ControlPlaneStatus{Host: p.Host, APIServer: unknown, ControllerManager: unknown,
				Scheduler: unknown}
		}
	}

	// The nodes test each other, so the results of the other nodes depend on a silent one, too.
	if n, probed := lists.Find(s.PodNetwork.From, func(n NodeReachStatus) bool { return silent[n.Node] }); probed {
		s.PodNetwork.expire(n.Node + " has stopped responding")
	}
	// A worker is idle only as long as the others can take its Pods.
	if slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return silent[n.Name] }) {
		s.expireCapacity("a node has stopped responding")
	}

	s.BGP = s.BGP.expired(silent, silentHost)
	s.Endpoint.expireHosts(silent)
	if s.EtcdEvents != nil {
		s.EtcdEvents = new(*s.EtcdEvents)
		s.EtcdEvents.expireHosts(silent)
	}

	unreachable := s.unreachableHosts()
	responds := func(p ControlPlaneStatus) bool { return !silent[p.Host] && !unreachable[p.Host] }
	switch {
	case !s.Etcd.External:
		s.Etcd.expireHosts(silent)
	case !slices.ContainsFunc(s.ControlPlanes, responds): // each control plane reports on all external members
		s.Etcd.expireAll(silentControlPlanes)
	}
}

// expireAPI marks as unknown everything that was read from the API.
func (s *Status) expireAPI(why string) {
	s.Nodes = lists.Map(s.Nodes, func(n NodeStatus) NodeStatus {
		if n.State != Unknown { // otherwise it has a more specific reason
			n.Result = unknownResult(why)
		}
		return n
	})
	s.Addons = slices.Clone(s.Addons)
	for i := range s.Addons {
		s.Addons[i].Result = unknownResult(why)
	}
	s.Applications = lists.Map(s.Applications, func(a ApplicationStatus) ApplicationStatus {
		a.State = application.State{Name: a.Name, Phase: application.Unknown, Why: why}
		return a
	})
	s.Checks = lists.Map(s.Checks, func(c CheckStatus) CheckStatus {
		return CheckStatus{Name: c.Name, State: Unknown, Why: why}
	})
	s.Leases = lists.Map(s.Leases, func(l LeaseStatus) LeaseStatus {
		return LeaseStatus{Component: l.Component, Lease: l.Lease, State: Unknown}
	})

	if s.Ingress != nil {
		s.Ingress = &IngressStatus{HostPorts: s.Ingress.HostPorts, Why: why}
	}
	s.BGP = s.BGP.expired(nil, why)
	s.Requests = []kubeapi.RequestFound{}
	s.PodNetwork.expire(why) // Pods have reached the API's Service, and the API has named their targets
	s.expireCapacity(why)
}

func (s *Status) expireCapacity(why string) {
	if s.Capacity != nil {
		s.Capacity = &CapacityStatus{Why: why}
	}
}

func (s *PodNetworkStatus) expire(why string) {
	*s = PodNetworkStatus{Nodes: s.Nodes, Why: why, From: []NodeReachStatus{}}
}

func (e *EndpointStatus) expireHosts(silent map[string]bool) {
	e.Holders = slices.DeleteFunc(slices.Clone(e.Holders), func(host string) bool { return silent[host] })
	e.expireWhere(silentHost, func(b BalancerStatus) bool { return silent[b.Host] })
}

// expireAll withdraws every claim that an API server is reachable.
func (e *EndpointStatus) expireAll(why string) {
	e.expireWhere(why, func(b BalancerStatus) bool { return b.State == Healthy })
}

func (e *EndpointStatus) expireWhere(why string, expires func(BalancerStatus) bool) {
	e.Balancers = slices.Clone(e.Balancers)
	e.Paths = slices.Clone(e.Paths)
	for _, list := range [][]BalancerStatus{e.Balancers, e.Paths} {
		for i := range list {
			if expires(list[i]) {
				list[i].Result = unknownResult(why)
			}
		}
	}
}

func (e *EtcdStatus) expireHosts(silent map[string]bool) {
	e.Members = slices.Clone(e.Members)
	for i, m := range e.Members {
		if !silent[m.Host] {
			continue
		}
		if m.State == Healthy && !m.Learner {
			e.Healthy--
		}
		e.Members[i] = MemberStatus{Host: m.Host, Result: unknownResult(silentHost)}
	}

	// The remaining members reported their quorum earlier, so it is certain only if they are a majority.
	margin := e.Healthy - quorum.Majority(e.Voters)
	e.MayFail = max(0, margin)
	if margin < 0 && e.Quorum == Healthy {
		e.Quorum = Unknown
	}
}

func (e *EtcdStatus) expireAll(why string) {
	e.Members = lists.Map(e.Members, func(m MemberStatus) MemberStatus {
		return MemberStatus{Host: m.Host, Result: unknownResult(why)}
	})
	e.Quorum = Unknown
	e.Healthy = 0
	e.MayFail = 0
}

// lostLastControlPlane reports whether the last reachable control plane host was lost while the hosts were queried.
// The load balancers may have been probed before that.
func (v *statusData) lostLastControlPlane() bool {
	hosts := v.cluster.With(v1alpha1.ControlPlane)
	return slices.ContainsFunc(hosts, func(h v1alpha1.Host) bool { return v.lost[h.Name] != "" }) &&
		!slices.ContainsFunc(hosts, func(h v1alpha1.Host) bool { return v.unreachable(h.Name) == "" })
}
