package drain

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// NodeAbsent deletes a Node, its Pods and its VolumeAttachments. It is meant for a host that is permanently gone or
// whose kubelet will not run again, so that the termination of its Pods would never be confirmed. It fails while the
// kubelet is alive and runs Pods that would be re-created elsewhere.
//
// The order of deletion ensures that nothing reappears and nothing runs twice:
//   - The Node is first, because the DaemonSet controller re-creates its Pods while the Node exists.
//   - Pods are next. A StatefulSet re-creates a Pod only after the Pod with the same name is gone.
//   - VolumeAttachments are last. While a Pod uses a volume, the attach/detach controller would attach it again
//     (pkg/controller/volume/attachdetach, Kubernetes v1.37). This order also never detaches a volume from a Pod that
//     still appears to exist.
//
// If the deletion is interrupted, Kubernetes completes it more slowly: it deletes the Pods of missing nodes after one
// minute (pkg/controller/podgc), and detaches the volumes of a lost node after six.
type NodeAbsent struct {
	kubeapi.API `json:"api"`
	Name        string `json:"name"`
}

const (
	// absentTime is the timeout for the whole deletion. It takes less than a second unless a finalizer blocks the Node.
	absentTime = time.Minute
	// absentPollInterval is the time between checks during the deletion.
	absentPollInterval = 500 * time.Millisecond
)

// ID is named after the node.
func (n NodeAbsent) ID() resource.ID { return resource.ID{Kind: "node-absent", Name: n.Name} }

// Observe records whether the node is "registered" (yes or no), whether its kubelet last reported it as "ready", and
// how many "pods" and "volumes" remain. The state is Absent if nothing remains. It warns about PersistentVolumes that
// are tied to the node.
func (n NodeAbsent) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := n.API.Open(ctx, env)
	if n.API.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	remaining, err := n.findRemains(ctx, env.Memo, c)
	if err != nil {
		return resource.Observed{}, err
	}
	if remaining.node == nil && len(remaining.pods)+len(remaining.volumes) == 0 {
		return resource.Observed{State: resource.Absent}, nil
	}

	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"registered": resource.YesNo(remaining.node != nil),
			"pods":    fmt.Sprint(len(remaining.pods)),
			"volumes": fmt.Sprint(len(remaining.volumes))}}
	if remaining.node != nil {
		o.Values["ready"] = resource.YesNo(kube.IsNodeReady(remaining.node))
		o.Warning, o.Remedy, err = volumesWarning(ctx, env.Memo, c, n.Name)
	}
	return o, err
}

// Diff reports the deletion of the node, or of the objects left behind by a deleted node.
func (n NodeAbsent) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return nil
	}
	if o.Value("registered") == "yes" {
		return []resource.Change{{What: "registered", Old: "yes", New: "no", Disturbs: true, Action: resource.Delete}}
	}

	var changes []resource.Change
	for _, name := range []string{"pods", "volumes"} {
		if count := o.Value(name); count != "0" {
			changes = append(changes, resource.Change{What: name + " of a deleted node", Old: count, New: "none",
				Action: resource.Delete})
		}
	}
	return changes
}

// remains holds the remaining objects of a node.
type remains struct {
	node    *corev1.Node // nil if the Node does not exist
	pods    []*corev1.Pod
	volumes []kube.Ref
}

// findRemains returns the Node, its Pods and its VolumeAttachments, as far as they still exist. It omits objects that
// were already deleted and wait for other components: Pods held by finalizers, and attachments that a driver is
// detaching. If memo is not nil, the nodes of one plan share one listing of the attachments through it.
func (n NodeAbsent) findRemains(ctx context.Context, memo *resource.Memo, c *kube.Client) (remains, error) {
	var remaining remains
	node, err := c.Node(ctx, n.Name, kube.Current)
	switch {
	case err == nil:
		remaining.node = node
	case !kube.IsNotFound(err):
		return remaining, kubeapi.MarkTransient(fmt.Errorf("reading node %s: %w", n.Name, err))
	}

	pods, err := c.PodsOn(ctx, n.Name)
	if err != nil {
		return remaining, kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", n.Name, err))
	}

	for _, pod := range pods {
		grace := pod.DeletionGracePeriodSeconds
		forceDeleted := grace != nil && *grace <= 0
		heldByFinalizers := forceDeleted && len(pod.Finalizers) > 0
		if !heldByFinalizers {
			remaining.pods = append(remaining.pods, pod)
		}
	}

	attachments := kube.Ref{APIVersion: "storage.k8s.io/v1", Kind: "VolumeAttachment"}
	type byNode map[string][]kube.Ref
	attached, err := memo.Memoize(attachments, func() (byNode, error) {
		refs := byNode{}
		return refs, c.Each(ctx, attachments, func(u *unstructured.Unstructured) {
			nodeName, _, _ := unstructured.NestedString(u.Object, "spec", "nodeName")
			if u.GetDeletionTimestamp() == nil {
				refs[nodeName] = append(refs[nodeName], kube.RefOf(u))
			}
		})
	})
	if err != nil {
		return remaining, kubeapi.MarkTransient(fmt.Errorf("listing the volumes attached to %s: %w", n.Name, err))
	}
	remaining.volumes = attached[n.Name]
	return remaining, nil
}

