package upgrade_test

import (
	"errors"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

func TestPreview(t *testing.T) {
	const mib = 1 << 20
	var bundles []*bundle.Bundle
	for _, v := range []string{"v1.37.3", "v1.37.1", "v1.36.8"} {
		bundles = append(bundles, &bundle.Bundle{Kubernetes: v, Platform: "linux/amd64",
			Parts: []bundle.Part{{Kind: bundle.Image,
				Blobs: []bundle.Blob{{Digest: v1.Hash{Hex: "shared"}, Size: 10 * mib},
					{Digest: v1.Hash{Hex: v}, Size: 25 * mib}},
			}}})
	}

	disk := kernel.RoomReport{}.ID()
	nodes := kubenode.NodesReport{}.ID()
	free := func(n uint64) []measure.Room { return []measure.Room{{Dir: "/d", Size: 1000 * mib, Free: n * mib}} }
	for _, c := range []struct {
		name, from string
		report     resource.ID // the report from cp1
		finds      any
		says       string
	}{
		{"no upgrade", "v1.37.3", disk, free(1), ""},
		{"enough space", "v1.37.1", disk, free(251), ""},
		{"too little", "v1.37.1", disk, free(249), "need about 100MiB in /d, which leaves less than 15 %"},
		{"no bundle for the old version", "v1.37.0", disk, free(251), "need about 140MiB"},
		{"the report fails", "v1.37.1", disk, errors.New("I/O error"), "could not run: I/O error"},
		{"within the skew", "v1.36.8", nodes, []kubenode.NodeFound{{Name: "x", Kubelet: "v1.34.0"}}, ""},
		{"a foreign node", "v1.36.8", nodes, []kubenode.NodeFound{{Name: "x", Kubelet: "v1.33.9"}},
			"x is not in the cluster file, so its kubelet stays at v1.33.9"},
		{"several foreign nodes", "v1.36.8", nodes,
			[]kubenode.NodeFound{{Name: "x", Kubelet: "v1.33.9"}, {Name: "y", Kubelet: "v1.33.9"}},
			"behind v1.37.3; the same applies to y"},
		{"a host that is off", "v1.36.8", nodes, []kubenode.NodeFound{{Name: "w1", Kubelet: "v1.33.9"}},
			"w1 is unreachable"},
		{"two budgets", "v1.36.8", drain.EvictionsReport{}.ID(),
			[]drain.Obstacle{{Cause: "budgets overlap", Pods: "a/p"}}, "budgets overlap; affected Pods: a/p"},
		{"a removed API", "v1.36.8", kubeapi.EndingAPIsReport{}.ID(),
			[]kubeapi.EndingAPI{{Name: "a", Removed: "1.37", By: []string{"ci"}}, {Name: "b", Removed: "1.38"}},
			"a is still in use, but Kubernetes 1.37 no longer serves it: used by ci"},
	} {
		v := upgrade.Preview{State: stateOf(runningAt(t, c.from, "")), To: "v1.37.3",
			Found: map[string]resource.Found{}}
		v.Bundles = bundles
		delete(v.Hosts, "w1")
		for host, reports := range v.Reports() {
			var found resource.Found
			for _, r := range reports {
				found.Add(r.ID(), nil, nil)
			}
			if err, _ := c.finds.(error); host == "cp1" {
				found.Add(c.report, c.finds, err)
			}
			v.Found[host] = found
		}

		got := v.Findings()
		if (c.says == "" && len(got) > 0) ||
			(c.says != "" && (len(got) != 1 || !strings.Contains(got[0].Message, c.says))) {
			t.Errorf("%s: got %+v; want %q", c.name, got, c.says)
		}
	}
}

func TestUnknownSkewOfASkippedWorkerBlocks(t *testing.T) {
	for _, skipped := range []facts.Skipped{nil, {{Host: "w1", Reason: facts.SkipExcluded}}} {
		v := upgrade.Preview{State: stateOf(runningAt(t, "v1.36.8", "")), To: "v1.37.3", Skipped: skipped,
			Lost: map[string]string{"cp1": "it timed out"}}
		if got := clustertest.Blocking(v.Findings()); (len(got) > 0) != (skipped != nil) {
			t.Errorf("with the skipped workers %v: got %q", skipped, got)
		}
	}
}

func TestRemovedAPIBlocksOnlyTheStartOfAnUpgrade(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*upgrade.State)
		blocks  bool
	}{
		"before the upgrade": {func(*upgrade.State) {}, true},
		"one API server is upgraded": {func(s *upgrade.State) {
			s.Hosts["cp2"].Kubernetes.Manifests["kube-apiserver.yaml"] = "kube-apiserver:v1.37.3"
		}, false},
		"a restore":  {func(s *upgrade.State) { s.Restoring = true }, false},
		"a rollback": {func(s *upgrade.State) { s.RollingBack = true }, false},
	} {
		v := upgrade.Preview{State: stateOf(runningAt(t, "v1.36.8", "")), To: "v1.37.3"}
		c.prepare(&v.State)
		var found resource.Found
		found.Add(kubeapi.EndingAPIsReport{}.ID(), []kubeapi.EndingAPI{{Name: "a", Removed: "1.37"}}, nil)
		v.Found = map[string]resource.Found{"cp1": found}

		got := v.Findings()[0]
		if got.Reason != condition.RemovedAPI || got.Blocks() != c.blocks || got.Override().Severity != plan.Risky {
			t.Errorf("%s: got %+v; want a RemovedAPI that blocks until --allow: %t", name, got, c.blocks)
		}
	}
}
