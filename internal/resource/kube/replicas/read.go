package replicas

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// maxListed is the number of ready replicas beyond which only a workload's pending Pods are read. Below it, Pods are
// counted, because a controller's status lags behind evictions.
const maxListed = 500

// controller holds the fields that ReplicaSets and StatefulSets share.
type controller struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Replicas int                  `json:"replicas"`
		Selector metav1.LabelSelector `json:"selector"`
	} `json:"spec"`
	Status struct {
		Replicas       int    `json:"replicas"`
		ReadyReplicas  int    `json:"readyReplicas"`
		UpdateRevision string `json:"updateRevision"`
	} `json:"status"`
}

// NewReader returns a reader for one decision. It makes requests only in the namespaces of the given workloads.
func NewReader(ctx context.Context, c *kube.Client, now time.Time) Reader {
	namespaceCache := &resource.Memo{}
	return func(baseline facts.Evicted) (w Workload, err error) {
		if baseline.APIVersion == "apps/v1" {
			w, err = readBuiltIn(ctx, c, baseline, now)
		} else {
			w, err = readCustom(ctx, c, baseline, namespaceCache)
		}
		if err != nil {
			return w, fmt.Errorf("reading %s: %w", baseline.Workload, err)
		}
		w.Pods = lists.Filter(w.Pods,
			func(p *corev1.Pod) bool { return capacity.Workload(p) == baseline.Workload && !kube.IsTerminated(p) })
		return w, nil
	}
}

func controllerRef(e facts.Evicted) kube.Ref {
	return kube.Ref{APIVersion: e.APIVersion, Kind: e.Kind, Namespace: e.Namespace, Name: e.Name}
}

// isDeleted reports whether the controller of evicted Pods is being deleted, or was replaced by one of the same name.
func isDeleted(live metav1.Object, e facts.Evicted) bool {
	return string(live.GetUID()) != e.UID || live.GetDeletionTimestamp() != nil
}

// maxReplicas returns an upper bound for the number of Pods that a custom controller wants: its spec.replicas, which
// most scalable controllers have, or 0 if it was deleted. Otherwise, and if the controller cannot be read, it returns
// math.MaxInt, because missing Pods are acceptable only if the controller is known not to want them.
func maxReplicas(ctx context.Context, c *kube.Client, baseline facts.Evicted) int {
	kind, err := c.Kind(ctx, baseline.APIVersion, baseline.Kind)
	if err != nil {
		return math.MaxInt
	}
	ref := controllerRef(baseline)
	if !kind.Namespaced {
		ref.Namespace = ""
	}

	live, err := c.Get(ctx, ref)
	switch {
	case kube.IsNotFound(err), err == nil && isDeleted(live, baseline):
		return 0
	case err != nil:
		return math.MaxInt
	}
	if replicas, found, _ := unstructured.NestedInt64(live.Object, "spec", "replicas"); found {
		return int(replicas)
	}
	return math.MaxInt
}

// readCustom lists the Pods of the whole namespace, because the selector is unknown.
func readCustom(ctx context.Context, c *kube.Client, e facts.Evicted, namespaces *resource.Memo) (Workload, error) {
	most := maxReplicas(ctx, c, e)
	if most == 0 {
		return Workload{}, nil
	}
	pods, err := namespaces.Memoize(e.Namespace,
		func() ([]*corev1.Pod, error) { return c.Pods(ctx, e.Namespace, "", kube.Current) })
	return Workload{Custom: true, Desired: most, Total: most, Pods: pods}, err
}

// readBuiltIn reads a ReplicaSet or StatefulSet and its Pods. It returns the zero Workload if the controller was
// deleted.
func readBuiltIn(ctx context.Context, c *kube.Client, baseline facts.Evicted, now time.Time) (w Workload, err error) {
	ref := controllerRef(baseline)
	live, err := c.Read[controller](ctx, ref)
	switch {
	case kube.IsNotFound(err), err == nil && isDeleted(&live.Metadata, baseline):
		return w, nil
	case err != nil:
		return w, err
	}

	// A Deployment notes its own number of replicas on its ReplicaSets. Other controllers lack the annotation.
	deploymentReplicas, _ := strconv.Atoi(live.Metadata.Annotations["deployment.kubernetes.io/desired-replicas"])
	w = Workload{Revision: live.Status.UpdateRevision, Desired: live.Spec.Replicas, Total: cmp.Or(deploymentReplicas,
		live.Spec.Replicas)}
	if live.Status.Replicas < live.Spec.Replicas {
		if events := c.Quotes(ctx, now, ref); events.Has("FailedCreate") {
			w.Rejected = events.AppendTo("new Pods are rejected")
		}
	}

	// Without pod-template-hash, the selector also matches the Pods of the Deployment's other ReplicaSets.
	delete(live.Spec.Selector.MatchLabels, appsv1.DefaultDeploymentUniqueLabelKey)
	selector, err := metav1.LabelSelectorAsSelector(&live.Spec.Selector)
	if err != nil {
		return w, err
	}
	query := kube.Query{Labels: selector.String()}
	if live.Status.ReadyReplicas > maxListed { // count the ready Pods of a large workload, and list only pending ones
		w.Unlisted = live.Status.ReadyReplicas
		query.Fields = "status.phase=Pending"
	}
	const anyName = ""
	err = c.Visit(ctx, kube.PodRef(baseline.Namespace, anyName), query, func(p *corev1.Pod) {
		w.Pods = append(w.Pods, p)
	})
	return w, err
}

// Explain returns Progress.Why with the events that Kubernetes reports about the Pod, such as a failed mount.
func Explain(ctx context.Context, c *kube.Client, p Progress, now time.Time) string {
	if p.pod == nil || p.State == Unschedulable {
		return p.Why
	}
	return c.Explain(ctx, p.Why, now, kube.PodRef(p.pod.Namespace, p.pod.Name))
}

// ExplainDegraded adds Kubernetes' events to Resident.LastReplica of the degraded workloads.
func ExplainDegraded(ctx context.Context, c *kube.Client, residents []Resident, now time.Time) {
	for i, r := range residents {
		if r.Degraded {
			residents[i].LastReplica = Explain(ctx, c, r.others, now)
		}
	}
}
