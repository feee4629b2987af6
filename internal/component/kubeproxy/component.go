package kubeproxy

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component returns the kube-proxy component.
func Component() component.Component {
	return component.Component{
		Name:     "kube-proxy",
		Steps:    Steps,
		Ports:    ports,
		Images:   component.OnNodes("kube-proxy"),
		Rollouts: rollouts,
		Links:    []string{"kube-ipvs0"},
		Tables:   []string{"ip kube-proxy", "ip6 kube-proxy"},
		Chains:   []string{"KUBE-"}, // includes the kubelet's chains
	}
}

// ModeRecorder returns the component that records kube-proxy's default mode on the hosts.
func ModeRecorder() component.Component {
	return component.Component{Name: "default mode of kube-proxy", Steps: DefaultModeSteps, PreparesHosts: true}
}

// ports returns the ports for metrics, for health checks by external load balancers, and for NodePort Services. A
// replacement for kube-proxy also needs the NodePort range.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !in.Cluster.IsNode(h) {
		return nil
	}
	var list []component.Port
	if !in.Cluster.KubeProxy.Disabled {
		list = append(list, component.Metrics(10249, "kube-proxy", in.Cluster.KubeProxy.MetricsAddress),
			component.TCP(10256, "kube-proxy"))
	}

	if r, valid := in.Cluster.NodePortRange(); valid {
		for _, p := range []string{"tcp", "udp"} {
			list = append(list, component.Port{Protocol: p, Number: r.Base, Last: r.Base + r.Size - 1, Open: true})
		}
	}
	return list
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if c.KubeProxy.Disabled {
		return nil
	}
	return []workload.Rollout{{API: api, Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}}
}
