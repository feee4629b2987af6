package timesync

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component returns the time synchronization component. provides reports whether a bundle has packages for a host.
func Component(provides func(*bundle.Bundle, facts.Host) bool) component.Component {
	return component.Component{
		Name:          "time synchronization",
		PreparesHosts: true,
		Steps: func(c component.Context) ([]plan.Step, []plan.Finding) {
			return Steps(Input{Context: c, Provided: func(host string) bool {
				return provides(c.BundleOf(*c.Cluster.Host(host)), c.Hosts[host])
			}})
		},
		Probes:   probes,
		Ports:    ports,
		Packages: packages,
		Replaces: Replaces(),
	}
}

func ports(c component.Context, h v1alpha1.Host) []component.Port {
	if in := (Input{Context: c}); !in.isServer(h) {
		return nil
	}
	return []component.Port{{Protocol: "udp", Number: 123, Open: true}}
}

func packages(c component.Context, h v1alpha1.Host) []string {
	if in := (Input{Context: c}); !in.runs(c.Hosts[h.Name]) {
		return nil
	}
	return []string{"chrony"}
}

// probes returns the clock checks. No host facts are available here, so each host skips the check if Kubewright's
// chrony is not installed.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if c.TimeSync.Mode != chrony {
		return nil
	}
	in := Input{Context: component.Context{Cluster: c}}
	p := daemon{unit: Unit, client: client}.syncProbe(in.isServer(h))
	p.IfInstalled = true
	return []resource.Probe{p}
}
