package v1alpha1

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestApplicationProblems(t *testing.T) {
	manifest := func(fields string) string { return "manifests: [{name: a, path: a, " + fields + "}]\n" }
	chart := func(fields string) string { return "charts: [{name: c, " + fields + "}]\n" }
	const repository = "chart: c, repository: 'https://charts.example/x', "
	expectProblems(t, [][2]string{
		{manifest("after: [c], timeout: 90s, namespace: a") + chart("chart: ./c"), ""},
		{"manifests: [{name: a}]", "manifests[0].path: it is missing"},
		{"manifests: [{path: a}]", "manifests[0].name: it is missing"},
		{"manifests: [{name: My App, path: a}]", "a DNS label"},
		{"manifests: [{name: a, path: 'https://u:tiger@example.com/a.yaml'}]", "is a URL; download it first"},
		{"manifests: [{name: c, path: a}]\n" + chart("chart: c"),
			"f:9:17: charts[0].name: c is already the name of manif"},
		{"manifests: [" + strings.Repeat("{},", 201) + "]", "at most 200"},
		{manifest("provides: network") + "network: {plugin: none}", ""},
		{manifest("provides: network"), "manifests[0].provides: the cluster already has the network plugin flannel"},
		{chart("chart: c, provides: cloud-controller") + "cloudProvider: external", ""},
		{chart("chart: c, provides: cloud-controller"), "cloudProvider: external as well"},
		{manifest("provides: cni"), "network or cloud-controller"},
		{manifest("ports: [8472/udp, 1-65535/tcp]"), ""},
		{manifest("ports: [8472]"), "such as 8472/udp"},
		{manifest("ports: [0/tcp]"), "such as 8472/udp"},
		{manifest("ports: [65536/tcp]"), "such as 8472/udp"},
		{chart("chart: c, ports: [9-8/tcp]"), "charts[0].ports[0]"},
		{manifest("ports: [" + strings.Repeat("1/tcp,", 33) + "]"), "at most 32"},
		{manifest("namespace: A"), "a DNS label"},
		{manifest("timeout: 300"), "a duration from 1s to 2h"},
		{manifest("timeout: 0s"), "a duration from 1s to 2h"},
		{manifest("after: [ingress]"), `no manifest or chart "ingress"`},
		{manifest("after: [a]"), "cycle: a after a"},
		{manifest("after: [c]") + chart("chart: c, after: [a]"),
			"charts[0].after[0]: the order is a cycle: a after c after a"},
		{manifest("after: [c, c]") + chart("chart: c"), "given twice"},
		{"manifests: [{name: a, path: a, after: [b, c]}, {name: b, path: b, after: [c]}]\n" + chart("chart: c"), ""},
		{manifest("images: [nginx, 'localhost:5000/a/b_c:v1', 'a/b@sha256:" + strings.Repeat("0", 64) + "']"), ""},
		{manifest("images: ['https://quay.io/a']"), "expected an image such as"},
		{manifest("images: ['u:tiger@quay.io/a']"), "expected an image such as"},
		{"charts: [{name: " + strings.Repeat("a", 54) + ", chart: c}]", "at most 53"},
		{chart(""), "charts[0].chart: it is missing"},
		{chart("chart: c, version: 1.2.3"), "the chart is a local path"},
		{chart("chart: 'https://example.com/c.tgz'"), "is a URL"},
		{chart("chart: c, valuesFiles: ['']"), "it is empty"},
		{chart(repository + "version: v1.2.3-rc.1+up4"), ""},
		{chart(repository), "charts[0].version: it is missing"},
		{chart(repository + "version: 1.2"), "an exact version"},
		{chart(repository + "version: ^1.2.3"), "an exact version"},
		{chart("chart: x/c, repository: 'https://charts.example', version: 1.2.3"), "only the chart's name"},
		{chart("chart: c, repository: 'https://u:tiger@charts.example', version: 1.2.3"), "without credentials"},
		{chart("chart: c, repository: 'oci://r.example/x', version: 1.2.3"), "and no repository"},
		{chart("chart: 'oci://127.0.0.1:5000/x/c', version: 1.2.3"), ""},
		{chart("chart: 'oci://r.example/x/c:1.2.3', version: 1.2.3"), "with the tag in version"},
		{chart("chart: c, values: [a]"), "expected a map"},
		{"charts:\n- name: c\n  chart: c\n  values:\n    a: 1\n    b: !tiger x",
			"f:13:1: charts[0].values: the value has"},
	})
}

func TestChartValuesKeepHelmsTypes(t *testing.T) {
	c := mustParse(t, `charts:
- {name: a, chart: a, values: &shared {a: true, b: 3, c: "3", d: null, e: yes, f: "yes", g: [null], h: {}, i: "1\n2"}}
- {name: b, chart: a, values: *shared}
`)
	const want = `{"a":true,"b":3,"c":"3","d":null,"e":true,"f":"yes","g":[null],"h":{},"i":"1\n2"}`
	if len(c.Charts) != 2 {
		t.Fatalf("the file has %d charts; want 2", len(c.Charts))
	}
	for _, chart := range c.Charts {
		if got, err := json.Marshal(chart.Values); err != nil || string(got) != want {
			t.Errorf("values of chart %s = %s, %v; want %s", chart.Name, got, err, want)
		}
	}
}
