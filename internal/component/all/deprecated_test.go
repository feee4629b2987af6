package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestDeprecatedFeaturesAreNotedOnce(t *testing.T) {
	const ipvs = "kubeProxy: {mode: ipvs}\n"
	for name, c := range map[string]struct {
		settings string
		cgroup   int
		want     []string
	}{
		"neither":   {cgroup: 2},
		"IPVS":      {settings: ipvs, cgroup: 2, want: []string{"kube-proxy's ipvs mode"}},
		"cgroup v1": {cgroup: 1, want: []string{"cgroup v1"}},
		"both":      {settings: ipvs, cgroup: 1, want: []string{"kube-proxy's ipvs mode", "cgroup v1"}},
	} {
		topology := alltest.Topologies(t)["running, nothing changes"]
		topology.File += c.settings
		in := topology.Input(t)
		for host, f := range in.Hosts {
			f.Cgroup = c.cgroup
			in.Hosts[host] = f
		}

		_, findings := all.Standard(clustertest.Everything())(in)
		var got []string
		for _, f := range lists.Filter(findings, func(f plan.Finding) bool { return f.Is(condition.Deprecated) }) {
			subject, _, _ := strings.Cut(f.Message, " is deprecated")
			got = append(got, subject)
			if subject == "cgroup v1" && !strings.Contains(f.Remedy, `"kubewright node reboot NAME"`) {
				t.Errorf("%s: the remedy is %q; want a reboot command that names a host", name, f.Remedy)
			}
			if f.Blocks() || f.Harmless() {
				t.Errorf("%s: got %+v; want a note with a remedy", name, f)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: noted %q; want %q", name, got, c.want)
		}
	}
}
