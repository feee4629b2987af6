package nodelocaldns

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// The names of the steps on each node.
const (
	AddressStep = "DNS cache address"
	Step        = "DNS cache"
)

// Steps are those of each node that answered, and what the change means for Pods.
func Steps(in component.Context) (steps []plan.Step, findings []plan.Finding) {
	address := in.Cluster.DNSCacheAddress()
	image, found := in.Unpacked("coredns", "coredns")
	if address.IsValid() && !found {
		return nil, []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("the bundle of Kubernetes %s has no image coredns", in.Bundle.Kubernetes),
			Remedy:  "Build it again with \"kubewright bundle build\""}}
	}
	for _, h := range in.Answered(in.Cluster.Nodes()) {
		f := in.Hosts[h.Name]
		addresses := inUse(f)
		first := plan.Step{StepID: plan.StepID{Host: h.Name, Name: AddressStep},
			Needs: []plan.Goal{component.Prepared(h.Name)}}
		// A kubelet that hands the address out already does not wait: trouble here must not keep it from a repair.
		if address.IsValid() && !slices.Contains(addresses, address) {
			addresses, first.Provides = append(addresses, address), []plan.Goal{component.DNSCacheAddress(h.Name)}
		}
		if len(addresses) == 0 {
			continue
		}
		slices.SortFunc(addresses, netip.Addr.Compare)
		first.Resources = addressResources(in, h, addresses)
		steps = append(steps, first)
		if address.IsValid() {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
				Requires:  []plan.Condition{plan.After(first.StepID)},
				Resources: cacheResources(in, h, image), Ensures: cacheProbes()})
		}
		for _, note := range notes(address, f) {
			if !slices.Contains(findings, note) {
				findings = append(findings, note)
			}
		}
	}
	return steps, findings
}

// inUse are the addresses that a node keeps whatever the cluster file says: without one, each lookup of a Pod that has
// it in its resolv.conf would wait for a timeout.
func inUse(f facts.Host) (list []netip.Addr) {
	for _, a := range f.DNSCache {
		if a.InUse {
			list = append(list, a.Address)
		}
	}
	return list
}

// notes say what becomes of the Pods that run on a node.
func notes(address netip.Addr, f facts.Host) (list []plan.Finding) {
	if address.IsValid() && f.Kubernetes.Joined && !slices.Contains(inUse(f), address) {
		list = append(list, plan.Finding{Message: fmt.Sprintf(
			"new Pods ask the DNS cache at %s; existing Pods change over as they are re-created", address),
			Remedy: "If NetworkPolicies restrict egress, let them allow port 53 of that address first"})
	}
	for _, a := range inUse(f) {
		if a != address {
			list = append(list, plan.Finding{Message: fmt.Sprintf("nodes keep %s, the former address of the DNS "+
				"cache, for existing Pods, which fall back to the cluster's DNS", a),
				Remedy: "Run \"kubewright apply\" again once they are re-created: it removes the address"})
		}
	}
	return list
}
