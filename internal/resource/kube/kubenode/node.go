// Package kubenode contains the resources, probes and reports for Kubernetes Nodes: registration, labels, taints and
// readiness. It evicts no Pods; see package drain.
package kubenode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Taint is a taint of a node.
type Taint struct {
	Key    string `json:"key"`
	Value  string `json:"value,omitempty"`
	Effect string `json:"effect"`
}

// name returns the key and effect, which identify a taint: "node-role.kubernetes.io/control-plane:NoSchedule".
func (t Taint) name() string { return t.Key + ":" + t.Effect }

// Node manages the parts of a host's Node object that the cluster file specifies. It never creates the object: the
// kubelet registers it, and Apply waits up to two minutes for that. Node also uncordons a node that Drain cordoned (see
// LeavingAnnotation).
type Node struct {
	kubeapi.API `json:"api"`
	Name        string `json:"name"`
	// Labels and Taints are required on the node, which may also have others. Labels and taints that Kubewright set
	// earlier and that are no longer listed are removed.
	Labels map[string]string `json:"labels,omitempty"`
	Taints []Taint           `json:"taints,omitempty"`
	// Kubelet is the minor version ("v1.37") that the kubelet must report before the node is uncordoned. If it is
	// empty, any version is accepted.
	Kubelet string `json:"kubelet,omitempty"`
	// Runtime is the name of the container runtime that the node must report before it is uncordoned.
	Runtime string `json:"runtime,omitempty"`
	// Replaces is the start time of the kubelet that the node is drained to restart. It is set if the API shows no
	// difference between the old and the new kubelet. It is stored in replacedAnnotation, so that the plan can include
	// the uncordon in advance.
	Replaces string `json:"replaces,omitempty"`
}

const (
	// RegisterTime is how long a kubelet may take to register its node. Registration normally takes a second or two
	// once an API server responds.
	RegisterTime = 2 * time.Minute
	// RegisterPause is the polling interval while waiting for a node.
	RegisterPause = 250 * time.Millisecond

	// labelsAnnotation and taintsAnnotation list the labels and taints that Kubewright set, sorted and comma-separated.
	// Server-side apply cannot track the ownership of taints, because their list is atomic (listType=atomic).
	labelsAnnotation = "kubewright.dev/labels"
	taintsAnnotation = "kubewright.dev/taints"
	// replacedAnnotation stores Node.Replaces from the last drain that set it.
	replacedAnnotation = "kubewright.dev/replaced-kubelet"
)

// ID is named after the node.
func (n Node) ID() resource.ID { return resource.ID{Kind: "node", Name: n.Name} }

// nodeDetails is the observation of a Node resource.
type nodeDetails struct {
	// Labels and Taints map names to values. They include only those that are desired or that Kubewright set earlier.
	Labels map[string]string `json:"labels,omitempty"`
	Taints map[string]string `json:"taints,omitempty"`
	// SetLabels and SetTaints are the names of those that Kubewright set earlier.
	SetLabels []string `json:"setLabels,omitempty"`
	SetTaints []string `json:"setTaints,omitempty"`
	Kubelet   string   `json:"kubelet,omitempty"`
	Runtime   string   `json:"runtime,omitempty"`
	// Replaced is the value of replacedAnnotation.
	Replaced string `json:"replaced,omitempty"`
	// Leaving is set if the node has LeavingAnnotation.
	Leaving  bool `json:"leaving,omitempty"`
	Cordoned bool `json:"cordoned,omitempty"`
	// Queued is set if the node has QueuedTaint.
	Queued bool `json:"queued,omitempty"`
	// Withdrawn is set if the node has WithdrawnLabel.
	Withdrawn bool `json:"withdrawn,omitempty"`
}

