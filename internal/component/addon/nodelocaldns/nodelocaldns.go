package nodelocaldns

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// The names of the steps on each node.
const (
	AddressStep = "DNS cache address"
	Step        = "DNS cache"
)

// Steps returns the steps for each reachable node, and findings that describe the effect of the change on Pods.
func Steps(in component.Context) (steps []plan.Step, findings []plan.Finding) {
	address := in.Cluster.DNSCacheAddress()
	enabled := address.IsValid()
	if _, found := in.Bundle.Image("coredns"); enabled && !found {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the coredns image",
				in.Bundle.Kubernetes),
			Remedy: component.Recreate(in.Bundle)}}
	}

	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		hostFacts := in.Hosts[h.Name]
		// Keep the cache addresses that the node's Pods still query, even if the cache is now disabled or has moved.
		addresses := inUse(hostFacts)
		addressStep := plan.Step{StepID: plan.StepID{Host: h.Name, Name: AddressStep},
			Disruption: plan.Disruption{Rollout: in.Rollout(h)},
			Order:      plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}}}
		// The kubelet waits for the goal DNSCacheAddress, so provide it only for a new address. If the address is
		// already in use, a failure of this step must not block a repair of the kubelet.
		if enabled && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
			addressStep.Provides = []plan.Goal{component.DNSCacheAddress(h.Name)}
		}
		if len(addresses) == 0 {
			continue
		}

		slices.SortFunc(addresses, netip.Addr.Compare)
		addressStep.Resources = addressResources(in, h, addresses)
		steps = append(steps, addressStep)
		if enabled {
			// The cache runs on the host, from the unpacked CoreDNS image. The check above has found the image.
			image, _ := hostimage.Unpacked(in.BundleOf(h), "coredns", "coredns")
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
				Disruption: plan.Disruption{Rollout: in.Rollout(h)},
				Order:      plan.Order{Requires: []plan.Prerequisite{plan.After(addressStep.StepID)}},
				Resources:  cacheResources(in, h, image), Health: plan.Health{Ensures: cacheProbes()}})
		}

		for _, note := range notes(address, hostFacts) {
			if !slices.Contains(findings, note) {
				findings = append(findings, note)
			}
		}
	}
	return steps, findings
}

// inUse returns the cache addresses that a node must keep regardless of the cluster file. If such an address were
// removed, every lookup by a Pod that has it in resolv.conf would wait for a timeout.
func inUse(f facts.Host) (list []netip.Addr) {
	for _, a := range f.DNSCache {
		if a.InUse {
			list = append(list, a.Address)
		}
	}
	return list
}

// notes returns findings that describe how the change affects the Pods on a node. address is the desired address of the
// cache, or the zero Addr if the cache is disabled.
func notes(address netip.Addr, f facts.Host) (list []plan.Finding) {
	if address.IsValid() && f.Kubernetes.Joined && !slices.Contains(inUse(f), address) {
		list = append(list, plan.Finding{Message: fmt.Sprintf(
			"new Pods will use the DNS cache at %s; existing Pods switch to it when they are re-created", address),
			Remedy: "If NetworkPolicies restrict egress, first allow traffic to port 53 of that address"})
	}

	for _, a := range inUse(f) {
		if a != address {
			list = append(list, plan.Finding{Message: fmt.Sprintf("nodes keep the previous DNS cache address %s for "+
				"existing Pods, which fall back to the cluster DNS", a),
				Remedy: "After those Pods are re-created, run \"kubewright apply\" again to remove the address"})
		}
	}
	return list
}
