// Package policy plans the enforcement of NetworkPolicies beside flannel and the routed plugin: whether to enforce
// them, the DaemonSet that does, and its removal. Calico belongs to package network. The package derives steps from the
// cluster model and the bundle and performs no I/O.
package policy

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// name is the name of the enforcer's DaemonSet, and the short name of its image.
const name = "kubewright-policy"

// healthPort is the port of the enforcer's health endpoint, on the loopback interface of nodes.
const healthPort = 10262

// Component returns the component that carries out a decision in the API.
func Component(d Decision) component.Component {
	return component.Component{
		Name:     "NetworkPolicies",
		Steps:    d.steps,
		Ports:    ports,
		Images:   component.On(runsEnforcer, name),
		Rollouts: rollouts,
		Tables:   podnetwork.PolicyTables(),
	}
}

// HostComponent returns the component that prepares hosts for the built-in enforcer.
func HostComponent(d Decision) component.Component {
	return component.Component{Name: "NetworkPolicies on hosts", Steps: d.hostSteps, PreparesHosts: true}
}

func runsEnforcer(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Enforcer() == cluster.BuiltInEnforcer && c.IsNode(h)
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !runsEnforcer(in.Cluster, h) {
		return nil
	}
	return []component.Port{component.LocalTCP(healthPort, name[:15])} // the kernel truncates the names of processes
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if c.Enforcer() != cluster.BuiltInEnforcer {
		return nil
	}
	return []workload.Rollout{{API: api, Kind: "DaemonSet", Namespace: "kube-system", Name: name}}
}