// Observe records the node's state as nodeDetails, with only the labels and taints that are wanted or that Kubewright
// set earlier. A missing node is Absent.
func (n Node) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, live, err := Read(ctx, env, n.API, n.Name)
	if n.API.NotCreatedYet(err) || (err == nil && live == nil) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	details := nodeDetails{
		Labels: map[string]string{}, SetLabels: splitList(live.Annotations[labelsAnnotation]),
		Taints: map[string]string{}, SetTaints: splitList(live.Annotations[taintsAnnotation]),
		Kubelet: live.Status.NodeInfo.KubeletVersion, Runtime: runtimeName(live),
		Replaced: live.Annotations[replacedAnnotation], Leaving: IsLeaving(live), Cordoned: live.Spec.Unschedulable,
		Queued: HasTaint(live, QueuedTaint), Withdrawn: IsWithdrawn(live),
	}

	for _, key := range union(n.labelNames(), details.SetLabels) {
		if value, ok := live.Labels[key]; ok {
			details.Labels[key] = value
		}
	}

	managedTaints := union(n.taintNames(), details.SetTaints)
	for _, t := range live.Spec.Taints {
		if slices.Contains(managedTaints, taintName(t)) {
			details.Taints[taintName(t)] = t.Value
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(details), nil
}

// runtimeName returns the name of the container runtime that a node reports.
func runtimeName(node *corev1.Node) string {
	name, _, _ := strings.Cut(node.Status.NodeInfo.ContainerRuntimeVersion, "://")
	return name
}

// wrongKubelet reports whether a kubelet's minor version differs from the required one.
func (n Node) wrongKubelet(kubelet string) bool {
	return n.Kubelet != "" && semver.MajorMinor(kubelet) != n.Kubelet
}

// union returns the sorted strings that are in a or b.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// splitList splits a comma-separated list. An empty string has no items.
func splitList(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}

// taintName is like Taint.name for a taint from the API.
func taintName(t corev1.Taint) string { return Taint{Key: t.Key, Effect: string(t.Effect)}.name() }

// HasTaint reports whether a node has a taint with the given key.
func HasTaint(node *corev1.Node, key string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
}

func (n Node) labelNames() []string { return slices.Sorted(maps.Keys(n.Labels)) }

func (n Node) taintNames() []string {
	names := lists.Map(n.Taints, Taint.name)
	slices.Sort(names)
	return names
}

// Diff lists what changes on the node: its registration, labels, taints, kubelet, runtime and return to service.
func (n Node) Diff(o resource.Observed) []resource.Change {
	d := resource.DetailsOf[nodeDetails](o)
	registered := o.State != resource.Absent

	changes := resource.ChangeIf(!registered, resource.Change{What: "registered", Old: "no", New: "yes"})
	changes = append(changes, n.labelAndTaintChanges(d)...)
	if registered && n.wrongKubelet(d.Kubelet) {
		changes = append(changes, resource.Change{What: "kubelet", Old: d.Kubelet, New: n.Kubelet})
	}
	if registered && n.Runtime != "" && d.Runtime != n.Runtime {
		changes = append(changes, resource.Change{What: "container runtime", Old: d.Runtime, New: n.Runtime})
	}
	changes = append(changes, n.returnToServiceChanges(d)...)

	// Any other change updates the annotations too, so they are listed only if nothing else changes.
	if len(changes) > 0 {
		return changes
	}
	return n.annotationChanges(d)
}

// labelAndTaintChanges compares the labels and taints that are wanted, or that Kubewright set earlier, with the Node.
func (n Node) labelAndTaintChanges(d nodeDetails) []resource.Change {
	var changes []resource.Change
	compare := func(kind string, live map[string]string, name, want string, wanted bool) {
		value, exists := live[name]
		if exists != wanted || value != want {
			changes = append(changes, resource.Change{What: kind + " " + name, Old: resource.Presence(value, exists),
				New: resource.Presence(want, wanted)})
		}
	}

	for _, key := range union(n.labelNames(), d.SetLabels) {
		want, wanted := n.Labels[key]
		compare("label", d.Labels, key, want, wanted)
	}

	for _, name := range union(n.taintNames(), d.SetTaints) {
		i := slices.IndexFunc(n.Taints, func(t Taint) bool { return t.name() == name })
		wanted := i >= 0
		want := ""
		if wanted {
			want = n.Taints[i].Value
		}
		compare("taint", d.Taints, name, want, wanted)
	}
	return changes
}

// returnToServiceChanges lists the changes that end a drain, or that clear what an unfinished rollout left.
func (n Node) returnToServiceChanges(d nodeDetails) []resource.Change {
	var changes []resource.Change
	// n.Replaces identifies the kubelet that a drain restarts. Apply stores it on the Node, where d.Replaced reads it.
	if n.Replaces != "" && d.Replaced != n.Replaces {
		changes = append(changes, resource.Change{What: "back in service", Why: "after its kubelet has restarted"})
	}
	if d.Queued {
		changes = append(changes, resource.Change{What: "taint " + QueuedTaint, Old: "present", New: "absent",
			Why: "an unfinished rollout left it"})
	}

	if d.Withdrawn && (d.Leaving || !d.Cordoned) {
		changes = append(changes, AnnouncedAgain())
	}

	// The annotation LeavingAnnotation shows that Kubewright drained the node. Without it, a cordon is left alone.
	switch {
	case d.Leaving && d.Cordoned:
		changes = append(changes, resource.Change{What: "cordoned", Old: "yes", New: "no",
			Why: "the node stays in the cluster after its drain"})
	case d.Leaving:
		changes = append(changes,
			resource.Change{What: "annotation " + LeavingAnnotation, Old: "present", New: "absent"})
	}
	return changes
}

// annotationChanges lists the changes that record labels and taints that already match, so that they are removed once
// they are no longer wanted.
func (n Node) annotationChanges(d nodeDetails) []resource.Change {
	var changes []resource.Change
	compare := func(annotation string, recorded, wanted []string) {
		change := resource.Change{What: "annotation " + annotation, Old: strings.Join(recorded, ","),
			New: strings.Join(wanted, ",")}
		if change.Old != change.New {
			changes = append(changes, change)
		}
	}

	compare(labelsAnnotation, d.SetLabels, n.labelNames())
	compare(taintsAnnotation, d.SetTaints, n.taintNames())
	return changes
}

// Apply waits until the node is registered and sets its labels and taints. It uncordons a node that Drain cordoned.
func (n Node) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, live, err := n.waitRegistered(ctx, env)
	if err != nil {
		return err
	}
	return Patch(ctx, c, live, n.patch)
}

