package status

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestEndOfLifeIsOnlyAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		minor    string
		daysLeft int
		want     string
	}{
		"far away":        {minor: "v1.37", daysLeft: 91},
		"near":            {minor: "v1.37", daysLeft: 90, want: "Kubernetes v1.37 reaches its end of life on "},
		"past":            {minor: "v1.37", daysLeft: -1, want: "Kubernetes v1.37 reached its end of life on "},
		"another version": {minor: "v1.36", daysLeft: -1},
	} {
		w := newWorld(t)
		end := statusNow.AddDate(0, 0, c.daysLeft)
		w.endsOfLife = map[string]time.Time{c.minor: end}
		s := w.look()

		got, warned := lists.Find(s.Findings, func(f plan.Finding) bool { return f.Is(condition.EndOfLife) })
		if !s.Healthy || warned != (c.want != "") {
			t.Errorf("%s: healthy is %t, with the findings %+v; want a healthy cluster and %q", name, s.Healthy,
				s.Findings, c.want)
		}
		if want := c.want + end.Format(time.DateOnly); warned && !strings.HasPrefix(got.Message, want) {
			t.Errorf("%s: the warning is %q; want %q", name, got.Message, want)
		}
	}
}
