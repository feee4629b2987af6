package plan

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

func TestARevertedChangeWarnsWithoutChangingTheDigest(t *testing.T) {
	o := kubeapi.Object{Object: []byte(`{"kind": "ConfigMap", "metadata": {"name": "coredns"}}`)}
	steps := []Step{{StepID: StepID{Host: "a", Name: "CoreDNS"}, Resources: []resource.Resource{o}}}
	planFor := func(managers string) *Plan {
		d := new(Comparison).Compare(steps, resource.Observation{Resources: map[string]resource.Observed{
			o.ID().String(): {State: resource.Present,
				Details: []byte(`[{"path": "data.Corefile", "old": "a", "new": "b", "reverts": [` +
					managers + `]}]`)}}})
		p, err := Make(Input{Steps: steps, Hosts: []string{"a"}, Found: map[string]Difference{"a": d}})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	manual, ordinary := planFor(`"kubectl-edit"`), planFor("")
	if len(manual.Warnings()) != 1 || len(ordinary.Warnings()) != 0 || manual.Digest() != ordinary.Digest() {
		t.Errorf("got the warnings %v and %v, or different digests", manual.Warnings(), ordinary.Warnings())
	}
	text, err := json.Marshal(manual)
	for _, want := range []string{`"reason":"ManualChange"`, `"reverts":["kubectl-edit"]`, "coreDNS.extraLines"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the plan lacks %s: %s, %v", want, text, err)
		}
	}
}
