// Package monitoring lets Prometheus read what the components of a host serve on loopback, through a HAProxy that asks
// for a password and passes on nothing but requests for metrics. It decides by the model and the bundle, and does
// nothing itself.
package monitoring

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Component is the metrics proxy.
func Component() component.Component {
	return component.Component{Steps: Steps, Ports: ports, Probes: probes}
}

// wanted says whether a host has the proxy.
func wanted(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Monitoring.Wanted() && len(sources(c, h)) > 0
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !wanted(in.Cluster, h) {
		return nil
	}
	return []component.Port{component.TCP(v1alpha1.MonitoringPort, "haproxy")}
}

func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !wanted(c, h) {
		return nil
	}
	return []resource.Probe{systemd.UnitActive{Name: Unit},
		systemd.HTTPAnswers{Name: Step, URL: "http://" + address(h) + "/healthz"}}
}
