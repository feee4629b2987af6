package drain_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// A reboot removes only its own cordon, and an apply does not remove it.
func TestCordonOfAReboot(t *testing.T) {
	for _, c := range []struct {
		name, node           string
		userCordons, staysOn bool
	}{
		{name: "not cordoned before", node: free},
		{name: "cordoned before", node: cordoned, staysOn: true},
		{name: "cordoned by the user meanwhile", node: free, userCordons: true, staysOn: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(c.node)
			isCordoned := func() bool {
				is, _, _ := unstructured.NestedBool(a.Object(kube.NodeRef("m1")).Object, "spec", "unschedulable")
				return is
			}

			resourcetest.Settled(t, drain.Drain{API: api, Node: "m1", Reboot: true}, env)
			resourcetest.Settled(t, kubenode.Node{API: api, Name: "m1"}, env)
			if !isCordoned() {
				t.Fatal("the node is not cordoned after the drain and an apply")
			}

			if c.userCordons {
				resourcetest.Settled(t, drain.Cordon{API: api, Node: "m1", Cordoned: true}, env)
			}
			resourcetest.Settled(t, drain.BackInService{API: api, Node: "m1", Request: "r1"}, env)
			if isCordoned() != c.staysOn {
				t.Errorf("cordoned at the end: %t", isCordoned())
			}
		})
	}
}
