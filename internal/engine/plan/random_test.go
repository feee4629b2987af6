package plan

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func TestDigestIgnoresRandomContent(t *testing.T) {
	digest := func(content string, random bool) string {
		f := files.NewFile("/etc/password", content).AsSecret(true /* available */)
		f.Random = random
		steps := []Step{{StepID: StepID{Host: "a", Name: "login"}, Resources: []resource.Resource{f}}}
		found := new(Comparison).Compare(steps, resource.Observation{
			Resources: map[string]resource.Observed{f.ID().String(): {State: resource.Absent}}})
		p, err := Make(Input{Steps: steps, Hosts: []string{"a"}, Found: map[string]Difference{"a": found}})
		if err != nil {
			t.Fatal(err)
		}
		return p.Digest()
	}

	for _, random := range []bool{false, true} {
		if same := digest("one", random) == digest("two", random); same != random {
			t.Errorf("with Random = %t, plans with different content have the same digest: %t", random, same)
		}
	}
}
