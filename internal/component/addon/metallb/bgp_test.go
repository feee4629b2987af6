package metallb

import (
	"reflect"
	"slices"

	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	layer2 = addonstest.ControlPlane + `- {name: w1, address: 10.0.0.21, roles: [worker], pool: edge}
- {name: w2, address: 10.0.0.22, roles: [worker], labels: {topology.kubernetes.io/zone: b}}
pools: [{name: edge}]
addons:
  loadBalancer:
    addresses: [203.0.113.1-203.0.113.6, 203.0.113.16/28]
`
	withBGP = layer2 + `    bgpPeers:
    - {address: 10.0.0.1, routerASN: 64500, clusterASN: 4200000000, passwordFile: password}
    - {address: 10.0.0.2, routerASN: 64512, clusterASN: 64512, pool: edge, holdTime: 1m}
    - {address: 10.0.0.3, routerASN: 64500, clusterASN: 64512, zone: b}
`
)

func resourcesOf(t *testing.T, in component.Context) []resource.Resource {
	t.Helper()
	steps, findings := Steps(in)
	if len(steps) != 1 || len(findings) > 0 {
		t.Fatalf("Steps() returned %d steps and %v; want one step", len(steps), findings)
	}
	return steps[0].Resources
}

// The golden file has only the resources that BGP adds or changes, so it shows that no Pod restarts.
func TestBGPOnlyAddsObjects(t *testing.T) {
	in := addonstest.Input(t, withBGP)
	in.Cluster.BGPPasswords = map[string]string{"10.0.0.1": "tiger"}
	steps, findings := Steps(in)

	before := resourcesOf(t, addonstest.Input(t, layer2))
	steps[0].Resources = slices.DeleteFunc(steps[0].Resources, func(r resource.Resource) bool {
		_, isObject := r.(kubeapi.Object)
		unchanged := slices.ContainsFunc(before, func(old resource.Resource) bool { return reflect.DeepEqual(old, r) })
		return unchanged || (!isObject && r.ID().Kind != "bgp-routers")
	})
	addonstest.Golden(t, "bgp", steps, findings)
}

func TestPasswordThatWasNotReadIsKept(t *testing.T) {
	const name = "Secret metallb-system/router-10.0.0.1"
	secret, _ := lists.Find(resourcesOf(t, addonstest.Input(t, withBGP)),
		func(r resource.Resource) bool { return r.ID().Name == name })
	if object, _ := secret.(kubeapi.Object); !slices.Equal(object.Ignored, []string{"/data/password"}) {
		t.Errorf("%s ignores %q; want its password", name, object.Ignored)
	}
}
