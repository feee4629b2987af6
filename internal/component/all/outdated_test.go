package all_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestOnlyNewClustersAreWarnedOfOutdatedComponents(t *testing.T) {
	const policy = "network: {policy: true, calico: {typha: 1}}\n"
	for name, c := range map[string]struct {
		settings, calico, want string
		running                bool
	}{
		"defaults":       {calico: "v3.28.5"},
		"CRI-O":          {settings: "runtime: {name: cri-o}\n", want: "the bundled CRI-O v1.34.0"},
		"Calico":         {settings: policy, calico: "v3.28.5", want: "the bundled Calico v3.28.5"},
		"a newer Calico": {settings: policy, calico: "v3.31.6"},
		"running":        {settings: policy, calico: "v3.28.5", running: true},
	} {
		b := clustertest.WithOptional(clustertest.Everything())
		b.Parts = append([]bundle.Part{{Component: "calico", Version: c.calico},
			{Component: "cri-o", Version: "v1.34.0"}}, b.Parts...)
		recorded := alltest.Topologies(t)["running, nothing changes"]
		recorded.File += c.settings
		if !c.running {
			recorded.Is = nil
		}

		_, findings := all.Standard(b)(recorded.Input(t))
		got := ""
		for _, f := range findings {
			if subject, _, found := strings.Cut(f.Message, " is outdated"); found && !f.Blocks() {
				got += subject
			}
		}

		if got != c.want {
			t.Errorf("%s: warned of %q, want %q", name, got, c.want)
		}
	}
}
