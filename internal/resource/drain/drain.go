// Package drain cordons, drains and deletes Nodes, and reports what would block a drain. It uses only the Kubernetes
// API, so it also works for a host that is unreachable.
package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
)

// Drain cordons a node and evicts its Pods as their PodDisruptionBudgets allow, so that their controllers re-create
// them on other nodes. A replicated workload keeps a ready Pod for as long as replicas.Keeper says. DaemonSet Pods,
// static Pods and terminated Pods stay. Drain marks its cordon with LeavingAnnotation, so that the Node resource can
// uncordon the node if it stays in the cluster. An existing cordon is left unchanged.
type Drain struct {
	kubeapi.API `json:"api"`
	Node        string `json:"node"`
	// Timeout is the time allowed for evicting all Pods, and separately for replacing last replicas. The default is 10
	// minutes.
	Timeout time.Duration `json:"timeout,omitempty"`
	// Dead is set if the host is unreachable. If its kubelet is unresponsive too, Drain does not wait for the Pods,
	// because their termination would never be confirmed.
	Dead bool `json:"dead,omitempty"`
	// Returns is set if the node is to run Pods again in the same run. The cordon alone then counts as a disruption.
	Returns bool `json:"returns,omitempty"`
	// Reboot marks the cordon with RebootingAnnotation instead, so that only BackInService removes it.
	Reboot bool `json:"reboot,omitempty"`
	// CordonOnly skips the evictions.
	CordonOnly bool `json:"cordonOnly,omitempty"`
	// Together lists all nodes that leave the cluster or get the same Taints in this run, if Node is one of them.
	// Unreachable lists the hosts that Kubewright cannot reach. The plan expects neither to take Pods.
	Together    []string `json:"together,omitempty"`
	Unreachable []string `json:"unreachable,omitempty"`
	// Taints lists NoExecute taints, which are set once the Pods have left. Kubernetes would delete them all at once,
	// whatever their budgets. If TaintOnly is set, the Pods that tolerate the taints stay.
	Taints    []kubenode.Taint `json:"taints,omitempty"`
	TaintOnly bool             `json:"taintOnly,omitempty"`
	// A rollout sets the remaining fields when the drain starts. Evicted describes the node's workloads before the
	// first attempt. If Accepted is true, a workload that cannot move is only a warning.
	Evicted  []facts.Evicted `json:"evicted,omitempty"`
	Accepted bool            `json:"accepted,omitempty"`
}

// DefaultTimeout is the default timeout of a drain.
const DefaultTimeout = 10 * time.Minute

// ID is named after the node.
func (d Drain) ID() resource.ID { return resource.ID{Kind: "drain", Name: d.Node} }

// Limit returns Timeout or its default.
func (d Drain) Limit() time.Duration { return cmp.Or(d.Timeout, DefaultTimeout) }

// evicts reports whether a Pod must leave the node. A node that returns to service keeps critical Pods that
// tolerate the cordon, just as it keeps DaemonSet Pods. The scheduler could put them back immediately, as it does with
// the approver on a single control plane node.
func (d Drain) evicts(pod *corev1.Pod) bool {
	comesBack := d.Returns && strings.HasPrefix(pod.Spec.PriorityClassName, "system-") && ignoresCordons(pod)
	return !comesBack && !staysOnNode(pod) && (!d.TaintOnly || d.repels(pod))
}

// repels reports whether the new taints would evict a Pod, at once or later.
func (d Drain) repels(pod *corev1.Pod) bool {
	lasting := lists.Filter(pod.Spec.Tolerations, func(t corev1.Toleration) bool { return t.TolerationSeconds == nil })
	return !kube.IsTerminated(pod) && !capacity.Tolerates(lasting, lists.Map(d.Taints, kubenode.Taint.Core))
}

// podsToEvict returns the Pods that must leave the node, sorted by name.
func (d Drain) podsToEvict(pods []*corev1.Pod) []*corev1.Pod {
	list := slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !d.evicts(pod) })
	slices.SortFunc(list, kube.CompareNames)
	return list
}

