// Package loadbalancer gives workers and users a way to the API that no single machine's death closes: a HAProxy in
// front of all API servers, on loopback of each worker, or on several hosts one of which holds a virtual IP; or a
// configuration for a load balancer of the user's. It decides by the model and does nothing itself.
package loadbalancer

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/rotation"
)

// Step is the name of the step on each host.
const Step = "endpoint"

// Steps are a step for each host that answered and has a load balancer or is led to one, and what blocks a virtual IP.
// In a new cluster, whether an API server answers through a load balancer is not theirs to say: there is none yet.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	held := held(in)
	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered || !in.Cluster.Balancer(h) && !in.Cluster.UsesLoadBalancer(h) {
			continue
		}
		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Group: cluster.GroupOf(h)}
		if in.Cluster.Balancer(h) {
			s.Resources, s.Ensures = []resource.Resource{files.Directory{Path: "/etc/kubewright"}},
				[]resource.Probe{systemd.UnitActive{Name: Unit}}
		}
		if in.Cluster.HoldsVIP(h) {
			s.Resources = append(s.Resources, holder(in, h, f)...)
			s.Ensures = append(s.Ensures, systemd.UnitActive{Name: RulesUnit}, systemd.UnitActive{Name: AddressUnit})
		}
		// what comes last goes first: it ends connections while there is an address to say so from, or clients would
		// wait for 45 s
		if in.Cluster.Balancer(h) {
			s.Resources = append(s.Resources, balancer(in, h)...)
		}
		if in.Cluster.UsesLoadBalancer(h) {
			s.Resources = append(s.Resources, name(in, h)...)
			s.Replaces = []resource.ID{systemd.Unit{Name: AddressUnit}.ID()}
		}
		s.Needs, s.Provides = needs(in, h), append(provides(in, h, held), in.KeysInUse(h))
		steps = append(steps, s)
	}
	return steps, problems(in)
}

// name is what a host that is led to the API knows it by. In a running cluster it comes once an API server answers
// there: until then, the host finds one where it did before. Pods that share the host's network are told of it, too,
// before the old way goes. Where name servers know the API there is no line, and one that was there has to go before
// them.
func name(in component.Context, h v1alpha1.Host) []resource.Resource {
	c := in.Cluster
	addresses := c.EndpointAddresses(h)
	var text strings.Builder
	for _, a := range addresses {
		fmt.Fprintf(&text, "%s %s\n", a, c.Endpoint.Name)
	}
	b, first, at := files.Block{Name: "endpoint", Text: text.String()}, "", c.PublicAddress()
	if len(addresses) > 0 {
		first, at = addresses[0], net.JoinHostPort(addresses[0], strconv.Itoa(c.Cluster.APIServer.Port))
	}
	if in.Running {
		way := answers(c, "the API", at)
		b.Once = &way
	}
	return append(files.HostsBlocks(b, in.Hosts[h.Name].HostsTemplate),
		container.HostsCopies{Addresses: map[string]string{c.Endpoint.Name: first}})
}

// balancer is what a HAProxy is on a host.
func balancer(in component.Context, h v1alpha1.Host) []resource.Resource {
	c, p := in.Cluster, programOf(in, "haproxy")
	restartOn := []resource.Resource{files.NewFile("/etc/systemd/system/"+Unit, service(c, h, p))}
	if c.HoldsVIP(h) && c.Endpoint.Keepalived.Statistics.Wanted() {
		password := files.NewFile(passwordPath, environment(c.StatisticsPassword))
		password.Mode, password.Secret = 0o600, true
		restartOn = append(restartOn, password)
	}
	config := haproxyConfig(c, h)
	if mark := in.Keys.Accepts(rotation.Kubernetes); mark != "" { // it reads the CAs with its configuration
		config += "\n# CAs: " + mark + "\n"
	}
	return p.runs(Unit, files.NewFile(configPath, config), restartOn...)
}

// Probes ask whether the load balancer of a host runs, and whether an API server answers through it; of one that may
// hold the virtual IP, also whether it takes part in that.
func Probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	probes := []resource.Probe{systemd.UnitActive{Name: Unit}}
	if c.LocalBalancer(h) {
		probes = append(probes, answers(c, "endpoint", net.JoinHostPort(c.Loopback()[0],
			strconv.Itoa(c.Cluster.APIServer.Port))))
	}
	if c.HoldsVIP(h) {
		probes = append(probes, systemd.UnitActive{Name: AddressUnit}, systemd.HTTPAnswers{Name: "balancer",
			URL: "http://" + healthAddress + "/readyz"},
			kernel.NftablesTables{Unit: RulesUnit, Tables: tables(c)})
	}
	return probes
}

// Way asks whether an API server of the cluster answers at the endpoint's own address, which has to have one.
func Way(c *cluster.Cluster) systemd.HTTPAnswers {
	return answers(c, c.PublicAddress(), c.PublicAddress())
}

// answers asks for an API server by the name that is in all certificates from the first day, whatever the address.
func answers(c *cluster.Cluster, who, address string) systemd.HTTPAnswers {
	return systemd.HTTPAnswers{Name: who, URL: "https://" + address + c.Health("/readyz"), CA: caPath,
		ServerName: c.Endpoint.Name}
}
