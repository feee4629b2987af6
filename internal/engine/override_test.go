package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// --force overrides only the destructive effects in the plan that the user confirmed, not those in later plans.
func TestOverride(t *testing.T) {
	hard := plan.Finding{Message: "two clusters", Severity: plan.Error}
	many := plan.Finding{Message: "9 of 12 hosts leave", Severity: plan.Error, Loss: "all that is on them"}
	other := plan.Finding{Message: "a key goes", Severity: plan.Error, Loss: "Secrets"}
	for _, c := range []struct {
		force  bool
		agreed map[string]bool
		want   string
	}{
		{want: "two clusters blocks, 9 of 12 hosts leave blocks, a key goes blocks"},
		{force: true, want: "two clusters blocks, 9 of 12 hosts leave overridden, a key goes overridden"},
		{force: true, agreed: map[string]bool{},
			want: "two clusters blocks, 9 of 12 hosts leave blocks, a key goes blocks"},
		{force: true, agreed: map[string]bool{many.Loss: true},
			want: "two clusters blocks, 9 of 12 hosts leave overridden, a key goes blocks"},
	} {
		findings := override([]plan.Finding{hard, many, other}, condition.Allowed{All: c.force}, c.agreed)
		var got []string
		for _, p := range findings {
			got = append(got, fmt.Sprint(p.Message, map[bool]string{true: " blocks"}[p.Blocks()],
				map[bool]string{true: " overridden"}[p.Overridden()]))
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("with force %t, agreed to %v: %s; want %s", c.force, c.agreed, got, c.want)
		}
	}
}