// Details is the observation of a Drain.
type Details struct {
	Cordoned bool `json:"cordoned,omitempty"`
	// Unresponsive has the details of the Ready condition if the kubelet has stopped reporting.
	Unresponsive string `json:"unresponsive,omitempty"`
	// Pods lists the Pods to evict, sorted by name.
	Pods []PodToEvict `json:"pods,omitempty"`
	// Budgets maps each PodDisruptionBudget that currently blocks an eviction ("default/web") to its status.
	Budgets map[string]string `json:"budgets,omitempty"`
	// Outages lists the Pods that no other node can run. ForecastError is set instead if that is unknown.
	Outages       []capacity.Outage `json:"outages,omitempty"`
	ForecastError string            `json:"forecastError,omitempty"`
	// Staying names the workloads that have Pods on a node that is only cordoned.
	Staying []string `json:"staying,omitempty"`
	// Interrupted names the workloads whose only ready replica is evicted.
	Interrupted []string `json:"interrupted,omitempty"`
	// Untainted is true if the node lacks one of Drain.Taints. Repelled names the workloads that do not tolerate them.
	Untainted bool     `json:"untainted,omitempty"`
	Repelled  []string `json:"repelled,omitempty"`
}

// PodToEvict is a Pod that must leave a drained node.
type PodToEvict struct {
	Name string `json:"name"` // includes the namespace: "default/web-1"
	// Unmanaged is set if the Pod has no controller and will not be re-created.
	Unmanaged bool `json:"unmanaged,omitempty"`
	// EmptyDir is set if the Pod stores data on the node.
	EmptyDir bool `json:"emptyDir,omitempty"`
	// SeveralBudgets is set if more than one PodDisruptionBudget selects the Pod, so that it cannot be evicted.
	SeveralBudgets bool `json:"severalBudgets,omitempty"`
	// RejectedBy names what would reject the replacement of a system Pod: "webhook pods.example.com".
	RejectedBy string `json:"rejectedBy,omitempty"`
	// Volumes describes the PersistentVolumes that tie the Pod to the node: "pvc-1234 (claim default/data)".
	Volumes []string `json:"volumes,omitempty"`
}

