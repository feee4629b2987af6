package drain_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// requires returns a node selector term.
func requires(key, operator, values string) string {
	return fmt.Sprintf("{matchExpressions: [{key: %s, operator: %s, values: [%s]}]}", key, operator, values)
}

// putPodWithVolume stores the node m1, and its Pod db with a volume that has the given node selector terms.
func putPodWithVolume(a *kubetest.API, terms string) {
	a.Put(readyNode)
	a.Put(testPod("db", "StatefulSet", ", labels: {app: web}", ", volumes: [{name: a, persistentVolumeClaim: "+
		"{claimName: data}}, {name: b, persistentVolumeClaim: {claimName: deleted}}]"))
	a.Put("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: default, name: data}, " +
		"spec: {volumeName: pv1}}")
	a.Put("{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv1}, spec: {claimRef: {namespace: default, " +
		"name: data}, nodeAffinity: {required: {nodeSelectorTerms: [" + terms + "]}}}}")
}

func TestTiedVolumesAreNamed(t *testing.T) {
	const host, volume = "kubernetes.io/hostname", "pv1 (claim default/data)"
	for terms, tied := range map[string]bool{
		requires(host, "In", "m1"):                                          true,
		requires("topology.topolvm.io/node", "In", "m1"):                    true,
		"{matchFields: [{key: metadata.name, operator: In, values: [m1]}]}": true,
		requires(host, "In", "m1, m2"):                                      false,
		requires(host, "In", "m2") + ", " + requires(host, "In", "m1"):      false,
		requires(host, "NotIn", "m1"):                                       false,
		requires("topology.kubernetes.io/zone", "In", "east"):               false,
	} {
		a, env, api := kubeapitest.Start(t)
		putPodWithVolume(a, terms)
		d := drain.Drain{API: api, Node: "m1"}
		o, err := d.Observe(t.Context(), env)
		changes := resourcetest.FormatChanges(d.Diff(o))
		if err != nil || strings.Contains(changes, volume) != tied || strings.Contains(changes, "moved") == tied {
			t.Errorf("drain with %s: %v\n%s", terms, err, changes)
		}

		o, err = drain.NodeAbsent{API: api, Name: "m1"}.Observe(t.Context(), env)
		if err != nil || strings.Contains(o.Warning, volume) != tied {
			t.Errorf("removal with %s: %q, %v", terms, o.Warning, err)
		}
		found, err := drain.Report{API: api}.Look(t.Context(), env)
		if err != nil || strings.Contains(fmt.Sprint(found), volume) != tied {
			t.Errorf("report with %s: %v, %v", terms, found, err)
		}
	}
}

func TestDrainWithTiedVolume(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	terms := requires("kubernetes.io/hostname", "In", "m1")
	putPodWithVolume(a, terms)
	resourcetest.Settled(t, drain.Drain{API: api, Node: "m1"}, env) // it does not wait for a replacement

	putPodWithVolume(a, terms)
	a.Put(webBudget)
	err := resource.Ensure(t.Context(), env, drain.Drain{API: api, Node: "m1", Timeout: time.Second})
	if err == nil || !strings.Contains(err.Error(), "the Pod is tied to this node") {
		t.Errorf("with a budget: %v", err)
	}
}
