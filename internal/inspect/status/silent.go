package status

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// silentHost is the state of a host that has stopped responding since the status was collected.
const silentHost = "the host has stopped responding"

// WithSilentHosts returns a copy of the status in which the named hosts are unreachable, and the state of their parts
// is unknown. It bridges the time until the next status, which waits for the connections to these hosts to time out.
func (s Status) WithSilentHosts(names []string) Status {
	silent := map[string]bool{}
	for _, name := range names {
		silent[name] = true
	}
	for _, f := range s.Findings {
		if f.Reason == condition.HostUnreachable {
			delete(silent, f.Host) // the status already accounts for the host
		}
	}
	if len(silent) == 0 {
		return s
	}

	var added findingList
	for _, name := range names {
		if silent[name] {
			added.fail(condition.HostUnreachable, name, silentHost, unreachableRemedy(facts.Unreachable{}))
		}
	}
	s.Findings = slices.Concat(added.list, s.Findings)
	s.Healthy = false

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

	s.Endpoint = s.Endpoint.withSilentHosts(silent)
	s.Etcd = s.Etcd.withSilentHosts(silent)
	if s.EtcdEvents != nil {
		s.EtcdEvents = new(s.EtcdEvents.withSilentHosts(silent))
	}
	return s
}

func (e EndpointStatus) withSilentHosts(silent map[string]bool) EndpointStatus {
	e.Holders = slices.DeleteFunc(slices.Clone(e.Holders), func(host string) bool { return silent[host] })
	e.Balancers = slices.Clone(e.Balancers)
	e.Paths = slices.Clone(e.Paths)
	for _, list := range [][]BalancerStatus{e.Balancers, e.Paths} {
		for i := range list {
			if silent[list[i].Host] {
				list[i].Result = unknownResult(silentHost)
			}
		}
	}
	return e
}

func (e EtcdStatus) withSilentHosts(silent map[string]bool) EtcdStatus {
	if e.External { // its members are not hosts
		return e
	}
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
	return e
}