// Observe records Details. A missing or dead node is Absent.
func (d Drain) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, node, err := kubenode.Read(ctx, env, d.API, d.Node)
	if d.API.NotCreatedYet(err) || err == nil && node == nil {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	untainted := kubenode.LacksTaints(node, d.Taints)
	if d.Dead && unresponsiveReason(node) != "" || d.TaintOnly && !untainted {
		return resource.Observed{State: resource.Absent}, nil
	}
	pods, err := c.PodsOn(ctx, d.Node)
	if err != nil {
		return resource.Observed{}, kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", d.Node, err))
	}
	if d.CordonOnly {
		details := Details{Cordoned: node.Spec.Unschedulable, Staying: workloadsOf(d.podsToEvict(pods))}
		return resource.Observed{State: resource.Present}.WithDetails(details), nil
	}
	type budgetsKey struct{}
	budgets, err := resource.Memoize(env.Memo, budgetsKey{},
		func() (budgetIndex, error) { return readBudgets(ctx, c, metav1.NamespaceAll) })
	if err != nil {
		return resource.Observed{}, err
	}
	details := Details{Cordoned: node.Spec.Unschedulable, Unresponsive: unresponsiveReason(node),
		Budgets: map[string]string{}, Untainted: untainted, Repelled: workloadsOf(lists.Filter(pods, d.repels))}
	for _, pod := range d.podsToEvict(pods) {
		blocking := blockingBudgets(pod, budgets)
		if len(blocking) == 1 {
			details.Budgets[kube.NameOf(blocking[0])] = blocking[0].describe()
		}
		rejectedBy := ""
		// Other errors are left to the eviction, which repeats the check.
		if e, ok := errors.AsType[irreplaceableError](checkReplaceable(ctx, c, pod)); ok {
			rejectedBy = e.refusal.By()
		}
		volumes, err := tiedVolumesOf(ctx, c, pod)
		if err != nil {
			return resource.Observed{}, err
		}
		details.Pods = append(details.Pods, PodToEvict{
			Name: kube.NameOf(pod), Unmanaged: metav1.GetControllerOfNoCopy(pod) == nil, EmptyDir: hasEmptyDir(pod),
			SeveralBudgets: len(blocking) > 1, RejectedBy: rejectedBy, Volumes: volumes,
		})
	}
	if env.Memo != nil && len(details.Pods) > 0 { // only a plan needs the forecast, which reads the whole cluster
		if details.Outages, err = d.forecast(ctx, env.Memo, c); err != nil {
			details.ForecastError = err.Error()
		} else if all, err := d.cluster(ctx, env.Memo, c); err == nil {
			details.Interrupted = workloadsOf(lists.Filter(d.podsToEvict(pods), all.IsOnlyReplica))
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(details), nil
}

// Diff describes what happens to the Pods and which budgets delay their eviction.
func (d Drain) Diff(o resource.Observed) []resource.Change {
	details := resource.DetailsOf[*Details](o)
	if details == nil {
		return nil
	}
	var changes []resource.Change
	if !details.Cordoned {
		changes = append(changes, resource.Change{What: "cordoned", Old: "no", New: "yes", Disturbs: d.Returns,
			Sentence: "the node is cordoned"})
		if len(details.Staying) > 0 {
			changes[0].Why = "not drained; the outage affects " + words.Join(details.Staying, maxLeft)
		}
	}
	changes = append(changes, details.workloadChanges()...)
	var stranded []string
	for _, outage := range details.Outages {
		stranded = append(stranded, outage.Pods...)
		changes = append(changes, resource.Change{What: outage.String(), Old: words.Count(len(outage.Pods), "Pod"),
			New: "Pending", Why: outage.Why, Disturbs: true,
			Sentence: fmt.Sprintf("%s: %s will be Pending", outage, words.Count(len(outage.Pods), "Pod"))})
	}
	var move, alone, emptyDir, several []string
	for _, pod := range details.Pods {
		if len(pod.Volumes) > 0 {
			changes = append(changes, resource.Change{What: "Pod " + pod.Name, Disturbs: true,
				Old: "uses volume " + words.Join(pod.Volumes, kubeapi.MaxNames) + " on this node",
				New: "cannot run until the node is back in service",
				Sentence: fmt.Sprintf("Pod %s cannot run until the node is back, because it uses volume %s",
					pod.Name, words.Join(pod.Volumes, kubeapi.MaxNames))})
		}
		switch {
		case pod.Unmanaged:
			alone = append(alone, pod.Name)
		case len(pod.Volumes) == 0 && !slices.Contains(stranded, pod.Name):
			move = append(move, pod.Name)
		}
		if pod.EmptyDir && !pod.Unmanaged {
			emptyDir = append(emptyDir, pod.Name)
		}
		if pod.RejectedBy != "" {
			changes = append(changes, resource.Change{What: "Pod " + pod.Name, Disturbs: true,
				Old: "its replacement would be rejected by " + pod.RejectedBy,
				New: "no Pod is evicted until that ends",
				Sentence: "no Pod is evicted while a replacement for " + pod.Name + " would be rejected by " +
					pod.RejectedBy})
		}
		if pod.SeveralBudgets {
			several = append(several, pod.Name)
		}
	}
	if len(move) > 0 {
		changes = append(changes, d.describeMove(move, details))
	}
	for _, pod := range alone {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "present", New: "lost: it has no controller",
			Disturbs: true, Sentence: "Pod " + pod + " is lost: it has no controller"})
	}
	if len(emptyDir) > 0 {
		changes = append(changes, resource.Change{What: "data in emptyDir volumes",
			Old: "used by " + words.Join(emptyDir, kubeapi.MaxNames), New: "lost", Disturbs: true,
			Sentence: "the drain deletes the emptyDir data of " + words.Join(emptyDir, kubeapi.MaxNames)})
	}
	for _, name := range slices.Sorted(maps.Keys(details.Budgets)) {
		changes = append(changes, resource.Change{What: "PodDisruptionBudget " + name, Old: "blocks eviction: it " +
			details.Budgets[name], New: fmt.Sprintf("wait up to %s", d.Limit()), Disturbs: true,
			Sentence: fmt.Sprintf("the drain waits up to %s for PodDisruptionBudget %s, which %s", d.Limit(), name,
				details.Budgets[name])})
	}
	for _, pod := range several {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "has several PodDisruptionBudgets",
			New: "cannot be evicted until it has only one", Disturbs: true,
			Sentence: "Pod " + pod + " cannot be evicted while it has several PodDisruptionBudgets"})
	}
	return changes
}

