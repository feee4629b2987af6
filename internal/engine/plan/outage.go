package plan

import (
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// Outage describes the temporary loss of one replica of a service, such as an etcd member. Just before the step starts,
// all replicas are probed. A healthy replica is stopped only if enough of the others are healthy.
type Outage struct {
	// Service identifies the replicated service and names it in messages, for example "etcd".
	Service string
	// Instance is the service replica that the step stops.
	Instance Instance
	Others   []Instance
	// Needed is the number of the service's other replicas that must be healthy.
	Needed int
	// Causes lists the resources whose change stops the service replica. If the list is empty, every disruptive change
	// stops it.
	Causes []resource.ID
	// SideEffect is a warning about what else the outage disrupts. The plan shows it if the outage is expected.
	SideEffect string
	// ForeignLock, if it has a probe, delays the stop of a healthy replica.
	ForeignLock ForeignLock
}

// ForeignLock is the lock under which another program, such as kured, disrupts hosts.
type ForeignLock struct {
	// Host is the host on which Probe runs. Probe fails while the lock is held.
	Host  string
	Probe resource.Probe
}

// Instance is one replica of a service.
type Instance struct {
	Name string
	// Host is the host on which Probe, the replica's health check, runs. A replica without a probe counts as healthy.
	Host  string
	Probe resource.Probe
}

// ExpectedOutages returns the service replicas, such as etcd members, that the step's planned changes will stop.
func (s *StepChange) ExpectedOutages() []Outage {
	return slices.DeleteFunc(s.AllOutages(), func(o Outage) bool {
		return !slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
			return r.disturbs() && (len(o.Causes) == 0 || slices.Contains(o.Causes, r.Resource))
		})
	})
}

// Fails reports whether the given probe of the step failed during planning.
func (s *StepChange) Fails(p resource.Probe) bool {
	return slices.ContainsFunc(s.Unhealthy, func(r Remark) bool { return r.Resource == p.ID() })
}

// Repairs reports whether the step only disrupts services that are already down. For a step that replaces several
// static Pods, this requires that its replica of a replicated service is down, or that every replaced Pod is down.
func (s *StepChange) Repairs() bool {
	for _, o := range s.AllOutages() {
		if o.Instance.Probe != nil && s.Fails(o.Instance.Probe) {
			return true
		}
	}
	return len(s.Unhealthy) > 0 && !slices.ContainsFunc(s.Ensures, s.replacesHealthy)
}

// replacesHealthy reports whether the step replaces a healthy service: probe p checks a resource that the step changes
// disruptively, and all probes with the same name pass.
func (s *StepChange) replacesHealthy(p resource.Probe) bool {
	f, follows := p.(resource.Follower)
	replaced := func(r ResourceChange) bool { return r.Resource == f.Follows() && r.disturbs() }
	return follows && slices.ContainsFunc(s.Changes, replaced) &&
		!slices.ContainsFunc(s.Unhealthy, func(r Remark) bool { return r.Resource.Name == p.ID().Name })
}
