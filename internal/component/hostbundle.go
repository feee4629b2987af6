package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// BundleOf returns the bundle that provides a host's binaries, images and packages.
func (c Context) BundleOf(h v1alpha1.Host) *bundle.Bundle { return c.BundleFrom(c.Bundle, h) }

// BundleFrom returns a host's bundle from a set, such as Context.NextBundle. Components need not handle a host without
// a usable bundle: they get a stand-in, and package all discards the resources of that host's steps.
func (c Context) BundleFrom(s *bundle.Set, h v1alpha1.Host) *bundle.Bundle {
	b, _ := c.lookUp(s, h)
	return b
}

// CheckBundles returns a blocking finding for each of the sets that has no usable bundle for a host.
func (c Context) CheckBundles(h v1alpha1.Host, sets ...*bundle.Set) (list []plan.Finding) {
	for _, s := range sets {
		if _, why := c.lookUp(s, h); why != nil {
			f := plan.Finding{Reason: condition.NoBundle, Host: h.Name, Severity: plan.Error, Message: why.Reason,
				Remedy: why.Remedy}
			list = lists.AppendNew(list, f)
		}
	}
	return list
}

func (c Context) lookUp(s *bundle.Set, h v1alpha1.Host) (*bundle.Bundle, *bundle.Unusable) {
	if s == nil {
		return nil, nil
	}
	return s.For(c.Hosts[h.Name].Platform(), c.Cluster.OptionalComponentsOf(h)...)
}
