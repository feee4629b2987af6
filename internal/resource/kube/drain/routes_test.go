package drain_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestDrainWithdrawsRoutesOnlyWithBGP(t *testing.T) {
	for _, c := range []struct {
		drain drain.Drain
		want  string
	}{
		{drain.Drain{}, ""},
		{drain.Drain{BGP: bgpsession.Overview{InUse: true}}, "BGP routes: announced → withdrawn"},
		{drain.Drain{BGP: bgpsession.Overview{InUse: true}, CordonOnly: true}, "BGP routes: announced → withdrawn"},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(cordoned)
		d := c.drain
		d.API = api
		d.Node = "m1"
		o, err := d.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(d.Diff(o)); err != nil || got != c.want {
			t.Errorf("Diff() of %+v = %q, %v; want %q", c.drain, got, err, c.want)
		}

		if err := d.Apply(t.Context(), env, o); err != nil {
			t.Fatal(err)
		}
		resourcetest.Settled(t, d, env)
		if _, withdrawn := a.Object(m1).GetLabels()[kubenode.WithdrawnLabel]; withdrawn != d.BGP.InUse {
			t.Errorf("withdrawn = %t after %+v; want %t", withdrawn, c.drain, d.BGP.InUse)
		}
	}
}

func TestRoutesReturnWithTheUncordon(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	rebooting := strings.Replace(toLeave, "leaving", "rebooting", 1)
	for _, c := range []struct {
		name, node string
		resource   resource.Resource
		stays      bool
	}{
		{"uncordon", cordoned, drain.Cordon{API: api, Node: "m1"}, false},
		{"uncordon after kubectl's", free, drain.Cordon{API: api, Node: "m1"}, false},
		{"cordon", toLeave, drain.Cordon{API: api, Node: "m1", Cordoned: true}, true},
		{"apply after its drain", toLeave, kubenode.Node{API: api, Name: "m1"}, false},
		{"apply after kubectl's uncordon", free, kubenode.Node{API: api, Name: "m1"}, false},
		{"apply with a user's cordon", cordoned,
			kubenode.Node{API: api, Name: "m1", Labels: map[string]string{"a": "b"}}, true},
		{"reboot", rebooting, drain.BackInService{API: api, Node: "m1"}, false},
		{"reboot with a user's cordon", cordoned, drain.BackInService{API: api, Node: "m1", Request: "r"}, true},
	} {
		a.Put(strings.Replace(c.node, "name: m1", "name: m1, labels: {"+kubenode.WithdrawnLabel+": drained}", 1))
		o, err := c.resource.Observe(t.Context(), env)
		if err != nil || len(c.resource.Diff(o)) == 0 {
			t.Fatalf("%s: Observe() = %v, %v; want a change", c.name, o, err)
		}
		if err := c.resource.Apply(t.Context(), env, o); err != nil {
			t.Fatal(err)
		}

		resourcetest.Settled(t, c.resource, env)
		if _, stays := a.Object(m1).GetLabels()[kubenode.WithdrawnLabel]; stays != c.stays {
			t.Errorf("%s: the node is withdrawn: %t; want %t", c.name, stays, c.stays)
		}
	}
}

// The node has the only announcement of a Service until a replica has moved.
func TestEvictionsWaitForTheWithdrawal(t *testing.T) {
	const record = "{apiVersion: metallb.io/v1beta1, kind: ServiceBGPStatus, metadata: {name: m1, namespace: " +
		"metallb-system}, status: {node: m1, serviceNamespace: default, serviceName: web}}"
	for name, takesOver := range map[string]bool{"another node takes over": true, "no node takes over": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, env, api := kubeapitest.Start(t)
			a.Put("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: s}, spec: " +
				"{group: metallb.io, scope: Namespaced, names: {kind: ServiceBGPStatus, plural: servicebgpstatuses}, " +
				"versions: [{name: v1beta1, served: true, storage: true}]}}")
			a.Put(record)
			a.Put(readyNode)
			a.Put(strings.ReplaceAll(readyNode, "m1", "m2"))
			a.Put(testPod("a", "", "", ""))

			held := false
			env.Progress = func(why string) {
				if strings.Contains(why, "waits for the withdrawal") && a.Object(podRef("a")) != nil {
					held = true
				}
				if held && takesOver {
					a.Put(strings.ReplaceAll(record, "m1", "m2"))
				}
			}
			d := drain.Drain{API: api, Node: "m1", BGP: bgpsession.Overview{InUse: true}}
			err := d.Apply(t.Context(), env, resource.Observed{})
			if err != nil || !held || a.Object(podRef("a")) != nil {
				t.Errorf("Apply() = %v, and held the Pod: %t; want it held, and then evicted", err, held)
			}
			if _, withdrawn := a.Object(m1).GetLabels()[kubenode.WithdrawnLabel]; withdrawn != takesOver {
				t.Errorf("withdrawn = %t; want %t", withdrawn, takesOver)
			}
		})
	}
}
