package plan_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

func TestRemovalsRollUnlessTheyAreBookkeeping(t *testing.T) {
	planOf := func(rollout string, orphan resource.ID) *plan.Plan {
		in := plan.Input{Hosts: []string{"w1", "w2"}, Groups: []plan.Group{{Name: "workers", AtOnce: 1}}}
		observed := map[string]resource.Observation{}
		for _, h := range in.Hosts {
			in.Steps = append(in.Steps, plan.Step{StepID: id(h, "a"), Disruption: plan.Disruption{Rollout: rollout}})
			observed[h] = resource.Observation{Removals: []resource.ID{orphan}}
		}
		in.Found = compared(in.Steps, observed)
		p, err := plan.Make(in)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	const says = "2 to remove, rolling\n  Rolling changes reach one host first, then 1 of the workers at a time.\n"
	for orphan, rolls := range map[resource.ID]bool{
		files.File{Path: "/etc/ssh/sshd_config.d/a.conf"}.ID(): true,
		files.File{Path: resource.Dir + "/record"}.ID():        false,
		files.OwnProgram{Path: "/usr/local/bin/a"}.ID():        false,
	} {
		p, parallel := planOf("workers", orphan), planOf("", orphan)
		if got := text(t, p, plan.TextOptions{}); strings.Contains(got, says) != rolls {
			t.Errorf("%s rolls: want %t, got\n%s", orphan, rolls, got)
		}
		if p.Digest() != parallel.Digest() || p.Counts() != parallel.Counts() {
			t.Errorf("%s: rolling changes the digest or the counts", orphan)
		}
	}
}
