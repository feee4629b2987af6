package hostprep

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

func TestHostsThatDoNotSuitTheBundleAreReported(t *testing.T) {
	const crash = "segmentation fault"
	for name, c := range map[string]struct {
		file string
		part bundle.Part
		host facts.Host
		text string
		want bool
	}{
		"nft works":      {text: crash},
		"nft crashes":    {host: facts.Host{NftCrashes: true}, text: crash, want: true},
		"nft is unused":  {file: "kubeProxy: {mode: iptables}\n", host: facts.Host{NftCrashes: true}, text: crash},
		"upstream's nft": {part: bundle.Part{Verified: "digests"}, host: facts.Host{NftCrashes: true}, text: crash},
	} {
		b := testBundle()
		b.Parts = append(b.Parts, c.part)
		found := problems(component.Context{Cluster: load(t, c.file), Bundle: bundle.NewSet(b),
			Hosts: map[string]facts.Host{"w1": c.host}})
		if strings.Contains(fmt.Sprint(found), c.text) != c.want {
			t.Errorf("%s: got %v; want a finding with %q: %t", name, found, c.text, c.want)
		}
	}
}