// workloadChanges names the workloads that the drain interrupts, or keeps off the node for good.
func (d Details) workloadChanges() []resource.Change {
	taint := resource.Change{What: "NoExecute taint", Old: "absent", New: "set after the drain", Disturbs: true,
		Sentence: "the node gets a NoExecute taint after the drain"}
	if len(d.Repelled) > 0 {
		taint.Why = "not tolerated by " + words.Join(d.Repelled, maxLeft)
	}
	return slices.Concat(resource.ChangeIf(d.Untainted, taint),
		resource.ChangeIf(len(d.Interrupted) > 0, resource.Change{What: "workloads with one ready replica",
			Old: words.Join(d.Interrupted, maxLeft), New: "interrupted until a new Pod is ready", Disturbs: true,
			Sentence: "the drain interrupts workloads with one ready replica: " + words.Join(d.Interrupted, maxLeft)}))
}

// describeMove describes what happens to the Pods for which no outage is predicted.
func (d Drain) describeMove(pods []string, details *Details) resource.Change {
	c := resource.Change{What: "Pods", Old: fmt.Sprintf("%d (%s)", len(pods), words.Join(pods, kubeapi.MaxNames)),
		New: "evicted", Disturbs: true,
		Sentence: "the drain evicts " + words.Join(pods, kubeapi.MaxNames)}
	switch {
	case details.Unresponsive != "":
		c.Why = "they stay Terminating while the node is down"
	case slices.Contains(d.Unreachable, d.Node):
		c.Why = "the host is unreachable; they stay Terminating if it is down"
	case details.ForecastError != "":
		c.Why = noForecast + details.ForecastError
	default:
		c.New = "moved to other nodes"
		c.Sentence = "the drain moves " + words.Join(pods, kubeapi.MaxNames) + " to other nodes"
	}
	return c
}

// Apply cordons the node, evicts the Pods, and waits until they are gone. It starts only once the system Pods could be
// replaced.
func (d Drain) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	c, node, err := kubenode.Read(ctx, env, d.API, d.Node)
	if err != nil || node == nil {
		return err
	}
	rejected := func(pod PodToEvict) bool { return pod.RejectedBy != "" }
	if slices.ContainsFunc(resource.DetailsOf[Details](before).Pods, rejected) {
		if err := d.waitUntilReplaceable(ctx, env); err != nil {
			return err
		}
	}
	if err := d.predictRoom(ctx, c); err != nil {
		return err
	}
	if err := kubenode.SetQueued(ctx, c, node, false); err != nil {
		return err
	}
	if err := kubenode.Patch(ctx, c, node, d.cordon); err != nil || d.CordonOnly {
		return err
	}
	if d.Returns {
		if err := d.waitForCordonTaint(ctx, env); err != nil {
			return err
		}
	}
	e := &evictor{Drain: d, tied: map[string]bool{},
		patient: d.Returns && !d.Reboot && unresponsiveReason(node) == ""}
	for _, pod := range resource.DetailsOf[Details](before).Pods {
		e.tied[pod.Name] = len(pod.Volumes) > 0
	}
	if err := e.wait(ctx, env); err != nil || d.Returns && len(d.Taints) == 0 {
		return err
	}
	if err := e.awaitReplacements(ctx, env); err != nil {
		return err
	}
	// A replacement that tolerates the cordon may have come to the same node.
	if err := e.wait(ctx, env); err != nil || len(d.Taints) == 0 {
		return err
	}
	if c, node, err = kubenode.Read(ctx, env, d.API, d.Node); err != nil || node == nil {
		return err
	}
	return kubenode.Patch(ctx, c, node, func(n *corev1.Node) map[string]any { return kubenode.AddTaints(n, d.Taints) })
}

// waitForCordonTaint waits until a controller manager has tainted the cordoned node. A healthy controller manager may
// not be the leader yet: there is no leader for 15 s after the leader restarts, and evicted Pods would remain endpoints
// of their Services.
func (d Drain) waitForCordonTaint(ctx context.Context, env *resource.Env) error {
	limit := min(d.Limit(), kubenode.RegisterTime)
	why, err := resource.Poll(ctx, env, kubenode.RegisterPause, limit, func(ctx context.Context) (string, error) {
		_, node, err := kubenode.Read(ctx, env, d.API, d.Node)
		if err != nil || node == nil || kubenode.HasTaint(node, corev1.TaintNodeUnschedulable) {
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
