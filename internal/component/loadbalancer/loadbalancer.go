// Package loadbalancer plans a highly available API endpoint for workers and users. It runs HAProxy in front of all API
// servers, either on each worker's loopback interface or on several hosts that share a virtual IP. It can also generate
// the configuration for an external load balancer. It derives steps from the cluster model and performs no I/O.
package loadbalancer

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step is the name of the step on each host.
const Step = "endpoint"

// hostsBlock names the lines of /etc/hosts that hold the endpoint's address.
const hostsBlock = "endpoint"

// Steps returns a step for each reachable host that runs or uses a load balancer, and the findings that block the
// virtual IP. In a new cluster the steps do not check that an API server responds, because none is running yet.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	vipAvailable := held(in)
	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered || (!in.Cluster.Balancer(h) && !in.Cluster.UsesLoadBalancer(h)) {
			continue
		}

		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
			Disruption: plan.Disruption{Group: cluster.GroupOf(h), Rollout: in.Rollout(h)}}
		if in.Cluster.Balancer(h) { // the host runs HAProxy
			s.Resources = []resource.Resource{files.Directory{Path: "/etc/kubewright"}}
			s.Ensures = []resource.Probe{systemd.UnitActive{Name: Unit}}
		}
		if in.Cluster.HoldsVIP(h) {
			s.Rollout = "" // VRRP peers must reload together: with different settings, several claim the address
			s.Resources = append(s.Resources, vipResources(in, h, f)...)
			s.Ensures = append(s.Ensures, systemd.UnitActive{Name: RulesUnit}, systemd.UnitActive{Name: AddressUnit})
		}

		// Resources are removed in reverse order. HAProxy must close its connections while the host still has the
		// virtual IP, or clients would hang for 45 s.
		if in.Cluster.Balancer(h) {
			s.Resources = append(s.Resources, balancer(in, h)...)
		}
		if in.Cluster.UsesLoadBalancer(h) {
			s.Resources = append(s.Resources, endpointHosts(in, h)...)
			// A keepalived that is no longer wanted on another host is removed only after this step.
			s.Replaces = []resource.ID{systemd.Unit{Name: AddressUnit}.ID()}
			if !transition.StopsAPIServer(in, h.Name) {
				// If the endpoint's address in /etc/hosts changes, the former address may go away, which disconnects
				// the workers that are not reconfigured too.
				s.Disconnects = files.Block{Name: hostsBlock, Path: "/etc/hosts"}.ID()
			}
		}

		s.Needs = needs(in, h)
		s.Provides = append(provides(in, h, vipAvailable), keyuse.Goal(in, h))
		steps = append(steps, s)
	}
	return steps, problems(in)
}

// endpointHosts returns the /etc/hosts entries for the endpoint name on a host that uses a load balancer. In a running
// cluster they are written only once an API server responds at the new address, and the host keeps the old entry until
// then. Host-network Pods are updated too, before the old path is removed. If the name resolves through DNS there is no
// entry, and an existing one is removed before those Pods are updated.
func endpointHosts(in component.Context, h v1alpha1.Host) []resource.Resource {
	c := in.Cluster
	addresses := c.EndpointAddresses(h)
	var text strings.Builder
	for _, a := range addresses {
		fmt.Fprintf(&text, "%s %s\n", a, c.Endpoint.Name)
	}

	block := files.Block{Name: hostsBlock, Text: text.String()}
	firstAddress := "" // stays empty if the name resolves through DNS
	probeAddress := c.PublicAddress()
	if len(addresses) > 0 {
		firstAddress = addresses[0]
		probeAddress = net.JoinHostPort(addresses[0], strconv.Itoa(c.Cluster.APIServer.Port))
	}
	if in.Running {
		probe := apiProbe(c, "the API", probeAddress)
		block.Once = &probe // write the block only once the probe passes
	}
	return append(files.HostsBlocks(block, in.Hosts[h.Name].HostsTemplate),
		container.HostsCopies{Addresses: map[string]string{c.Endpoint.Name: firstAddress}})
}

// balancer returns the resources that run HAProxy on a host.
func balancer(in component.Context, h v1alpha1.Host) []resource.Resource {
	c := in.Cluster
	p := programOf(in, h, "haproxy")
	restartOn := []resource.Resource{files.NewFile("/etc/systemd/system/"+Unit, service(c, h, p))}
	if c.HoldsVIP(h) && c.Endpoint.Keepalived.Statistics.Wanted() {
		password := files.NewFile(passwordPath, environment(c.StatisticsPassword))
		password = password.AsSecret(c.Has(cluster.StatisticsLogin))
		restartOn = append(restartOn, password)
	}

	config := haproxyConfig(c, h)
	// HAProxy reads the CAs only with its configuration. Add a comment that changes whenever a rotation changes the
	// trusted CAs, to trigger a reload.
	if mark := in.Keys.Accepts(rotation.Kubernetes); mark != "" {
		config += "\n# CAs: " + mark + "\n"
	}
	return p.unitResources(Unit, files.NewFile(configPath, config), restartOn...)
}

// Probes returns checks that the load balancer on h is running and can reach an API server. On a host that can hold the
// virtual IP they also check keepalived and its nftables rules.
func Probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	probes := []resource.Probe{systemd.UnitActive{Name: Unit}}
	if c.LocalBalancer(h) {
		probes = append(probes, apiProbe(c, "endpoint", net.JoinHostPort(c.Loopback()[0],
			strconv.Itoa(c.Cluster.APIServer.Port))))
	}
	if c.HoldsVIP(h) {
		probes = append(probes, systemd.UnitActive{Name: AddressUnit}, systemd.HTTPAnswers{Name: "balancer",
			URL: "http://" + healthAddress + "/readyz", Recovery: systemd.Recovery{Advice: backendAdvice}},
			firewall.NftablesTables{Unit: RulesUnit, Tables: tables(c)})
	}
	return probes
}

// EndpointProbe returns a check that one of the cluster's API servers responds at the endpoint's public address. The
// endpoint must have such an address.
func EndpointProbe(c *cluster.Cluster) systemd.HTTPAnswers {
	return apiProbe(c, c.PublicAddress(), c.PublicAddress())
}

// apiProbe returns a readiness check of the API at address. It verifies the certificate against the endpoint name,
// which every API server certificate has contained since the cluster was created.
func apiProbe(c *cluster.Cluster, who, address string) systemd.HTTPAnswers {
	return systemd.HTTPAnswers{Name: who, URL: "https://" + address + c.Health("/readyz"), CA: caPath,
		ServerName: c.Endpoint.Name, Recovery: systemd.Recovery{Advice: backendAdvice}}
}

// backendAdvice is the advice for a running load balancer through which no API server responds. HAProxy has a watchdog
// that ends it if it hangs, and the check of its unit detects a suspended process, so a restart would not help.
const backendAdvice = "Check that an API server is ready and that no firewall blocks its port; \"journalctl -u " +
	"kubewright-endpoint\" on the host shows which API servers the load balancer reaches"
