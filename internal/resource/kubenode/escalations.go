package kubenode

import "github.com/kubewright/kubewright/internal/resource"

// Escalation returns advice. The probes of the kubelet and of the runtime restart those services if they hang.
func (p Ready) Escalation(string) resource.Escalation {
	return resource.Escalation{Advice: `Check "kubectl describe node ` + p.Name + `", and "journalctl -u kubelet" ` +
		"on the host; " + resource.SeePlan}
}

// Escalation returns advice, because the kubelet already retries these Pods.
func (p CriticalPodsRun) Escalation(string) resource.Escalation {
	return resource.Escalation{Advice: `Check the events of those Pods with "kubectl describe pod", and ` +
		`"journalctl -u kubelet" on the host`}
}
