package component

import (
	_ "embed"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// OnlyObjects returns the resources that make a component consist of exactly these objects. The last one prunes.
func (c Context) OnlyObjects(name string, objects []kubeapi.Object) []resource.Resource {
	return c.ObjectSet(name, objects).Around(c.API, AsResources(objects)...)
}

// AsResources converts objects for use in plan.Step.Resources.
func AsResources(objects []kubeapi.Object) []resource.Resource {
	return lists.Map(objects, func(o kubeapi.Object) resource.Resource { return o })
}

// ObjectSet describes a component that consists of the given objects.
func (c Context) ObjectSet(name string, objects []kubeapi.Object) objectset.Component {
	set := objectset.Component{Name: name}
	for _, o := range objects {
		set.Declared = append(set.Declared, o.Ref())
	}
	if old := c.Stored.Inherited; old != nil && declares(old, name) {
		set.Inherited = unrecordedObjects(name)
	}
	return set
}

// declares reports whether a cluster file turns a component on, in the releases without ownership records. There,
// network.policy always meant Calico.
func declares(c *v1alpha1.Cluster, name string) bool {
	return map[string]bool{
		"cluster":        true,
		"kube-proxy":     !c.KubeProxy.Disabled,
		"pod-network":    c.Network.Plugin == v1alpha1.Flannel,
		"calico":         c.Network.Plugin == v1alpha1.Calico || c.Network.RequiresPolicies(),
		"dns":            !c.Addons.CoreDNS.Disabled,
		"metrics-server": !c.Addons.MetricsServer.Disabled,
		"local-storage":  c.Addons.LocalStorage.Enabled,
		"metallb":        c.Addons.LoadBalancer.Enabled(),
		"traefik":        c.Addons.Ingress.Enabled,
	}[name]
}

//go:embed unrecorded.txt
var unrecorded string

// unrecordedObjects returns the objects that the releases without ownership records could create for a component.
func unrecordedObjects(component string) (refs []kube.Ref) {
	for line := range strings.Lines(unrecorded) {
		if f := strings.Fields(line); len(f) > 0 && f[0] == component {
			refs = append(refs, kube.Ref{APIVersion: f[1], Kind: f[2], Namespace: strings.Trim(f[3], "-"), Name: f[4]})
		}
	}
	return refs
}
