package report

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestObstaclesAreGroupedByHost(t *testing.T) {
	var out strings.Builder
	err := Obstacles(&out, []plan.Finding{{Host: "a", Severity: plan.Error, Message: "lost", Remedy: "Keep it"},
		{Message: "guessed"}, {Host: "b", Severity: plan.Error, Message: "lost", Remedy: "Keep it"}})
	const want = "1 warning:\n  cluster: guessed\n\n1 obstacle:\n  a, b: lost\n    Keep it\n\n"
	if err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}
