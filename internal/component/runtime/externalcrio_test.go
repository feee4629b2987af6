package runtime

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

const externalCRIO = "runtime: {name: cri-o, crio: {external: true}}\n"

func fitCRIO() facts.Host {
	return facts.Host{CRIO: facts.CRIO{External: true, Skopeo: true, Minor: "1.36", Root: podmanRoot,
		RunRoot: "/run/containers/storage", StorageDriver: "overlay", CgroupDriver: "systemd",
		PauseImage: "mirror.example/pause:3.8"}}
}

func TestExternalCRIONeedsNoOptionalComponent(t *testing.T) {
	in := crioContext(t, externalCRIO, fitCRIO())
	in.Bundle = bundle.NewSet(testBundle())
	steps, problems := Steps(in)
	plantest.Golden(t, "cri-o-external", steps, problems)
}

func TestUnfitCRIO(t *testing.T) {
	for _, c := range []struct {
		says, file, inUse string
		blocks            bool
		change            func(*facts.CRIO)
	}{
		{"has no crio.service", externalCRIO, "", true, func(c *facts.CRIO) { *c = facts.CRIO{} }},
		{"lacks skopeo", externalCRIO, "", true, func(c *facts.CRIO) { c.Skopeo = false }},
		{"driver cgroupfs", externalCRIO, "", true, func(c *facts.CRIO) { c.CgroupDriver = "cgroupfs" }},
		{"storage driver", externalCRIO, "", true, func(c *facts.CRIO) { c.StorageDriver = "btrfs" }},
		{"is not responding", externalCRIO, "cri-o", false, func(c *facts.CRIO) { c.Unreachable = "stopped" }},
		{"from the bundle", externalCRIO, "cri-o", true, func(c *facts.CRIO) { *c = facts.CRIO{Bundled: true} }},
		{"its own CRI-O", "runtime: {name: cri-o}", "cri-o", true, func(c *facts.CRIO) { c.Unreachable = "stopped" }},
		{"cannot be migrated", externalCRIO, "containerd", true, func(*facts.CRIO) {}},
		{"cannot be migrated", "", "cri-o", true, func(*facts.CRIO) {}},
	} {
		f := fitCRIO()
		f.Kubernetes.Runtime = c.inUse
		c.change(&f.CRIO)
		_, got := Steps(crioContext(t, c.file, f))
		if !slices.ContainsFunc(got, func(f plan.Finding) bool {
			return f.Blocks() == c.blocks && strings.Contains(f.Message, c.says)
		}) {
			t.Errorf("%s, blocks %v: got %+v", c.says, c.blocks, got)
		}
	}
}

func TestOnlyTheBundledCRIOIsRestarted(t *testing.T) {
	for file, want := range map[string]bool{externalCRIO: false, "runtime: {name: cri-o}": true} {
		restarts := slices.ContainsFunc(engineOf(load(t, file).Cluster.Runtime).ensures, func(p resource.Probe) bool {
			answers, is := p.(container.RuntimeAnswers)
			return is && answers.Escalation(condition.Condition{}).Fix != nil
		})
		if restarts != want {
			t.Errorf("%s: restarts is %t", file, restarts)
		}
	}
}
