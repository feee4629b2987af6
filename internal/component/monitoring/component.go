// Package monitoring plans a proxy through which Prometheus scrapes the metrics that components serve on loopback. The
// proxy is an HAProxy that requires a password and forwards only metrics requests. One of its sources is Kubewright's
// own exporter. The package derives steps from the cluster model and the bundle and performs no I/O.
package monitoring

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Component returns the metrics proxy component.
func Component() component.Component {
	return component.Component{Name: "metrics proxy", Steps: Steps, Ports: ports, Probes: probes}
}

// wanted reports whether h runs the metrics proxy.
func wanted(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Monitoring.Wanted() && len(sources(c, h)) > 0
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !wanted(in.Cluster, h) {
		return nil
	}
	list := []component.Port{component.TCP(v1alpha1.MonitoringPort, "haproxy")}
	if runsExporter(in.Cluster, h) {
		list = append(list, component.LocalTCP(v1alpha1.ExporterPort, "kubewright-expo"))
	}
	return list
}

func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !wanted(c, h) {
		return nil
	}
	list := proxyProbes(h)
	if runsExporter(c, h) {
		list = append(list, systemd.UnitActive{Name: ExporterUnit})
	}
	return list
}

func proxyProbes(h v1alpha1.Host) []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: Unit},
		systemd.HTTPAnswers{Name: Step, URL: "http://" + address(h) + "/healthz",
			Recovery: systemd.Recovery{Restart: systemd.Restart(Unit)}}}
}
