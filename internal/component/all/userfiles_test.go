package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

func TestOwnFilesAreNotTheUsers(t *testing.T) {
	for _, c := range []struct {
		path string
		ours resource.Resource
		free bool
	}{
		{"/etc/a", files.NewFile("/etc/a", "ours"), false},
		{"/etc/a", files.NewFile("/etc/b", "ours"), true},
		{"/etc/a", files.Link{Path: "/etc/a", Target: "/b"}, false},
		{"/etc/a", files.Directory{Path: "/etc/a"}, false},
		{"/etc/a/b", files.Directory{Path: "/etc/a"}, true},
		{"/etc/a", files.Block{Path: "/etc/a", Name: "x"}, false},
		{"/etc/a", kernel.SysctlFile{Path: "/etc/a"}, false},
		{"/opt/cni", files.Program{Name: "cni", Path: "/opt/cni", Commands: []string{"bridge"}}, false},
		{"/opt/bridge", files.Program{Name: "cni", Path: "/opt/cni", Commands: []string{"bridge"}}, false},
		{protocol.InventoryFile, files.NewFile("/etc/b", "ours"), false},
		{resource.Dir + "/x", files.NewFile("/etc/b", "ours"), false},
	} {
		for _, first := range []bool{true, false} {
			m := clustertest.Model(t)
			m.Files = []cluster.File{{File: v1alpha1.File{Path: c.path}}, {File: v1alpha1.File{Path: "/etc/mine"}}}
			mine := files.File{Path: "/etc/mine", Owner: "root"}
			steps := []plan.Step{
				{StepID: plan.StepID{Host: "c1", Name: hostprep.Step},
					Resources: []resource.Resource{files.File{Path: c.path, Owner: "root"}, mine}},
				{StepID: plan.StepID{Host: "c1", Name: "ours"}, Resources: []resource.Resource{c.ours}},
				{StepID: plan.StepID{Host: "c2", Name: hostprep.Step}, Resources: []resource.Resource{mine}},
			}

			if !first {
				slices.Reverse(steps)
			}
			steps, problems := all.DropConflictingFiles(m, steps)
			left := map[string]int{}
			for _, s := range steps {
				left[s.Host+" "+s.Name] = len(s.Resources)
			}

			users := 1
			told := 1
			if c.free {
				users = 2
				told = 0
			}
			if left["c1 ours"] != 1 || left["c1 "+hostprep.Step] != users || left["c2 "+hostprep.Step] != 1 ||
				len(problems) != told {
				t.Errorf("file %s and %s leave %v, %v; want %d user's files on c1, 1 of the rest, %d findings", c.path,
					c.ours.ID(), left, problems, users, told)
			}

			if told == 1 && len(problems) == 1 && (problems[0].Host != "c1" || !problems[0].Blocks() ||
				!strings.Contains(problems[0].Message, c.path)) {
				t.Errorf("file %s and %s give %+v; want a blocker on c1 that names the file", c.path, c.ours.ID(),
					problems[0])
			}
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
		}
	}
}
