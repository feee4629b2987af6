package plan

import (
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// Outage describes the temporary loss of one instance of a replicated service, such as an etcd member. Just before the
// step starts, the engine probes all instances. It stops a healthy one only if enough of the others are healthy.
type Outage struct {
	// Service identifies the service, and names it in messages: "etcd".
	Service string
	// Instance is the instance that the step stops.
	Instance Instance
	Others   []Instance
	// Needed is the number of other instances that must be healthy.
	Needed int
	// Causes lists the resources whose change stops the instance. If it is empty, every disruptive change does.
	Causes []resource.ID
}

// Instance is one replica of a service.
type Instance struct {
	Name string
	// Probe runs on Host. An instance without a probe counts as healthy.
	Host  string
	Probe resource.Probe
}

// ExpectedOutages returns the outages that the step's changes cause.
func (s *StepChange) ExpectedOutages() []Outage {
	return slices.DeleteFunc(slices.Clone(s.Outages), func(o Outage) bool {
		return !slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
			return r.disturbs() && (len(o.Causes) == 0 || slices.Contains(o.Causes, r.Resource))
		})
	})
}

// Fails reports whether the plan found a probe of the step failing.
func (s *StepChange) Fails(p resource.Probe) bool {
	return slices.ContainsFunc(s.Unhealthy, func(r Remark) bool { return r.Resource == p.ID() })
}

// Repairs reports whether the step only disrupts something that is already down. For a step that replaces several
// static Pods, this requires that its replicated service is down, or that every Pod it replaces is.
func (s *StepChange) Repairs() bool {
	for _, o := range s.Outages {
		if o.Instance.Probe != nil && s.Fails(o.Instance.Probe) {
			return true
		}
	}
	return len(s.Unhealthy) > 0 && !slices.ContainsFunc(s.Ensures, s.replacesHealthy)
}

// replacesHealthy reports whether the step replaces a healthy service: p follows a resource that the step changes
// disruptively, and all probes with the same name pass.
func (s *StepChange) replacesHealthy(p resource.Probe) bool {
	f, follows := p.(resource.Follower)
	replaced := func(r ResourceChange) bool { return r.Resource == f.Follows() && r.disturbs() }
	return follows && slices.ContainsFunc(s.Changes, replaced) &&
		!slices.ContainsFunc(s.Unhealthy, func(r Remark) bool { return r.Resource.Name == p.ID().Name })
}
