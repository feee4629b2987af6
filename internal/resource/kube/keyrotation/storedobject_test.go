package keyrotation

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestStoredObjects(t *testing.T) {
	builtIn := map[string]schema.GroupVersionResource{}
	for name := range strings.FieldsSeq("secrets nodes services endpoints replicationcontrollers deployments.apps " +
		"ingresses.networking.k8s.io") {
		r := schema.ParseGroupResource(name)
		builtIn[r.Resource] = r.WithVersion("v1")
	}

	const marker = "k8s:enc:secretbox:v1:key-1:"
	for _, key := range []string{"masterleases/10.0.0.1", "peerserverleases/a", "ranges/servicenodeports"} {
		for value, want := range map[string]bool{"plain": false, marker: false, "k8s:enc:aescbc:v1:old:": true} {
			if storedAt("/r/", "/r/"+key, builtIn).stale([]byte(value), marker, []string{"*.*"}) != want {
				t.Errorf("%s with %q: stale %t", key, value, !want)
			}
		}
	}

	for _, c := range []struct{ key, name, in, notIn string }{
		{"secrets/a/b", "secrets a/b", "secrets", "secrets.example.com"},
		{"minions/n", "nodes n", "*.", "*.apps"},
		{"services/specs/a/b", "services a/b", "services", "endpoints"},
		{"services/endpoints/a/b", "endpoints a/b", "endpoints", "services"},
		{"controllers/a/b", "replicationcontrollers a/b", "replicationcontrollers", "controllers"},
		{"ingress/a/b", "ingresses.networking.k8s.io a/b", "ingresses.networking.k8s.io", "*."},
		{"deployments/a/b", "deployments.apps a/b", "*.apps", "deployments"},
		{"example.com/secrets/b", "secrets.example.com b", "*.example.com", "secrets"},
		{"unserved/a/b", "/r/unserved/a/b", "*.*", "secrets"},
	} {
		o := storedAt("/r/", "/r/"+c.key, builtIn)
		if o.String() != c.name {
			t.Errorf("%s is %s", c.key, o)
		}

		// The values are whether the object is stale if its resource is encrypted, if another resource is, and if
		// encryption is off.
		for value, want := range map[string][3]bool{
			"plain": {true, false, false}, marker + "x": {false, true, true},
			"k8s:enc:secretbox:v1:key-10:x": {true, true, true},
		} {
			if got := [3]bool{o.stale([]byte(value), marker, []string{c.in}),
				o.stale([]byte(value), marker, []string{c.notIn}),
				o.stale([]byte(value), "", []string{c.in})}; got != want {
				t.Errorf("%s with %q: stale %v, want %v", c.key, value, got, want)
			}
		}
	}
}
