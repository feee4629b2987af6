package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// ties lists what binds a Pod to its node.
type ties struct {
	// volumes describes the PersistentVolumes that exist only on the node.
	volumes []string
	// exclusiveClaims names the claims that only one node can use at a time.
	exclusiveClaims []string
}

// readTies returns the volumes and claims that bind a Pod to its node. It reads the Pod's volumes one by one. An
// upgrade plans the drains of all nodes, and should not list all volumes of the cluster for each.
func readTies(ctx context.Context, c *kube.Client, pod *corev1.Pod) (ties, error) {
	var t ties
	for _, name := range claimsOf(pod) {
		claim, pv, err := readClaim(ctx, c, pod.Namespace, name)
		if err != nil {
			return t, kubeapi.MarkTransient(fmt.Errorf("reading the volumes of Pod %s: %w", kube.NameOf(pod), err))
		}

		if claim != nil && isExclusive(claim) {
			t.exclusiveClaims = append(t.exclusiveClaims, name)
		}
		if pv != nil && slices.Contains(volumeNodes(pv), pod.Spec.NodeName) {
			t.volumes = append(t.volumes, describeVolume(pv))
		}
	}
	return t, nil
}

// describe returns a Pod with its ties.
func (t ties) describe(pod *corev1.Pod) replicas.Pod {
	tied := len(t.volumes) > 0 || selectsOnlyItsNode(pod)
	return replicas.Pod{Pod: pod, Tied: tied, ExclusiveClaims: t.exclusiveClaims}
}

// withTies returns the Pods with their ties.
func withTies(ctx context.Context, c *kube.Client, pods []*corev1.Pod) ([]replicas.Pod, error) {
	var described []replicas.Pod
	for _, pod := range pods {
		t, err := readTies(ctx, c, pod)
		if err != nil {
			return nil, err
		}
		described = append(described, t.describe(pod))
	}
	return described, nil
}

func claimsOf(pod *corev1.Pod) (names []string) {
	for _, v := range pod.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			names = append(names, v.PersistentVolumeClaim.ClaimName)
		}
	}
	return names
}

// readClaim returns a claim and its volume. Each is nil if it does not exist.
func readClaim(ctx context.Context, c *kube.Client, namespace, name string) (*corev1.PersistentVolumeClaim,
	*corev1.PersistentVolume, error) {
	claim, err := c.Read[corev1.PersistentVolumeClaim](ctx,
		kube.Ref{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: namespace, Name: name})
	switch {
	case kube.IsNotFound(err):
		return nil, nil, nil
	case err != nil:
		return claim, nil, err
	case claim.Spec.VolumeName == "": // the claim is not bound yet
		return claim, nil, nil
	}

	pv, err := c.Read[corev1.PersistentVolume](ctx, volumeRef(claim.Spec.VolumeName))
	if kube.IsNotFound(err) {
		return claim, nil, nil
	}
	return claim, pv, err
}

func isExclusive(claim *corev1.PersistentVolumeClaim) bool {
	modes := claim.Spec.AccessModes
	return slices.Contains(modes, corev1.ReadWriteOnce) && !slices.Contains(modes, corev1.ReadWriteMany) &&
		!slices.Contains(modes, corev1.ReadOnlyMany)
}

// selectsOnlyItsNode reports whether a Pod's node selector or affinity names its node.
func selectsOnlyItsNode(pod *corev1.Pod) bool {
	if pod.Spec.NodeSelector[corev1.LabelHostname] != "" {
		return true
	}
	affinity := pod.Spec.Affinity
	if affinity == nil || affinity.NodeAffinity == nil {
		return false
	}
	required := requiredValues(affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
	return slices.Contains(required, pod.Spec.NodeName)
}

// wouldTake reports whether a drained node could run a Pod after the uncordon, once the drain has emptied it.
func (d Drain) wouldTake(ctx context.Context, c *kube.Client, node *corev1.Node, pod *corev1.Pod) (bool, error) {
	// Model the node after the drain: it has the new taints, and no longer that of the cordon.
	uncordoned := *node
	uncordoned.Spec.Taints = slices.Concat(lists.Map(d.Taints, kubenode.Taint.Core),
		lists.Filter(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key != corev1.TaintNodeUnschedulable }))
	if !capacity.NewPod(pod).FitsAlone(&uncordoned) {
		return false, nil
	}

	// Each of the Pod's claims must be bound to a volume that this node can use, and must not be being deleted.
	for _, name := range claimsOf(pod) {
		claim, pv, err := readClaim(ctx, c, pod.Namespace, name)
		if err != nil || pv == nil || claim.DeletionTimestamp != nil {
			return false, err
		}
		if affinity := pv.Spec.NodeAffinity; affinity != nil && affinity.Required != nil {
			available, _ := scheduling.MatchNodeSelectorTerms(node, affinity.Required) // the API has validated them
			if !available {
				return false, nil
			}
		}
	}
	return true, nil
}
