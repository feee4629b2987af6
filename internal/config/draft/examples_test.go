package draft

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestExamplesAreValidWhenUncommented(t *testing.T) {
	for _, address := range []string{"192.0.2.11", "2001:db8::11"} {
		text, err := File(Input{Name: "prod", Hosts: []Host{{Address: address}}, Examples: true})
		if err != nil {
			t.Fatal(err)
		}
		head, rest, _ := strings.Cut(text, "\n\n")
		text = head + "\n" + regexp.MustCompile(`(?m)^#(\S|  )`).ReplaceAllString(rest, "$1")
		c, warnings, err := v1alpha1.ParseWithWarnings("cluster.yaml", []byte(text))
		if err != nil || len(warnings) > 0 {
			t.Fatalf("parsing the uncommented examples = %v, %v; want no error or warning:\n%s", err, warnings, text)
		}

		if a := c.Addons; !a.LocalStorage.Enabled || !a.LoadBalancer.Enabled() || !a.Ingress.Enabled ||
			len(c.Manifests) != 1 || len(c.Charts) != 1 {
			t.Errorf("an example is missing:\n%s", text)
		}
	}
}

func TestCompleteKeepsChartValues(t *testing.T) {
	text, err := File(Input{Name: "prod", Hosts: hosts(1)})
	if err != nil {
		t.Fatal(err)
	}
	text += `charts: [{name: a, chart: a, values: {a: "no", b: no, c: null, d: {}, e: "3", f: 3, "<<": "1.10"}}]`
	before, err := v1alpha1.Parse("cluster.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if text, err = Complete(before); err != nil {
		t.Fatal(err)
	}

	after, err := v1alpha1.Parse("printed", []byte(text))
	if err != nil || !reflect.DeepEqual(before.Charts, after.Charts) {
		t.Errorf("parsing the complete file = %v; want the charts %+v:\n%s", err, before.Charts, text)
	}
}
