package workload

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// failedCreate is the reason that a controller reports if it cannot create a Pod.
const failedCreate = "FailedCreate"

// causeTime is the time limit of each query that only adds a cause to a reason.
const causeTime = time.Second

// Escalation returns what apply does if the probe keeps failing with the condition c. Apply can wake a controller that
// is backing off, and continue a rollout that dead nodes have stalled. For causes that only the user can remove, the
// result is advice.
func (p Rollout) Escalation(c condition.Condition) resource.Escalation {
	switch c.Reason {
	case condition.PodsRejected:
		return resource.Escalation{Advice: "Repair or remove what rejects the Pods, or exempt namespace " +
			p.Namespace + " from it"}
	case condition.HostPortsTaken:
		return resource.Escalation{Advice: "Move the Pods that hold the host ports to other ports or nodes"}
	case condition.NoExternalAddress:
		return resource.Escalation{Advice: "Check that MetalLB runs, and that addons.loadBalancer.addresses has a " +
			"free address for the Service"}
	case condition.PodCreationFailed:
		return resource.Escalation{Action: "make the controller retry creating the Pods",
			Fix: RolloutRetried{Of: p}, After: 10 * time.Second, Routine: true}
	}
	return resource.Escalation{Action: "replace the outdated Pods if dead nodes stall the rollout",
		Fix: RolloutNotStalled{Of: p}, After: 75 * time.Second, Routine: true}
}

// withCauses returns a failed condition whose message is why, followed by what keeps the workload's Pods from being
// created, becoming ready or terminating. If several causes apply, the condition's reason is that of the first:
// rejected Pods, taken host ports, a failed creation, or a Pod that is not ready. A query that fails only omits detail.
func (p Rollout) withCauses(ctx context.Context, c *kube.Client, why string, workload *unstructured.Unstructured,
	pods []*corev1.Pod, now time.Time) condition.Condition {
	var reason condition.Reason
	var peers []string // the names of the webhook, policy or nodes that are involved in the failure
	clusterIsNew := p.API.New
	if lacksPods(workload) && !clusterIsNew {
		limited, cancel := context.WithTimeout(ctx, causeTime)
		defer cancel()
		if refusal, _ := c.ReplacementRefusal(limited, workload); refusal != nil {
			why += "; new Pods are rejected by " + refusal.String()
			reason = condition.PodsRejected
			peers = []string{refusal.Name}
		}
	}

	var objects []kube.Ref // the objects whose events are quoted
	trouble, crashed := podTrouble(pods)
	if trouble.Failed() {
		why += "; " + trouble.Message + p.crashLog(ctx, c, crashed)
		objects = append(objects, kube.PodRef(p.Namespace, crashed.pod))
		// Only egress policies can keep a Pod from becoming ready, because its kubelet's probes always pass.
		pod, found := lists.Find(pods, func(pod *corev1.Pod) bool { return pod.Name == crashed.pod })
		if found && pod.Status.Phase == corev1.PodRunning {
			why = c.ExplainIsolation(ctx, why, pod, kube.Egress)
		}
	}

	if trouble.Is(condition.HostPortsTaken) {
		reason = cmp.Or(reason, condition.HostPortsTaken)
		limited, cancel := context.WithTimeout(ctx, causeTime)
		defer cancel()
		if holders, _ := kubeapi.HostPortHolders(limited, c, workload); len(holders) > 0 {
			why += "; " + words.Join(slices.Sorted(maps.Values(holders)), kubeapi.MaxNames)
		}
	}

	overdue := func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil && now.After(pod.DeletionTimestamp.Time)
	}
	if i := slices.IndexFunc(pods, overdue); i >= 0 {
		why += "; " + podOn(pods[i]) + " is still terminating"
		objects = append(objects, kube.PodRef(p.Namespace, pods[i].Name))
		peers = append(peers, pods[i].Spec.NodeName)
	}

	quotes := c.Quotes(ctx, now, append(objects, p.ref())...)
	if quotes.Has(failedCreate) {
		reason = cmp.Or(reason, condition.PodCreationFailed)
	}
	reason = cmp.Or(reason, trouble.Reason, condition.NotReady)
	return condition.New(reason, p.ref().String(), quotes.AppendTo(why)).WithPeers(append(peers, trouble.Peer)...)
}

// lacksPods reports whether the controller of a DaemonSet or Deployment has Pods left to create.
func lacksPods(u *unstructured.Unstructured) bool {
	number := func(fields ...string) int64 {
		n, _, _ := unstructured.NestedInt64(u.Object, fields...)
		return n
	}
	if u.GetKind() == "DaemonSet" {
		return number("status", "currentNumberScheduled") < number("status", "desiredNumberScheduled")
	}
	return u.GetKind() == "Deployment" && number("status", "updatedReplicas") < number("spec", "replicas")
}
