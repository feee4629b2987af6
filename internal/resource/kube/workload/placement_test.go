package workload_test

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestPlacementReportFindsOnlyEditsThatExcludeNodes(t *testing.T) {
	const all = "tolerations: [{operator: Exists}]"
	const notM1 = `affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [
		{matchFields: [{key: metadata.name, operator: NotIn, values: [m1]}]}]}}}`
	const nothing = "[]"
	for name, c := range map[string]struct{ pod, manager, field, ignored, want string }{
		"unchanged":           {all, "kubewright", "tolerations", "", nothing},
		"our own selector":    {all + ", nodeSelector: {a: b}", "kubewright", "nodeSelector", "", nothing},
		"edited selector":     {all + ", nodeSelector: {a: b}", "kubectl", "nodeSelector", "", "[[nodeSelector] [m2]]"},
		"ignored selector":    {all + ", nodeSelector: {a: b}", "kubectl", "nodeSelector", "/spec/template", nothing},
		"edited affinity":     {all + ", " + notM1, "kubectl", "affinity", "", "[[affinity] [m1]]"},
		"harmless edit":       {"tolerations: [{key: t, operator: Exists}]", "kubectl", "tolerations", "", nothing},
		"edited tolerations":  {"tolerations: [{key: u}]", "kubectl", "tolerations", "", "[[tolerations] [m2]]"},
		"deleted tolerations": {"hostNetwork: true", "kubewright", "hostNetwork", "", "[[tolerations] [m2]]"},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(`{apiVersion: v1, kind: Node, metadata: {name: m1, labels: {a: b}}}`)
		a.Put(`{apiVersion: v1, kind: Node, metadata: {name: m2}, spec: {taints: [{key: t, effect: NoSchedule}]}}`)
		a.Put(fmt.Sprintf(`{apiVersion: apps/v1, kind: DaemonSet, spec: {template: {spec: {%s}}},
			metadata: {namespace: a, name: b, managedFields: [
				{manager: %s, fieldsV1: {"f:spec": {"f:template": {"f:spec": {"f:%s": {}}}}}}]}}`,
			c.pod, c.manager, c.field))

		placed := workload.Placed{ToleratesAll: true,
			Ref: kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "a", Name: "b"}}
		if c.ignored != "" {
			placed.Ignored = []string{c.ignored}
		}
		result, err := workload.PlacementReport{API: api, Workloads: []workload.Placed{placed}}.Look(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		var got []any
		for _, m := range result {
			got = append(got, m.Fields, m.Nodes)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: Look() = %v; want %s", name, got, c.want)
		}
	}
}

func TestPlacementReportFindsADeploymentThatOthersScaledToZero(t *testing.T) {
	for _, c := range []struct {
		replicas       int
		manager, field string
		want           int
	}{{0, "kubectl", "replicas", 1}, {0, "kubewright", "selector", 1}, {0, "kubewright", "replicas", 0},
		{5, "kubectl", "replicas", 0}} {
		a, env, api := kubeapitest.Start(t)
		a.Put(fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, spec: {replicas: %d}, metadata: {namespace: a,
			name: b, managedFields: [{manager: %s, fieldsV1: {"f:spec": {"f:%s": {}}}}]}}`,
			c.replicas, c.manager, c.field))

		placed := workload.Placed{Ref: kube.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "a", Name: "b"}}
		got, err := workload.PlacementReport{API: api, Workloads: []workload.Placed{placed}}.Look(t.Context(), env)
		if err != nil || len(got) != c.want {
			t.Errorf("with %+v, Look() = %v, %v; want %d workloads", c, got, err, c.want)
		}
	}
}
