package dns

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestOnlyAnUpdatedCorefileIsTried(t *testing.T) {
	steps, _ := Steps(input(t, "addons: {coreDNS: {extraLines: whoami}}\n", nil))
	config := resource.ID{Kind: "object", Name: "ConfigMap kube-system/coredns"}
	s := &plan.StepChange{Step: steps[0], Changes: []plan.ResourceChange{{Resource: config, Action: plan.Update}}}
	if trial, port := Trial(s); trial == nil || port != 53 || !strings.Contains(trial.Data["Corefile"], "whoami") {
		t.Errorf("got %+v on port %d", trial, port)
	}
	s.Changes[0].Resource.Name = "Deployment kube-system/coredns"
	if trial, _ := Trial(s); trial != nil {
		t.Error("an unchanged Corefile is tried")
	}
}
