package v1alpha1

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestShorthandsEqualTheirLongForms(t *testing.T) {
	const patch = "patches:\n- target: {kind: Deployment, name: coredns}\n  "
	files := includable{"a": "include: b", "b": patch + "patch: |\n    spec: {replicas: 3}"}
	for _, c := range [][2]string{
		{"include: a", patch + "patch: {spec: {replicas: 3}}"},
		{patch + "patch: |-\n    - op: remove\n      path: /a", patch + "jsonPatch: [{op: remove, path: /a}]"},
		{"patches:\n- &p {target: {kind: A, name: a}, patch: 'b: 1'}\n- {<<: *p, target: {kind: A, name: b}}",
			"patches:\n- {target: {kind: A, name: a}, patch: {b: 1}}\n- {target: {kind: A, name: b}, patch: {b: 1}}"},
		{"  taints: [a.b/c=true:NoSchedule, d:NoExecute]",
			"  taints: [{key: a.b/c, value: true, effect: NoSchedule}, {key: d, effect: NoExecute}]"},
		{"certificates: {validity: 365d, authorityValidity: 3650d}", ""},
		{"upgrade: {soak: 1d12h}\netcd: {compactionRetention: 1d1s}",
			"upgrade: {soak: 36h}\netcd: {compactionRetention: 24h0m1s}"},
		{"pools: [{name: &d 1d, rollout: {drainTimeout: *d, canaryPause: 0.5d}, labels: {a: *d}}]",
			"pools: [{name: 1d, rollout: {drainTimeout: 24h, canaryPause: 12h}, labels: {a: 1d}}]"},
	} {
		got, err := files.parse(small + c[0])
		want, _ := files.parse(small + c[1])
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", c[0], got, err, want)
		}
	}
}

func TestWrongTerraformOutputNamesTheFix(t *testing.T) {
	for _, c := range [][2]string{
		{`{"hosts": {"sensitive": false, "type": [], "value": {}}}`, "one output"},
		{`[{"name": "w1"}]`, `under the key "hosts"`},
		{`"{\"hosts\":[]}"`, "-raw NAME"},
		{"{\n  \"hosts\" = [\n  ]\n}", "-json NAME"},
		{"hosts = tolist([\n])", "-json NAME"},
	} {
		if _, err := (includable{"a": c[0]}).parse(small + "include: a"); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
}
