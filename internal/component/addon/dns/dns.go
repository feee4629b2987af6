// Package dns plans the cluster DNS: CoreDNS, deployed as kubeadm deploys it. It derives steps from the cluster model
// and the bundle and performs no I/O.
package dns

import (
	_ "embed"
	"fmt"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Step is the name of the step, and owner is the value of the owner label on its objects.
const (
	Step  = "CoreDNS"
	owner = "dns"
)

//go:embed coredns.yaml
var manifest string

// Steps returns the step that deploys CoreDNS, and any findings about its configuration.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	step := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: Step},
		Order: plan.Order{Needs: []plan.Goal{component.Access, component.NodeImages},
			Provides: []plan.Goal{component.Networked, component.FirstPods}}}
	if in.Cluster.Addons.CoreDNS.Disabled {
		step.Resources = in.OnlyObjects(owner, nil) // deletes the objects of an earlier apply
		return []plan.Step{step}, nil
	}

	image, found := in.Bundle.Image("coredns")
	if !found {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the coredns image",
				in.Bundle.Kubernetes),
			Remedy: component.Recreate(in.Bundle)}}
	}

	corefile, problems := corefile(in)
	problems = append(problems, checkPlugins(in)...)
	values := map[string]any{
		"image": image.Name, "corefile": corefile, "annotations": annotations(in),
		"replicas": replicas(in.Cluster.Addons.CoreDNS, len(in.Cluster.Nodes())),
	}

	addService(values, in.Cluster.DNSServiceAddresses())
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, values)
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}
	step.Resources = in.OnlyObjects(owner, objects)

	// While this apply drains a node, the readiness check must accept CoreDNS Pods that cannot be scheduled.
	drains := slices.ContainsFunc(in.Cluster.Nodes(), func(h v1alpha1.Host) bool { return transition.Drains(in, h) })
	for _, r := range rollouts(in.Cluster, in.API) {
		r.DuringDrains = drains
		step.Ensures = append(step.Ensures, r)
	}

	// If a manifest or chart provides the network plugin or cloud controller, its Pods may need DNS to become ready.
	// Deploy CoreDNS first, but check its readiness only after that provider.
	if component.Provided(in.Cluster).Any() {
		return in.CheckAfterProviders(step, Step+" rollout", in.Running), problems
	}
	return []plan.Step{step}, problems
}

// annotations returns the Pod annotations that trigger a rolling restart when the user's part of the Corefile changes.
// A custom Corefile may lack the reload plugin. Also, without a restart, an invalid line would go unnoticed until the
// last Pod with the previous configuration is gone, and cluster DNS would then be down. The generated part is reloaded
// without a restart.
func annotations(in component.Context) any {
	settings := in.Cluster.Addons.CoreDNS
	custom := string(in.Cluster.Corefile) + indented(settings.ExtraLines) + zoneBlocks(settings.Zones)
	if custom == "" {
		return nil
	}
	return map[string]string{"kubewright.dev/corefile": resource.DigestOf([]byte(custom))}
}

// addService adds the addresses of the DNS Service to the template values. kubeadm uses only an address of the primary
// IP family. In a dual-stack cluster our kubelets give Pods both addresses, so the Service needs both.
func addService(values map[string]any, addresses []netip.Addr) {
	values["address"] = nil
	values["addresses"] = nil
	values["families"] = nil
	values["policy"] = nil
	if len(addresses) > 0 {
		values["address"] = addresses[0]
	}
	// A single-stack Service leaves the other values unset.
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

	values["addresses"] = addresses
	values["families"] = families
	values["policy"] = "RequireDualStack"
}

// GuardAddress blocks a cluster file that would change the current cluster IPs of the DNS Service. The API server would
// reject only the Service, while the kubelets would point new Pods at an address where nothing answers.
func GuardAddress(c *cluster.Cluster, current []string) []plan.Finding {
	// If the cluster file sets kubelet.clusterDNS but no serviceAddress, the kubelets do not depend on the address of
	// the Service. A patch may also have set that address, so the wanted address is unknown.
	dns := c.Addons.CoreDNS
	kubeletsIgnoreService := dns.ServiceAddress == "" && len(c.Cluster.Kubelet.ClusterDNS) > 0
	if dns.Disabled || kubeletsIgnoreService {
		return nil
	}

	for _, wantedIP := range c.DNSServiceAddresses() {
		if currentIP := cluster.AddressInFamily(current, wantedIP); currentIP.IsValid() && currentIP != wantedIP {
			return []plan.Finding{{Severity: plan.Error,
				Message: fmt.Sprintf("the address of the Service kube-system/kube-dns cannot change from %s to %s: "+
					"a cluster IP is immutable, and running Pods keep it as their name server", currentIP, wantedIP),
				Remedy: fmt.Sprintf("Set addons.coreDNS.serviceAddress to %s. To move the Service despite a DNS "+
					"outage, delete it with kubectl, apply, and re-create all Pods", currentIP)}}
		}
	}
	return nil
}
