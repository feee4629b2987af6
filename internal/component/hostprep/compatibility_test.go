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
	const crash, denied = "segmentation fault", "//&unconfined"
	program := func(b bundle.Blob) bundle.Part {
		b.MediaType = bundle.ProgramLayer
		return bundle.Part{Kind: bundle.Programs, Blobs: []bundle.Blob{b}}
	}

	older := program(bundle.Blob{Title: "containerd", Version: "v2.4.2"})
	fixed := program(bundle.Blob{Title: "containerd", Version: "v2.4.3"})
	kubelet := program(bundle.Blob{Title: "kubernetes+kubelet", Glibc: "2.34"})
	stacks := facts.Host{AppArmorStacks: true}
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

		"plain labels":     {part: older, text: denied},
		"older containerd": {part: older, host: stacks, text: denied, want: true},
		"fixed containerd": {part: fixed, host: stacks, text: denied},
		"CRI-O":            {file: "runtime: {name: cri-o}\n", part: fixed, host: stacks, text: denied, want: true},

		"older glibc":    {part: kubelet, host: facts.Host{Glibc: "2.28"}, text: "needs glibc 2.34", want: true},
		"same glibc":     {part: kubelet, host: facts.Host{Glibc: "2.34"}, text: "glibc"},
		"unknown glibc":  {part: kubelet, text: "glibc"},
		"static kubelet": {host: facts.Host{Glibc: "2.28"}, text: "glibc"},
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
