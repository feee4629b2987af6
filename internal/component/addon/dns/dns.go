// Package dns is the cluster's name service: CoreDNS as kubeadm runs it. It decides by the model and the bundle, and
// does nothing itself.
package dns

import (
	_ "embed"
	"fmt"
	"net/netip"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Step is the name of the step, owner labels its objects.
const (
	Step  = "CoreDNS"
	owner = "dns"
)

//go:embed coredns.yaml
var manifest string

// serviceAddress is which address of the Services' ranges names are asked for at, as kubeadm has it (GetDNSIP in
// cmd/kubeadm/app/constants).
const serviceAddress = 10

// Steps are one step, and what blocks it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	step := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: Step}, Needs: []plan.Goal{component.Access,
		component.NodeImages}, Provides: []plan.Goal{component.Networked}}
	if in.Cluster.Addons.CoreDNS.Disabled {
		step.Resources = kubeapi.OnlyObjects(in.API, owner, nil)
		return []plan.Step{step}, nil
	}
	image, found := in.Bundle.Image("coredns")
	if !found {
		return nil, []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("the bundle of Kubernetes %s has no image coredns", in.Bundle.Kubernetes),
			Remedy:  "Build it again with \"kubewright bundle build\""}}
	}
	corefile, problems := corefile(in)
	problems = append(problems, missingPlugins(corefile, image)...)
	values := map[string]any{
		"image": image.Name, "corefile": corefile, "replicas": in.Cluster.Addons.CoreDNS.Replicas,
		"annotations": annotations(in),
	}
	addService(values, in.Cluster.ServiceAddress(serviceAddress))
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, values)
	if err != nil {
		return nil, []plan.Finding{{Blocks: true, Message: err.Error()}}
	}
	step.Resources = kubeapi.OnlyObjects(in.API, owner, objects)
	step.Ensures = component.AsProbes(rollouts(in.Cluster, in.API))
	return []plan.Step{step}, problems
}

// annotations have Pods restart with a Corefile of the user's, one after the other. It may not have the plugin
// reload; and one that CoreDNS refuses would be found out only when the last Pod that has read the one before is gone,
// and with it the names. Kubewright's own is read again without that.
func annotations(in component.Context) any {
	if len(in.Cluster.Corefile) == 0 {
		return nil
	}
	return map[string]string{"kubewright.dev/corefile": resource.DigestOf(in.Cluster.Corefile)}
}

// addService says at which addresses the Service is: kubeadm has one of the first family; where there are two, kubelets
// name both to Pods, so it is at both.
func addService(values map[string]any, addresses []netip.Addr) {
	values["address"], values["addresses"], values["families"], values["policy"] = nil, nil, nil, nil
	if len(addresses) > 0 {
		values["address"] = addresses[0]
	}
	if len(addresses) < 2 {
		return
	}
	var families []string
	for _, a := range addresses {
		if a.Is4() {
			families = append(families, "IPv4")
		} else {
			families = append(families, "IPv6")
		}
	}
	values["addresses"], values["families"], values["policy"] = addresses, families, "RequireDualStack"
}
