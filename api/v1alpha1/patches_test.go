package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestMistakesInPatchesAndZonesAreRejected(t *testing.T) {
	patch := func(s string) string { return "patches: [{target: {kind: Deployment, name: coredns}, " + s + "}]" }
	dns := func(s string) string { return "addons: {nodeLocalDNS: {enabled: true}, coreDNS: {" + s + "}}" }
	const valid = "<nil>"
	for _, c := range [][2]string{
		{patch("patch: {spec: {a: null}}, jsonPatch: [{op: add, path: /a/-, value: null}], ignore: [/a/0/b]"), valid},
		{"patches: [{ignore: [/a]}]", "patches[0].target.kind: it is missing"},
		{patch("patch: {}"), "it changes nothing"},
		{patch("patch: text"), "expected a map"},
		{patch("jsonPatch: [{op: copy, from: /a, path: /b}]"), `jsonPatch[0].op: "copy" is invalid`},
		{patch("jsonPatch: [{op: add, path: /a}]"), "expected [op path value]"},
		{patch("ignore: [spec.replicas]"), "a JSON pointer"},
		{patch("ignore: [/spec/ports/0]"), "a whole list"},
		{dns(`extraLines: "log . \"a { b\" # {\nhosts {\n}"`), valid},
		{dns(`zones: [{name: consul, upstream: ["10.0.0.9:8600", "[fd00::9]:53", "fd00::9"]}]`), valid},
		{dns(`extraLines: "}\nother {"`), "braces do not match"},
		{dns("extraLines: log, corefile: Corefile"), "only the default Corefile"},
		{dns("zones: [{name: local, upstream: [10.0.0.9]}]"), "queries for Services"},
		{dns("zones: [{name: svc.cluster.local, upstream: [10.0.0.9]}]"), "queries for Services"},
		{dns("zones: [{name: a, extraLines: log}, {name: a, extraLines: log}]"), "listed twice"},
		{dns("zones: [{name: a}]"), "cannot answer"},
		{dns(`zones: [{name: a, upstream: ["169.254.20.10:53"]}]`), "would create a loop"},
	} {
		if _, err := Parse("cluster.yaml", []byte(small+c[0])); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
}
