package gather

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// runtimeStore inspects the store of the runtime that the kubelet uses.
func (g *gatherer) runtimeStore(k facts.Kubernetes) (store facts.RuntimeStore) {
	if k.Runtime == v1alpha1.Containerd {
		if k.RuntimeRoot == "" { // apply first restores the configuration
			return store
		}
		return containerd.InspectStore(g.ctx, g.env, k.RuntimeRoot)
	}
	for _, unit := range facts.RuntimeNamed(k.Runtime).Units() {
		if k.RuntimeDown && store.Damage == "" {
			store.Damage = container.LoggedCorruption(g.ctx, g.env, unit)
		}
	}
	return store
}