// Apply deletes the Node, its Pods and its VolumeAttachments, in that order.
func (n NodeAbsent) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := n.API.Open(ctx, env)
	if err != nil {
		return err
	}
	if err := n.checkSafeToDelete(ctx, env, c); err != nil {
		return err
	}

	why, err := resource.Poll(ctx, env, absentPollInterval, absentTime, func(ctx context.Context) (string, error) {
		return n.remove(ctx, c)
	})
	if err == nil && why != "" {
		err = fmt.Errorf("timed out after %s: %s", absentTime,
			c.Explain(ctx, why, env.Kernel.Now(), kube.NodeRef(n.Name)))
	}
	return err
}

// remove deletes the Node, then its Pods, then its VolumeAttachments. It deletes each kind only once the previous one
// is gone, and returns what it is still waiting for, or "" when it is done.
func (n NodeAbsent) remove(ctx context.Context, c *kube.Client) (waitingFor string, err error) {
	var noMemo *resource.Memo // each read must show the deletions so far
	remains, err := n.findRemains(ctx, noMemo, c)
	if err != nil {
		return "", err
	}

	if remains.node != nil && remains.node.DeletionTimestamp == nil {
		if err := c.Delete(ctx, kube.NodeRef(n.Name)); err != nil {
			return "", kubeapi.MarkTransient(fmt.Errorf("deleting node %s: %w", n.Name, err))
		}
		remains, err = n.findRemains(ctx, noMemo, c)
		if err != nil {
			return "", err
		}
	}

	switch {
	case remains.node != nil && remains.node.DeletionTimestamp == nil:
		return fmt.Sprintf("node %s was registered again: stop its kubelet first", n.Name), nil
	case remains.node != nil:
		return fmt.Sprintf(
			"the deletion of node %s is blocked by %s: wait for the controller that owns the finalizer, or remove "+
				"the finalizer manually: kubectl edit node %s", n.Name, describeFinalizers(remains.node), n.Name), nil
	}

	for _, pod := range remains.pods {
		if err := c.DeleteNow(ctx, pod); err != nil {
			return "", kubeapi.MarkTransient(fmt.Errorf("deleting Pod %s of the deleted node %s: %w",
				kube.NameOf(pod), n.Name, err))
		}
	}

	if len(remains.pods) > 0 {
		remains, err = n.findRemains(ctx, noMemo, c)
		if err != nil {
			return "", err
		}
	}
	if len(remains.pods) > 0 {
		return fmt.Sprintf("node %s still has Pods, such as %s", n.Name, kube.NameOf(remains.pods[0])), nil
	}

	for _, attachment := range remains.volumes {
		if err := c.Delete(ctx, attachment); err != nil {
			return "", kubeapi.MarkTransient(fmt.Errorf("detaching a volume from the deleted node %s (%s): %w",
				n.Name, attachment, err))
		}
	}
	return "", nil
}

// checkSafeToDelete fails if Pods would run twice, because their kubelet is alive and they would be re-created
// elsewhere. A node stays Ready for a while after its host is gone (--node-monitor-grace-period, 50 s), so the check
// watches the kubelet's lease, which is renewed four times per lease duration (pkg/kubelet, Kubernetes v1.37).
func (n NodeAbsent) checkSafeToDelete(ctx context.Context, env *resource.Env, c *kube.Client) error {
	node, err := c.Node(ctx, n.Name, kube.Current)
	if kube.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("reading node %s: %w", n.Name, err))
	}

	pods, err := c.PodsOn(ctx, n.Name)
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", n.Name, err))
	}
	running := (Drain{}).podsToEvict(pods) // without DaemonSet Pods, static Pods and terminated Pods
	if !kube.IsNodeReady(node) || len(running) == 0 {
		return nil
	}

	firstRenewal, duration, err := n.leaseRenewal(ctx, c)
	if err != nil {
		return err
	}
	if firstRenewal == "" { // no lease shows that the kubelet is alive
		return nil
	}

	env.ReportProgress(fmt.Sprintf("the kubelet of %s was healthy a moment ago; checking whether it still runs", n.Name))
	if err := resource.Sleep(ctx, duration/2); err != nil {
		return err
	}
	// A running kubelet would have renewed its lease by now.
	if lastRenewal, _, err := n.leaseRenewal(ctx, c); err != nil || lastRenewal == firstRenewal {
		return err
	}

	return fmt.Errorf(
		"cannot delete the node: the kubelet of %s is running %d %s, such as %s, that would be re-created "+
			"elsewhere and run twice. Drain the node (kubewright node drain %s) or stop its kubelet, then run "+
			"the command again",
		n.Name, len(running), words.Plural(len(running), "Pod", "Pods"), kube.NameOf(running[0]), n.Name)
}

// leaseRenewal returns the renewal time and duration of the kubelet's lease. The time is empty if there is no lease.
func (n NodeAbsent) leaseRenewal(ctx context.Context, c *kube.Client) (at string, duration time.Duration, err error) {
	lease, err := c.Get(ctx, kube.Ref{APIVersion: "coordination.k8s.io/v1", Kind: "Lease", Namespace: "kube-node-lease",
		Name: n.Name})
	if kube.IsNotFound(err) {
		return "", 0, nil
	}
	if err != nil {
		return "", 0, kubeapi.MarkTransient(fmt.Errorf("reading the lease of node %s: %w", n.Name, err))
	}
	at, _, _ = unstructured.NestedString(lease.Object, "spec", "renewTime")
	seconds, _, _ := unstructured.NestedInt64(lease.Object, "spec", "leaseDurationSeconds")
	return at, time.Duration(seconds) * time.Second, nil
}
