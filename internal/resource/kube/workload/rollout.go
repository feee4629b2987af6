// Package workload checks the rollouts of Deployments, DaemonSets and StatefulSets, explains why their Pods are not
// ready, and continues rollouts that have stalled.
package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Rollout checks that the latest revision of a Deployment, DaemonSet or StatefulSet is rolled out. A DaemonSet may lack
// the Pods of nodes that are skipped or not Ready. Other workloads may lack the Pods on unreachable nodes, provided
// that one Pod is available. Kubernetes gives up on such Pods only after 5 minutes, and an apply with a dead host need
// not wait for that.
type Rollout struct {
	API       kubeapi.API `json:"api"`
	Kind      string      `json:"kind"`
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	// After lists the prerequisites without which the Pods cannot be scheduled. The probe does not wait for the rollout
	// until the user has installed them.
	After kubenode.Prerequisites `json:"after,omitzero"`
	// DuringDrains accepts Pods that cannot be scheduled while an apply has a node cordoned. That node is uncordoned
	// only after steps that wait for this probe.
	DuringDrains bool `json:"duringDrains,omitempty"`
	// Spread marks a Deployment whose Pods must not all run on one node. While a node is cordoned or unreachable, some
	// may be unschedulable, provided that another is ready.
	Spread bool `json:"spread,omitempty"`
	// SkipsNodes marks a DaemonSet that does not run on every node.
	SkipsNodes bool `json:"-"`
	// Service, if not empty, names the workload's LoadBalancer Service, which must have an external address.
	Service string `json:"service,omitempty"`
}

// roundTime is the time allowed per batch: the old Pod terminates, and the new Pod starts and runs for minReadySeconds.
const roundTime = 25 * time.Second

// ID is named after the workload: "DaemonSet kube-system/kube-proxy".
func (p Rollout) ID() resource.ID { return resource.ID{Kind: "rollout", Name: p.ref().String()} }

