// Package providers connects the cluster to the manifests and charts that it depends on: it waits for the entries that
// have provides, and declares the ports of all entries. It performs no I/O.
package providers

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Step is the name of the step that waits for the providers. No other step of the cluster requires an application.
const Step = "Pod prerequisites"

// Component returns the component that waits for the providers.
func Component() component.Component {
	return component.Component{Name: "providers", Steps: steps, Ports: ports}
}

// steps returns the step that waits for the providers: the manifests and charts that install the network plugin or the
// cloud controller manager. It returns no step if the cluster has no providers.
func steps(in component.Context) ([]plan.Step, []plan.Finding) {
	names := application.Providers(in.Cluster.Cluster)
	if len(names) == 0 {
		return nil, nil
	}
	s := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: Step}, Order: plan.Order{
		Needs: []plan.Goal{component.Access}, Provides: []plan.Goal{component.ProvidersReady, component.Networked}}}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		s.Needs = append(s.Needs, component.ApplicationReady(name))
	}

	s.Timeout = in.Cluster.Applications.ProviderWait()
	if in.Running { // a new cluster is planned again once its API responds
		s.Ensures = []resource.Probe{workload.Provided{API: in.API, Prerequisites: component.Provided(in.Cluster)}}
	}
	return []plan.Step{s}, nil
}

// ports returns the ports of all manifests and charts if h is a node. Their processes are unknown.
func ports(in component.Context, h v1alpha1.Host) (all []component.Port) {
	if !in.Cluster.IsNode(h) {
		return nil
	}
	var portRanges []string
	for _, manifest := range in.Cluster.Manifests {
		portRanges = append(portRanges, manifest.Ports...)
	}

	for _, chart := range in.Cluster.Charts {
		portRanges = append(portRanges, chart.Ports...)
	}

	for _, text := range portRanges {
		r, _ := v1alpha1.ParsePortRange(text) // the cluster file is valid
		p := component.Port{Protocol: r.Protocol, Number: r.First, Open: true}
		if r.Last > r.First {
			p.Last = r.Last
		}
		all = append(all, p)
	}
	return all
}
