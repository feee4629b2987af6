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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource"
)

// Drain has a node carry nothing that could run elsewhere: it is cordoned, so that no Pods are put on it, and those on
// it are evicted, as their PodDisruptionBudgets allow; their controllers re-create them on other nodes. Pods of
// DaemonSets, static Pods and those that have ended stay. It is for a node that leaves: the cordon that it makes bears
// LeavingAnnotation, by which Node takes it away again if the node stays after all. A node that was cordoned before it
// leaves as it is.
type Drain struct {
	API  `json:"api"`
	Node string `json:"node"`
	// Timeout is how long Pods may take to leave; 10 minutes if 0.
	Timeout time.Duration `json:"timeout,omitempty"`
	// Dead says that the machine does not answer elsewhere. If its kubelet does not either, Pods are not waited for:
	// nobody will say that they have ended.
	Dead bool `json:"dead,omitempty"`
	// Returns says that the node is to carry Pods again in the same run, so that being cordoned alone counts as a
	// disruption.
	Returns bool `json:"returns,omitempty"`
}

// DrainTime is how long Pods may take to leave a node unless something else is said.
const DrainTime = 10 * time.Minute

// ID is the node's name.
func (d Drain) ID() resource.ID { return resource.ID{Kind: "drain", Name: d.Node} }

func (d Drain) timeout() time.Duration { return cmp.Or(d.Timeout, DrainTime) }

// leaving are the Pods that have to. A node that returns keeps critical Pods that tolerate its cordon, as it keeps
// those of DaemonSets: the scheduler may put them back at once, as it does the approver of a single control plane.
func (d Drain) leaving(pods []unstructured.Unstructured) []*unstructured.Unstructured {
	return slices.DeleteFunc(leaving(pods), func(pod *unstructured.Unstructured) bool {
		class, _, _ := unstructured.NestedString(pod.Object, "spec", "priorityClassName")
		return d.Returns && strings.HasPrefix(class, "system-") && ignoresCordons(pod)
	})
}

// What is known of a Pod that has to leave.
const (
	podAlone    = "no controller"   // it is made again nowhere
	podEmptyDir = "emptyDir"        // it keeps data on the node
	podBudgets  = "several budgets" // it cannot be evicted
)

// Observe finds whether the node is "cordoned" (yes or no) and its kubelet "silent" (what is known of that), the Pods
// that have to leave ("pod NAMESPACE/NAME", what is known of each, with commas between), and the PodDisruptionBudgets
// that let none of theirs go now ("budget NAMESPACE/NAME", what they need and have). A node that is not there, or dead,
// is Absent.
func (d Drain) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, node, err := d.API.node(ctx, env, d.Node)
	if d.API.unmade(err) || err == nil && node == nil {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	if d.Dead && silence(node) != "" {
		return resource.Observed{State: resource.Absent}, nil
	}
	pods, err := c.ListOn(ctx, d.Node)
	if err != nil {
		return resource.Observed{}, passing(fmt.Errorf("listing the Pods on %s: %w", d.Node, err))
	}
	budgets, err := allBudgets(ctx, c)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"cordoned": resource.YesNo(isCordoned(node))}}
	if why := silence(node); why != "" {
		o.Values["silent"] = why
	}
	for _, pod := range d.leaving(pods) {
		var known []string
		if metav1.GetControllerOfNoCopy(pod) == nil {
			known = append(known, podAlone)
		}
		if hasEmptyDir(pod) {
			known = append(known, podEmptyDir)
		}
		switch kept := keeping(pod, budgets); len(kept) {
		case 0:
		case 1:
			o.Values["budget "+kept[0].id()] = kept[0].says()
		default:
			known = append(known, podBudgets)
		}
		o.Values["pod "+podID(pod)] = strings.Join(known, ",")
	}
	return o, nil
}

// Diff says what becomes of the Pods, and what they will have to wait for.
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
		known := listed(o.Value(name))
		if slices.Contains(known, podAlone) {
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
		c := resource.Change{What: "Pods", Old: fmt.Sprintf("%d (%s)", len(move), someOf(move)),
			New: "moved to other nodes", Disturbs: true}
		if why := o.Value("silent"); why != "" {
			c.Why = "but nobody will say that they have ended, as its kubelet does not answer: " + why
		}
		changes = append(changes, c)
	}
	for _, pod := range alone {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "present", New: "lost: it has no controller",
			Disturbs: true})
	}
	if len(emptyDir) > 0 {
		changes = append(changes, resource.Change{What: "data in emptyDir volumes", Old: "of " + someOf(emptyDir),
			New: "lost", Disturbs: true})
	}
	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		if b, ok := strings.CutPrefix(name, "budget "); ok {
			changes = append(changes, resource.Change{What: "PodDisruptionBudget " + b, Old: "lets no Pod go now: it " +
				o.Value(name), New: fmt.Sprintf("waited for, %s at most", d.timeout()), Disturbs: true})
		}
	}
	for _, pod := range several {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "has several PodDisruptionBudgets",
			New: "cannot be evicted before it has one", Disturbs: true})
	}
	return changes
}

// Apply cordons the node, evicts the Pods, and waits until they are gone.
func (d Drain) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, node, err := d.API.node(ctx, env, d.Node)
	if err != nil || node == nil {
		return err
	}
	if err := changeNode(ctx, c, node, cordonToLeave); err != nil {
		return err
	}
	if d.Returns {
		if err := d.controlled(ctx, env); err != nil {
			return err
		}
	}
	return (&emptying{Drain: d}).wait(ctx, env)
}

// controlled waits until a controller manager has answered the cordon with its taint. One that is healthy may not lead
// yet: for 15 s after the leader's restart nobody does, and evicted Pods would stay in their Services.
func (d Drain) controlled(ctx context.Context, env *resource.Env) error {
	limit := min(d.timeout(), registerTime)
	why, err := resource.Patiently(ctx, env, registerPause, limit, func(ctx context.Context) (string, error) {
		_, node, err := d.API.node(ctx, env, d.Node)
		if err != nil || node == nil || slices.ContainsFunc(taintItems(node),
			func(t any) bool { return taintOf(t).Key == corev1.TaintNodeUnschedulable }) {
			return "", err
		}
		return "waiting for a controller manager to notice the cordon", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("no controller manager noticed within %s that %s is cordoned, so none would replace its Pods "+
			"and none was evicted; \"kubewright status\" shows how the control planes are", limit, d.Node)
	}
	return err
}