func (p Rollout) ref() kube.Ref {
	return kube.Ref{APIVersion: "apps/v1", Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
}

// Check reads the workload. If it is not rolled out, the reason gives the Pod counts and explains why one Pod is not
// ready.
func (p Rollout) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	// An unknown kind is a permanent error, unlike the failed requests below, which are retried.
	if _, err := kube.KindOf("apps/v1", p.Kind); err != nil {
		return condition.Condition{}, err
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	c, err := p.API.Open(limited, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	why, err := p.status(limited, env, c, kube.Cached)
	if err == nil && !why.Failed() { // confirm uncached: the cache may predate the apply or miss new nodes
		why, err = p.status(limited, env, c, kube.Current)
	}
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	return why, nil
}

// status returns the reason why the rollout is incomplete, or the zero Condition if it is complete. The argument
// freshness selects whether the workload, its Pods and the nodes may be read from a cache.
func (p Rollout) status(ctx context.Context, env *resource.Env, c *kube.Client, freshness kube.Freshness,
) (condition.Condition, error) {
	get := c.Get
	if freshness == kube.Cached {
		get = c.GetCached
	}
	workload, err := get(ctx, p.ref())
	if kube.IsNotFound(err) {
		why := c.Explain(ctx, p.ref().String()+" does not exist", env.Kernel.Now(), kube.NamespaceRef(p.Namespace))
		return condition.New(condition.NotFound, p.ref().String(), why), nil
	}
	if err != nil {
		return condition.Condition{}, err
	}

	// The counts in the status are outdated while the controller manager has no leader, so verify them.
	if freshness == kube.Current {
		if err := correctReadyCounts(ctx, c, workload); err != nil {
			return condition.Condition{}, err
		}
	}

	if why := rolloutProgress(workload, noMissingPods); why != "" {
		return p.checkIncomplete(ctx, env, c, freshness, workload, why)
	}
	if why, err := p.checkService(ctx, c, env.Kernel.Now()); why.Failed() || err != nil {
		return why, err
	}
	return p.recentCrash(ctx, env, c, freshness, workload)
}

// checkIncomplete checks a workload that lacks Pods, as the message why describes. It accepts the missing Pods if the
// state of the nodes accounts for them, for example because a node is unreachable. Otherwise, it returns a failed
// condition with that message and the causes.
func (p Rollout) checkIncomplete(
	ctx context.Context, env *resource.Env, c *kube.Client, freshness kube.Freshness,
	workload *unstructured.Unstructured, why string,
) (condition.Condition, error) {
	nodes, err := c.Nodes(ctx, freshness)
	if err != nil {
		return condition.Condition{}, err
	}
	nodes = asUnreachable(nodes, env.Skipped)

	// The Pods only add detail. If they cannot be listed, report the counts alone.
	pods, err := workloadPods(ctx, c, freshness, workload)
	podsListed := err == nil
	if podsListed && p.cannotBeScheduledYet(nodes, pods) {
		return condition.Condition{}, nil
	}

	summary := fmt.Sprintf("%s: %s", p.ref(), why)

	// For a DaemonSet, the nodes alone determine how many Pods may be missing. Other kinds need the list of Pods.
	if podsListed || p.Kind == "DaemonSet" {
		tolerated, complete := p.tolerateMissing(workload, nodes, pods)
		if complete {
			return p.checkService(ctx, c, env.Kernel.Now())
		}
		if p.Kind == "DaemonSet" && tolerated > 0 && len(env.Skipped) > 0 {
			why += "; its Pods on skipped nodes count against its own maxUnavailable"
		}
	}

	fault := p.withCauses(ctx, c, fmt.Sprintf("%s: %s", p.ref(), why), workload, pods, env.Kernel.Now())
	fault.Summary = summary
	// The sum grows as the rollout advances, which extends the wait.
	fault.Progress = int(updatedPods(workload) + availablePods(workload))
	return fault, nil
}

// cannotBeScheduledYet reports whether the Pods wait for a prerequisite, or for a drain that the probe accepts.
func (p Rollout) cannotBeScheduledYet(nodes []*corev1.Node, pods []*corev1.Pod) bool {
	return p.After.HoldBack(nodes, pods) || (p.DuringDrains && awaitUncordon(nodes, pods))
}

// tolerateMissing returns the number of Pods that an incomplete rollout may lack because of the state of the nodes, and
// whether the rollout is complete apart from those Pods.
func (p Rollout) tolerateMissing(u *unstructured.Unstructured, nodes []*corev1.Node, pods []*corev1.Pod,
) (tolerated int64, complete bool) {
	counted := u
	if p.Kind == "DaemonSet" {
		nodes = nodesOf(u, nodes)
		counted = discountNotReadyNodes(u, nodes, pods)
	}

	tolerated = toleratedMissing(p.Kind, nodes, pods)
	if p.Spread {
		tolerated += awaitingNodes(nodes, pods)
	}
	return tolerated, tolerated > 0 && rolloutProgress(counted, tolerated) == ""
}

// crashLog returns the relevant log lines of a crashed container, if its kubelet provides them.
func (p Rollout) crashLog(ctx context.Context, c *kube.Client, crashed crash) string {
	if crashed.container == "" {
		return ""
	}
	limited, cancel := context.WithTimeout(ctx, logTime)
	defer cancel()
	lines, err := c.Log(limited, p.Namespace, crashed.pod, crashed.container, crashed.restarted, resource.LastLines)
	if relevant := resource.RelevantLines(lines); err == nil && len(relevant) > 0 {
		return ": " + strings.Join(relevant, " | ")
	}
	return ""
}

// logTime is the timeout for fetching a log from a kubelet.
const logTime = 2 * time.Second

// recentCrash returns a failed condition if a Pod of a rolled-out DaemonSet has just restarted after a crash: it may be
// ready only until its next crash. It skips other kinds, and a DaemonSet whose ready Pods are all available, which
// means that they have been ready for minReadySeconds.
func (p Rollout) recentCrash(
	ctx context.Context, env *resource.Env, c *kube.Client, freshness kube.Freshness,
	workload *unstructured.Unstructured,
) (condition.Condition, error) {
	ready, _, _ := unstructured.NestedInt64(workload.Object, "status", "numberReady")
	available, _, _ := unstructured.NestedInt64(workload.Object, "status", "numberAvailable")
	if p.Kind != "DaemonSet" || available >= ready {
		return condition.Condition{}, nil
	}

	pods, err := workloadPods(ctx, c, freshness, workload)
	if err != nil {
		return condition.Condition{}, err
	}
	trouble, crashed := restartedPod(pods, env.Kernel.Now())
	if !trouble.Failed() {
		return condition.Condition{}, nil
	}
	why := fmt.Sprintf("%s: %s%s", p.ref(), trouble, p.crashLog(ctx, c, crashed))
	return condition.New(trouble.Reason, p.ref().String(), why).WithPeers(trouble.Peer), nil
}

// toleratedMissing returns the number of Pods that a workload may lack because of the state of their nodes. A DaemonSet
// may lack one for each node that is not Ready. Other kinds may lack the unready Pods on unreachable nodes.
func toleratedMissing(kind string, nodes []*corev1.Node, pods []*corev1.Pod) int64 {
	if kind == "DaemonSet" {
		return int64(len(nodes) - lists.Count(nodes, kube.IsNodeReady))
	}
	unreachable := map[string]bool{}
	for _, node := range nodes {
		unreachable[node.Name] = kube.NodeCondition(node, corev1.NodeReady).Status == corev1.ConditionUnknown
	}
	stranded := lists.Count(pods, func(pod *corev1.Pod) bool {
		return unreachable[pod.Spec.NodeName] && pod.DeletionTimestamp == nil && !kube.IsPodReady(pod)
	})
	return int64(min(stranded, len(pods)-1)) // at least one Pod must be available
}

// noMissingPods makes rolloutProgress require all Pods of a workload.
const noMissingPods = 0

// rolloutProgress returns the reason why a rollout is incomplete, or "" if it is complete, like kubectl rollout status
// (k8s.io/kubectl/pkg/polymorphichelpers/rollout_status.go). The argument tolerated is the number of Pods that may be
// missing.
func rolloutProgress(workload *unstructured.Unstructured, tolerated int64) string {
	number := func(fields ...string) int64 {
		n, _, _ := unstructured.NestedInt64(workload.Object, fields...)
		return n
	}
	if number("status", "observedGeneration") < workload.GetGeneration() {
		return "its controller has not observed the latest change yet"
	}

	want := int64(1)
	if n, ok, _ := unstructured.NestedInt64(workload.Object, "spec", "replicas"); ok {
		want = n
	}
	updated := updatedPods(workload)
	available := availablePods(workload)
	if workload.GetKind() == "DaemonSet" {
		want = number("status", "desiredNumberScheduled")
	}

	held := heldBack(workload, want) // Pods that a pause, a partition or OnDelete keeps outdated
	switch {
	case updated < want-tolerated-held:
		return fmt.Sprintf("%d of %d Pods are up to date", updated, want)
	case workload.GetKind() == "Deployment" && held == 0 && number("status", "replicas") > updated:
		return fmt.Sprintf("%d outdated Pods still exist", number("status", "replicas")-updated)
	case available < want-tolerated:
		return fmt.Sprintf("%d of %d Pods are available", available, want)
	}
	return ""
}

// workloadPods returns the Pods that a workload's selector matches, except those that a node shutdown has stopped.
func workloadPods(
	ctx context.Context, c *kube.Client, freshness kube.Freshness, workload *unstructured.Unstructured,
) ([]*corev1.Pod, error) {
	fields, _, err := unstructured.NestedMap(workload.Object, "spec", "selector")
	if err != nil {
		return nil, err
	}

	var labelSelector metav1.LabelSelector
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &labelSelector); err != nil {
		return nil, err
	}
	selector, err := metav1.LabelSelectorAsSelector(&labelSelector)
	if err != nil {
		return nil, err
	}
	pods, err := c.Pods(ctx, workload.GetNamespace(), selector.String(), freshness)
	return slices.DeleteFunc(pods, stoppedByShutdown), err
}
