package kubenode

import (
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Escalation returns advice. The probes of the kubelet and of the runtime restart those services if they hang.
func (p Ready) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: `Check "kubectl describe node ` + p.Name + `", and "journalctl -u kubelet" ` +
		"on the host", SeePlan: true}
}

// Escalation returns advice, because the kubelet already retries these Pods.
func (p CriticalPodsRun) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: `Check the events of those Pods with "kubectl describe pod", and ` +
		`"journalctl -u kubelet" on the host`}
}
