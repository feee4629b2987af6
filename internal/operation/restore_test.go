package operation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// etcd revisions never decrease, even if an old backup is restored after a newer backup.
func TestBump(t *testing.T) {
	now := time.Date(2026, 12, 20, 13, 0, 0, 0, time.UTC)
	latest := int64(0)
	for _, of := range []int64{400, 400, 90_000, 0} { // 0 stands for the revision reached after the last restore
		now = now.Add(time.Minute)
		revision := of
		if of == 0 {
			revision = latest
		}
		restored := revision + revisionBump(revision, now)
		if restored <= latest {
			t.Errorf("a backup at revision %d is restored as %d, but the cluster had already reached %d", revision,
				restored, latest)
		}
		latest = restored + 50_000 // simulate 50,000 writes in the minute after the restore
	}
	if got := revisionBump(7, time.Unix(0, 0)); got != minRevisionBump {
		t.Errorf("with a wrong clock, the revision is raised by %d", got)
	}
}

func TestClosure(t *testing.T) {
	step := func(name string, after ...string) plan.Step {
		s := plan.Step{StepID: plan.StepID{Host: "m1", Name: name}, Group: "g"}
		for _, a := range after {
			s.Requires = append(s.Requires, plan.After(plan.StepID{Host: "m1", Name: a}))
		}
		return s
	}
	var names []string
	for _, s := range withPrerequisites([]plan.Step{step("a"), step("b", "a"), step("addon", "api"),
		step("api", "b", "c"),
		step("c", "a")}, []plan.StepID{{Host: "m1", Name: "api"}}) {
		if names = append(names, s.Name); s.Group != "" {
			t.Errorf("%s is still in group %s", s.Name, s.Group)
		}
	}
	if !slices.Equal(names, []string{"a", "b", "api", "c"}) {
		t.Errorf("got steps %v", names)
	}
}

// An unfinished restore blocks all other changes, and is the only finding in the status.
func TestInterruptedRestore(t *testing.T) {
	w := status.newWorld(t)
	f := w.hosts["cp2"]
	f.Kubernetes.Restoring = &facts.Restoring{ID: "1", Backup: "prod-1"}
	w.hosts["cp2"] = f
	w.stopAPI()
	s := w.look()
	if s.Healthy || len(s.Findings) != 1 ||
		!strings.Contains(s.Findings[0].Message, "from backup prod-1 was interrupted") {
		t.Errorf("got findings %+v", s.Findings)
	}
}