// Patch updates a Node with the JSON merge patch that the function patch computes from the live Node. That patch should
// contain the Node's resource version, or be nil if nothing needs to change. After a conflict with another update,
// Patch reads the Node again and retries with a new patch.
func Patch(ctx context.Context, c *kube.Client, live *corev1.Node,
	patch func(live *corev1.Node) map[string]any) error {
	ref := kube.NodeRef(live.Name)
	for range 5 {
		change := patch(live)
		if change == nil {
			return nil
		}
		b, err := json.Marshal(change)
		if err != nil {
			return err
		}

		_, err = c.Patch(ctx, ref, types.MergePatchType, b)
		if err == nil {
			return nil
		}
		if !kube.IsConflict(err) {
			return kubeapi.MarkTransient(fmt.Errorf("patching node %s: %w", ref.Name, err))
		}
		if live, err = c.Node(ctx, ref.Name, kube.Current); err != nil {
			return kubeapi.MarkTransient(fmt.Errorf("reading node %s: %w", ref.Name, err))
		}
	}
	return resource.TransientError{Err: fmt.Errorf("cannot patch node %s: repeated conflicts with other updates",
		ref.Name)}
}

// waitRegistered waits until the node exists and reports the required kubelet and runtime.
func (n Node) waitRegistered(ctx context.Context, env *resource.Env) (
	c *kube.Client, live *corev1.Node, err error,
) {
	why, err := resource.Poll(ctx, env, RegisterPause, RegisterTime, func(ctx context.Context) (string, error) {
		c, live, err = Read(ctx, env, n.API, n.Name)
		_, transient := errors.AsType[resource.TransientError](err)
		switch {
		case transient:
			return err.Error(), nil // keep waiting, with the error as the reason
		case err != nil:
			return "", err
		case live == nil:
			return fmt.Sprintf("the kubelet of %s has not registered its node yet", n.Name), nil
		case n.wrongKubelet(live.Status.NodeInfo.KubeletVersion):
			return fmt.Sprintf("its kubelet still reports version %s", live.Status.NodeInfo.KubeletVersion), nil
		case n.Runtime != "" && runtimeName(live) != n.Runtime:
			return fmt.Sprintf("its kubelet still reports %s", runtimeName(live)), nil
		}
		return "", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("timed out after %s waiting for node %s to register: %s; see \"journalctl -u kubelet\" on that host",
			RegisterTime, n.Name, n.explainUnregistered(ctx, env, why))
	}
	return c, live, err
}

// explainUnregistered appends to why what keeps the kubelet from creating or updating its Node.
func (n Node) explainUnregistered(ctx context.Context, env *resource.Env, why string) string {
	c, err := n.API.Open(ctx, env)
	if err != nil {
		return why
	}
	if r := c.CreationRefusal(ctx, kube.NodeRef(n.Name)); r != nil {
		why += "; the Node is rejected by " + r.String()
	}
	return c.Explain(ctx, why, env.Kernel.Now(), kube.NodeRef(n.Name))
}

// patch returns the JSON merge patch for the node. Null values remove labels and annotations. The list of taints is
// replaced as a whole, so the patch is valid only for this resource version.
func (n Node) patch(live *corev1.Node) map[string]any {
	liveAnnotations := live.Annotations

	// Remove the labels and taints that Kubewright set earlier, and then add the wanted ones.
	labels := map[string]any{}
	for _, key := range splitList(liveAnnotations[labelsAnnotation]) {
		labels[key] = nil
	}

	for key, value := range n.Labels {
		labels[key] = value
	}

	taints := slices.DeleteFunc(slices.Clone(live.Spec.Taints), func(t corev1.Taint) bool {
		name := taintName(t)
		return slices.Contains(splitList(liveAnnotations[taintsAnnotation]), name) ||
			slices.Contains(n.taintNames(), name) || t.Key == QueuedTaint
	})
	taints = append(taints, lists.Map(n.Taints, Taint.Core)...)

	// Record what Kubewright sets now, so that a later run can remove it.
	annotations := map[string]any{labelsAnnotation: nil, taintsAnnotation: nil}
	if len(n.Labels) > 0 {
		annotations[labelsAnnotation] = strings.Join(n.labelNames(), ",")
	}
	if len(n.Taints) > 0 {
		annotations[taintsAnnotation] = strings.Join(n.taintNames(), ",")
	}
	if n.Replaces != "" {
		annotations[replacedAnnotation] = n.Replaces
	}

	spec := map[string]any{"taints": taints}
	if IsLeaving(live) { // the node stays after all, so undo the cordon of its drain
		annotations[LeavingAnnotation] = nil
		spec["unschedulable"] = nil
	}
	if IsWithdrawn(live) && (IsLeaving(live) || !live.Spec.Unschedulable) { // also after kubectl uncordon
		labels[WithdrawnLabel] = nil
	}
	return map[string]any{
		"metadata": map[string]any{"resourceVersion": live.ResourceVersion, "labels": labels,
			"annotations": annotations},
		"spec": spec,
	}
}

// LeavingAnnotation marks a node that Drain cordoned to remove it from the cluster. If the node stays after all, the
// Node resource removes the annotation and the cordon. It never removes a cordon that a user made.
const LeavingAnnotation = "kubewright.dev/leaving"

// IsLeaving reports whether a node has LeavingAnnotation.
func IsLeaving(node *corev1.Node) bool {
	_, leaving := node.Annotations[LeavingAnnotation]
	return leaving
}

// PodRanges returns a node's Pod CIDRs, primary IP family first.
func PodRanges(node *corev1.Node) []string {
	if len(node.Spec.PodCIDRs) == 0 && node.Spec.PodCIDR != "" {
		return []string{node.Spec.PodCIDR}
	}
	return node.Spec.PodCIDRs
}
