package status

import (
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestOSUpdateThatNeedsARebootIsAWarning(t *testing.T) {
	w := newWorld(t)
	updated := w.hosts["w1"]
	updated.Reboot.Needed = true
	w.hosts["w1"] = updated
	s := w.look()

	got := lists.Filter(s.Findings, func(f plan.Finding) bool { return f.Is(condition.NeedsReboot) })
	if !s.Healthy || len(got) != 1 || got[0].Host != "w1" || got[0].Severity != plan.Warning {
		t.Errorf("healthy is %t, with the findings %+v; want a healthy cluster and a warning about w1", s.Healthy, got)
	}
}
