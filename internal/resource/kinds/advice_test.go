package kinds_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

func TestFailedPullLeadsToRegistries(t *testing.T) {
	for _, p := range []resource.Probe{helm.Ready{}, objectset.Ready{}} {
		for reason, pull := range map[condition.Reason]bool{condition.ImagePullFailed: true,
			condition.Starting: false} {
			got := p.Escalation(condition.Condition{Reason: reason}).Advice
			if strings.Contains(got, "bundle collect") != pull || strings.Contains(got, "timeout") == pull {
				t.Errorf("%T advises for %s: %s", p, reason, got)
			}
		}
	}
}
