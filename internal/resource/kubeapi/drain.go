package kubeapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// Drain cordons a node and evicts its Pods as their PodDisruptionBudgets allow, so that their controllers re-create
// them on other nodes. DaemonSet Pods, static Pods and terminated Pods stay. Drain marks its cordon with
// LeavingAnnotation, so that the Node resource can uncordon the node if it stays in the cluster. An existing cordon is
// left unchanged.
type Drain struct {
	API  `json:"api"`
	Node string `json:"node"`
	// Timeout is the time allowed for evicting all Pods. The default is 10 minutes.
	Timeout time.Duration `json:"timeout,omitempty"`
	// Dead is set if the host is unreachable. If its kubelet is unresponsive too, Drain does not wait for the Pods,
	// because their termination would never be confirmed.
	Dead bool `json:"dead,omitempty"`
	// Returns is set if the node is to run Pods again in the same run. The cordon alone then counts as a disruption.
	Returns bool `json:"returns,omitempty"`
}

// DrainTime is the default timeout of a drain.
const DrainTime = 10 * time.Minute

// ID is named after the node.
func (d Drain) ID() resource.ID { return resource.ID{Kind: "drain", Name: d.Node} }

func (d Drain) timeout() time.Duration { return cmp.Or(d.Timeout, DrainTime) }

// podsToEvict returns the Pods that must leave the node. A node that returns to service keeps critical Pods that
// tolerate the cordon, just as it keeps DaemonSet Pods. The scheduler could put them back immediately, as it does with
// the approver on a single control plane node.
func (d Drain) podsToEvict(pods []*corev1.Pod) []*corev1.Pod {
	return slices.DeleteFunc(evictablePods(pods), func(pod *corev1.Pod) bool {
		return d.Returns && strings.HasPrefix(pod.Spec.PriorityClassName, "system-") && ignoresCordons(pod)
	})
}

// Properties of a Pod that must be evicted.
const (
	podUnmanaged = "no controller"   // the Pod will not be re-created
	podEmptyDir  = "emptyDir"        // the Pod stores data on the node
	podBudgets   = "several budgets" // the Pod cannot be evicted
)

// Observe records these values:
//   - "cordoned": yes or no
//   - "silent": details, if the kubelet is unresponsive
//   - "pod NAMESPACE/NAME": the comma-separated properties of each Pod to evict
//   - "budget NAMESPACE/NAME": the status of each PodDisruptionBudget that currently blocks an eviction
//
// A missing or dead node is Absent.
func (d Drain) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, node, err := readNode(ctx, env, d.API, d.Node)
	if d.API.notCreatedYet(err) || err == nil && node == nil {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	if d.Dead && unresponsiveReason(node) != "" {
		return resource.Observed{State: resource.Absent}, nil
	}
	pods, err := c.PodsOn(ctx, d.Node)
	if err != nil {
		return resource.Observed{}, markTransient(fmt.Errorf("listing the Pods on %s: %w", d.Node, err))
	}
	budgets, err := allBudgets(ctx, c)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"cordoned": resource.YesNo(node.Spec.Unschedulable)}}
	if why := unresponsiveReason(node); why != "" {
		o.Values["silent"] = why
	}
	for _, pod := range d.podsToEvict(pods) {
		var known []string
		if metav1.GetControllerOfNoCopy(pod) == nil {
			known = append(known, podUnmanaged)
		}
		if hasEmptyDir(pod) {
			known = append(known, podEmptyDir)
		}
		switch kept := blockingBudgets(pod, budgets); len(kept) {
		case 0:
		case 1:
			o.Values["budget "+kube.NameOf(kept[0])] = kept[0].describe()
		default:
			known = append(known, podBudgets)
		}
		o.Values["pod "+kube.NameOf(pod)] = strings.Join(known, ",")
	}
	return o, nil
}

// Diff describes what happens to the Pods and which budgets delay their eviction.
func (d Drain) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return nil
	}
	var changes []resource.Change
	if o.Value("cordoned") == "no" {
		changes = append(changes, resource.Change{What: "cordoned", Old: "no", New: "yes", Disturbs: d.Returns})
	}
	var move, alone, emptyDir, several []string
	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		pod, ok := strings.CutPrefix(name, "pod ")
		if !ok {
			continue
		}
		known := splitList(o.Value(name))
		if slices.Contains(known, podUnmanaged) {
			alone = append(alone, pod)
		} else {
			move = append(move, pod)
			if slices.Contains(known, podEmptyDir) {
				emptyDir = append(emptyDir, pod)
			}
		}
		if slices.Contains(known, podBudgets) {
			several = append(several, pod)
		}
	}
	if len(move) > 0 {
		c := resource.Change{What: "Pods", Old: fmt.Sprintf("%d (%s)", len(move), resource.SomeOf(move)),
			New: "moved to other nodes", Disturbs: true}
		if why := o.Value("silent"); why != "" {
			c.Why = "their termination cannot be confirmed because the kubelet is unresponsive: " + why
		}
		changes = append(changes, c)
	}
	for _, pod := range alone {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "present", New: "lost: it has no controller",
			Disturbs: true})
	}
	if len(emptyDir) > 0 {
		changes = append(changes, resource.Change{What: "data in emptyDir volumes",
			Old: "used by " + resource.SomeOf(emptyDir), New: "lost", Disturbs: true})
	}
	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		if b, ok := strings.CutPrefix(name, "budget "); ok {
			changes = append(changes, resource.Change{What: "PodDisruptionBudget " + b, Old: "blocks eviction: it " +
				o.Value(name), New: fmt.Sprintf("wait up to %s", d.timeout()), Disturbs: true})
		}
	}
	for _, pod := range several {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "has several PodDisruptionBudgets",
			New: "cannot be evicted until it has only one", Disturbs: true})
	}
	return changes
}

// Apply cordons the node, evicts the Pods, and waits until they are gone.
func (d Drain) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, node, err := readNode(ctx, env, d.API, d.Node)
	if err != nil || node == nil {
		return err
	}
	if err := changeNode(ctx, c, node, cordonToLeave); err != nil {
		return err
	}
	if d.Returns {
		if err := d.waitForCordonTaint(ctx, env); err != nil {
			return err
		}
	}
	return (&evictor{Drain: d}).wait(ctx, env)
}

// waitForCordonTaint waits until a controller manager has tainted the cordoned node. A healthy controller manager may
// not be the leader yet: there is no leader for 15 s after the leader restarts, and evicted Pods would remain endpoints
// of their Services.
func (d Drain) waitForCordonTaint(ctx context.Context, env *resource.Env) error {
	limit := min(d.timeout(), registerTime)
	why, err := resource.Poll(ctx, env, registerPause, limit, func(ctx context.Context) (string, error) {
		_, node, err := readNode(ctx, env, d.API, d.Node)
		if err != nil || node == nil || hasTaint(node, corev1.TaintNodeUnschedulable) {
			return "", err
		}
		return "waiting for a controller manager to notice the cordon", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("no Pod was evicted: no controller manager noticed within %s that %s is cordoned, so "+
			"evicted Pods would not be replaced; check the control plane with \"kubewright status\"", limit, d.Node)
	}
	return err
}
