package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Component returns the kubelet component.
func Component() component.Component {
	return component.Component{
		Name:   "kubelet",
		Steps:  Steps,
		Ports:  ports,
		Probes: probes,
	}
}

// BinariesComponent returns the component that installs the Kubernetes binaries, which need no running cluster.
func BinariesComponent() component.Component {
	return component.Component{Name: "Kubernetes binaries", Steps: ProgramSteps, PreparesHosts: true}
}

// ports returns the kubelet's health port and its port for logs, exec and metrics. The latter is not opened for a
// standalone kubelet, which has no remote clients.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !in.Cluster.HasKubelet(h) {
		return nil
	}
	return []component.Port{component.LocalTCP(10248, "kubelet"),
		{Protocol: "tcp", Number: 10250, Process: "kubelet", Open: in.Cluster.IsNode(h)}}
}

func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !c.HasKubelet(h) {
		return nil
	}
	return []resource.Probe{systemd.UnitActive{Name: unit},
		systemd.HTTPAnswers{Name: "kubelet", URL: "http://127.0.0.1:10248/healthz",
			Recovery: systemd.Recovery{Restart: systemd.Restart(unit)}}}
}
