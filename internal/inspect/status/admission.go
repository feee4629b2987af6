package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// addAdmissionFindings reports the Pods that were rejected in dry runs, with one error for all namespaces that share a
// cause. A policy or quota that denies the sample Pod is doing its job, so a denial is reported only for the Pods of
// Kubewright's workloads.
func (c *checker) addAdmissionFindings() {
	var outages []admissionOutage
	for _, rejected := range c.rejected {
		hooks := c.webhooksBehind(rejected.Condition, kubehealth.CreatePods)
		switch {
		case rejected.Reason == condition.WebhookFailed || (rejected.Reason == condition.NoResponse && len(hooks) > 0):
			outages = addOutage(outages, c.webhookOutage(rejected, hooks), rejected.Namespace)
		case rejected.Reason == condition.PolicyBroken:
			outages = addOutage(outages, admissionOutage{reason: rejected.Reason, cause: ": " + rejected.Message,
				remedy: "Create the parameters of that admission policy, or delete its binding"}, rejected.Namespace)
		case rejected.Reason == condition.NoResponse || rejected.Reason == condition.NotChecked:
			c.incomplete = rejected.Message // the dry run gave no result
		case rejected.Reason == condition.DependencyMissing:
			c.addDependencyFinding(rejected)
		case rejected.Reason == condition.Denied && rejected.Workload != "":
			deniedBy := ""
			if len(hooks) > 0 {
				deniedBy = " by " + c.blame(hooks)
			}
			c.warn(condition.Denied, "",
				fmt.Sprintf("a new Pod of %s would be denied%s: %s", rejected.Workload, deniedBy, rejected.Message),
				"Exempt the namespace "+rejected.Namespace+
					" from that policy, or Pods that are deleted cannot be replaced")
		}
	}

	for _, outage := range outages {
		message := fmt.Sprintf("new Pods in %s %s are rejected%s%s",
			words.Plural(len(outage.namespaces), "namespace", "namespaces"), words.Join(outage.namespaces, maxListed),
			outage.cause,
			outage.detail)
		c.failWith("", blockedBy(outage.hooks, outage.reason, strings.Join(outage.namespaces, ","), message),
			outage.remedy)
	}
}

// admissionOutage is a fault that rejects Pods regardless of their content.
type admissionOutage struct {
	// cause and detail continue the sentence "new Pods are rejected". The detail may vary between requests.
	cause, detail string
	remedy        string
	namespaces    []string
	reason        condition.Reason
	hooks         []kubehealth.Webhook
}

// addOutage adds a namespace to the outage with the same cause, or adds the outage.
func addOutage(outages []admissionOutage, o admissionOutage, namespace string) []admissionOutage {
	i := slices.IndexFunc(outages, func(known admissionOutage) bool { return known.cause == o.cause })
	if i < 0 {
		i = len(outages)
		outages = append(outages, o)
	}
	if !slices.Contains(outages[i].namespaces, namespace) {
		outages[i].namespaces = append(outages[i].namespaces, namespace)
	}
	return outages
}

func (c *checker) webhookOutage(p kubehealth.RejectedPod, hooks []kubehealth.Webhook) admissionOutage {
	if len(hooks) == 0 {
		return admissionOutage{reason: condition.WebhookFailed, cause: " by a webhook", detail: ": " + p.Message,
			remedy: "Repair the webhook's server. \"kubectl get validatingwebhookconfigurations," +
				"mutatingwebhookconfigurations\" lists the configurations"}
	}
	return admissionOutage{reason: condition.WebhookFailed, cause: " by " + c.blame(hooks), detail: ": " + p.Message,
		hooks: hooks, remedy: webhookRemedy(hooks)}
}

// addDependencyFinding reports a missing ServiceAccount or PriorityClass. It skips other namespaces than the built-in
// ones, which may have been created a moment ago.
func (c *checker) addDependencyFinding(p kubehealth.RejectedPod) {
	p.Subject = p.Namespace
	switch {
	case p.Workload != "":
		c.failWith("", p.Prefixed("new Pods of "+p.Workload+" are rejected: "),
			"Run \"kubewright apply\" to restore the workload and the objects that it needs. If its "+
				"ServiceAccount was missing, then delete its Pods, whose tokens are no longer valid")
	case p.Namespace == "default" || p.Namespace == "kube-system":
		c.failWith("", p.Prefixed("new Pods in namespace "+p.Namespace+" are rejected: "),
			"The controller manager creates the ServiceAccount default; "+c.leaderLog(controllerManager)+
				" shows why it does not")
	}
}

// addWorkloadFindings reports workloads whose Pods are not being created. A controller keeps its last failure for up to
// 17 minutes after the cause is gone, so a failure is an error only if it names a webhook that still cannot be called.
func (c *checker) addWorkloadFindings() {
	var unprocessed []string
	var failing []kubehealth.BlockedWorkload
	for _, w := range c.blocked {
		hooks := c.webhooksNamedIn(w.Failure)
		switch {
		case w.Unready: // addUnreadyFinding reports these
		case w.Failure == "": // no controller has processed the workload
			unprocessed = append(unprocessed, w.Ref.String())
		case len(hooks) == 0 || !isDead(hooks[0]): // the cause may be gone, so the failure is only a warning
			failing = append(failing, w)
		case !c.blamed[configurationOf(hooks[0])]: // no earlier finding names this webhook
			message := fmt.Sprintf("%s cannot create Pods because of %s: %s", w.Ref, c.blame(hooks), w.Failure)
			c.failWith("", blockedBy(hooks, condition.WebhookFailed, w.Ref.String(), message), webhookRemedy(hooks))
		}
	}

	// A new leader may simply not have reached these workloads yet.
	if len(unprocessed) > 0 && c.hasSettledLeader(controllerManager) {
		c.fail(condition.NotProcessed, "",
			"the controller manager has a leader, but has not processed "+words.Join(unprocessed, maxListed),
			"Check that controllerManager.extraArgs does not disable the deployment controller; "+
				c.leaderLog(controllerManager)+" shows its errors")
	}

	addEach(c, condition.PodCreationFailed, "workloads cannot create Pods", failing,
		func(w kubehealth.BlockedWorkload) {
			c.warnWith("", condition.Newf(condition.PodCreationFailed, w.Ref.String(),
				"%s cannot create Pods (FailedCreate): %s", w.Ref, w.Failure),
				fmt.Sprintf("Remove that cause. The controller retries within 17 minutes, or at once after "+
					"\"kubectl -n %s rollout restart %s %s\"", w.Ref.Namespace, strings.ToLower(w.Ref.Kind),
					w.Ref.Name))
		})
	c.addUnreadyFinding()
}

// addUnreadyFinding names the user's workloads that have no ready replica. It only warns, because the cause is usually
// in the application.
func (c *checker) addUnreadyFinding() {
	var unready []kube.Ref
	managed := c.ownWorkloads()
	for _, w := range c.blocked {
		if w.Unready && !slices.Contains(managed, w.Ref) {
			unready = append(unready, w.Ref)
		}
	}
	if len(unready) == 0 {
		return
	}

	remedy := `"kubectl -n ` + unready[0].Namespace + ` describe pods" shows why`
	if slices.ContainsFunc(unready, func(r kube.Ref) bool { return r.Namespace != unready[0].Namespace }) {
		remedy += ", and likewise for the other namespaces"
	}
	c.warn(condition.NoReadyReplica, "", words.Join(words.Strings(unready), maxListed)+
		words.Plural(len(unready), " has", " have")+" no ready replica", remedy)
}
