package clusterfile

import (
	"reflect"
	"strings"
	"testing"
)

func TestValues(t *testing.T) {
	got, err := Values([]byte("a: &a {mode: 0600, version: 1.10, switch: on, count: 25, 7: true}\nb: {<<: *a}\n"))
	each := map[string]any{"mode": "0600", "version": "1.10", "switch": "on", "count": 25, "7": true}
	if err != nil || !reflect.DeepEqual(got, map[string]any{"a": each, "b": each}) {
		t.Errorf("Values() = %#v, %v; want %#v under both a and b", got, err, each)
	}
}

func TestEditsKeepUnquotedScalars(t *testing.T) {
	const labels = "labels: {a: 0600, b: 1.10, c: on, d: 1e3, e: 0x1F}"
	const file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\nhosts:\n" +
		"- {name: 01, address: 192.0.2.1, roles: [control-plane]}\n" +
		"- {name: \"w[1-3]\", address: \"192.0.2.[11-13]\", roles: [worker], " + labels + "}\n"
	made, err := Set("f", []byte(file), "encryption.generation", 2)
	if err != nil || !strings.HasPrefix(string(made), file) {
		t.Errorf("after Set: %s%v", made, err)
	}
	made, err = Remove("f", made, "w2")
	if err != nil || strings.Count(string(made), labels) != 2 {
		t.Errorf("after splitting a range: %s%v", made, err)
	}
}
