package drain

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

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
	// Sharing names the workloads whose Pods must all leave at once, because they share a ReadWriteOnce claim.
	Sharing []string `json:"sharing,omitempty"`
	// Degraded names the workloads at which the drain would stop, because they are down to one ready replica.
	Degraded []string `json:"degraded,omitempty"`
	// WithoutPreStop names the Services that may drop requests, because evicted Pods of theirs have no preStop hook.
	WithoutPreStop []string `json:"withoutPreStop,omitempty"`
	// Withdraws is true if the node's BGP routes are still to be withdrawn.
	Withdraws bool `json:"withdraws,omitempty"`
	// Untainted is true if the node lacks one of Drain.Taints. Repelled names the workloads that do not tolerate them.
	Untainted bool     `json:"untainted,omitempty"`
	Repelled  []string `json:"repelled,omitempty"`
}

// PodToEvict is a Pod that must leave a drained node.
type PodToEvict struct {
	Name string `json:"name"` // includes the namespace: "default/web-1"
	// Unmanaged is set if the Pod has no controller and will not be re-created.
	Unmanaged bool `json:"unmanaged,omitempty"`
	// RunsToCompletion is set if the Pod's progress is lost, as that of a Job is.
	RunsToCompletion bool `json:"runsToCompletion,omitempty"`
	// EmptyDir is set if the Pod stores data on the node.
	EmptyDir bool `json:"emptyDir,omitempty"`
	// SeveralBudgets is set if more than one PodDisruptionBudget selects the Pod, so that it cannot be evicted.
	SeveralBudgets bool `json:"severalBudgets,omitempty"`
	// RejectedBy names what would reject the replacement of a system Pod: "webhook pods.example.com".
	RejectedBy string `json:"rejectedBy,omitempty"`
	// Volumes describes the PersistentVolumes that tie the Pod to the node: "pvc-1234 (claim default/data)".
	Volumes []string `json:"volumes,omitempty"`
}

// Observe records in Details which Pods the drain would evict, and with what effect. The state is Absent if there is
// nothing to drain: the node is missing or dead, or it already has the taints that are the only reason for the drain.
func (d Drain) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, node, err := kubenode.Read(ctx, env, d.API, d.Node)
	if d.API.NotCreatedYet(err) || (err == nil && node == nil) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	lacksTaints := kubenode.LacksTaints(node, d.Taints)
	dead := d.Dead && unresponsiveReason(node) != "" // neither the host nor its kubelet responds
	alreadyTainted := d.TaintOnly && !lacksTaints
	if dead || alreadyTainted {
		return resource.Observed{State: resource.Absent}, nil
	}

	pods, err := d.observePods(ctx, env.Memo, c)
	if err != nil {
		return resource.Observed{}, kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", d.Node, err))
	}
	withdraws, err := d.observeRoutes(ctx, env, c, node)
	if err != nil {
		return resource.Observed{}, err
	}
	if d.CordonOnly {
		details := Details{Cordoned: node.Spec.Unschedulable, Withdraws: withdraws,
			Staying: workloadsOf(d.podsToEvict(pods))}
		return resource.Observed{State: resource.Present}.WithDetails(details), nil
	}

	type budgetsKey struct{}
	budgets, err := env.Memo.Memoize(budgetsKey{},
		func() (budgetIndex, error) { return readBudgets(ctx, c, metav1.NamespaceAll) })
	if err != nil {
		return resource.Observed{}, err
	}

	details := Details{Cordoned: node.Spec.Unschedulable, Unresponsive: unresponsiveReason(node), Withdraws: withdraws,
		Budgets: map[string]string{}, Untainted: lacksTaints, Repelled: workloadsOf(lists.Filter(pods, d.repels))}
	leaving := d.podsToEvict(pods)
	for _, pod := range leaving {
		if err := details.addPod(ctx, c, pod, leaving, budgets); err != nil {
			return resource.Observed{}, err
		}
	}

	// The forecast reads the whole cluster, and only a plan needs it.
	planning := env.Memo != nil
	if planning && len(leaving) > 0 {
		if err := d.addForecast(ctx, env.Memo, c, &details, leaving, env.Kernel.Now()); err != nil {
			details.ForecastError = err.Error()
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(details), nil
}

// observePods returns the node's Pods. The drains of one plan accept the state since the first of them was observed.
func (d Drain) observePods(ctx context.Context, memo *resource.Memo, c *kube.Client) ([]*corev1.Pod, error) {
	if memo == nil {
		return c.PodsOn(ctx, d.Node)
	}
	type key struct{}
	version, err := memo.Memoize(key{}, func() (string, error) { return c.PodsVersion(ctx) })
	if err != nil {
		return nil, err
	}
	return c.PodsOnSince(ctx, d.Node, version)
}

// addPod records a Pod that must leave the node, with its blocking budget and what its eviction would disrupt. leaving
// holds all such Pods, among which it looks for replicas that share a ReadWriteOnce claim.
func (d *Details) addPod(ctx context.Context, c *kube.Client, pod *corev1.Pod, leaving []*corev1.Pod,
	budgets budgetIndex) error {
	blocking := blockingBudgets(pod, budgets)
	if len(blocking) == 1 {
		d.Budgets[kube.NameOf(blocking[0])] = blocking[0].describe()
	}

	rejectedBy := ""
	// Only a rejected replacement is recorded. If the check itself fails, the eviction repeats it anyway.
	if e, ok := errors.AsType[irreplaceableError](checkReplaceable(ctx, c, pod)); ok {
		rejectedBy = e.refusal.By()
	}

	podTies, err := readTies(ctx, c, pod)
	if err != nil {
		return err
	}
	workload := capacity.Workload(pod)
	siblings := lists.Filter(leaving, func(other *corev1.Pod) bool { return capacity.Workload(other) == workload })
	if workload != "" && podTies.describe(pod).SharedClaim(siblings) != "" {
		d.Sharing = lists.AppendNew(d.Sharing, workload)
	}

	d.Pods = append(d.Pods, PodToEvict{Name: kube.NameOf(pod), Unmanaged: metav1.GetControllerOfNoCopy(pod) == nil,
		RunsToCompletion: replicas.RunsToCompletion(pod), EmptyDir: hasEmptyDir(pod),
		SeveralBudgets: len(blocking) > 1, RejectedBy: rejectedBy, Volumes: podTies.volumes})
	return nil
}

// addForecast sets the fields of details that need the state of the whole cluster: Outages, WithoutPreStop, Degraded
// and Interrupted. leaving holds the Pods to evict.
func (d Drain) addForecast(ctx context.Context, memo *resource.Memo, c *kube.Client, details *Details,
	leaving []*corev1.Pod, now time.Time) error {
	cluster, err := d.cluster(ctx, memo, c)
	if err != nil {
		return err
	}
	if details.Outages, err = d.forecast(ctx, memo, c); err != nil {
		return err
	}

	// A preStop delay helps only if another replica can take over.
	replicated := lists.Filter(leaving,
		func(pod *corev1.Pod) bool { return capacity.Workload(pod) != "" && !cluster.IsOnlyReplica(pod) })
	details.WithoutPreStop = servicesWithoutPreStop(ctx, memo, c, replicated)

	onlyReplicas := lists.Filter(leaving, cluster.IsOnlyReplica)
	// Only the drain of a node that returns to service stops at a degraded workload.
	if d.Returns && len(onlyReplicas) > 0 {
		// downToOne names the workloads that want several replicas and have one ready.
		type key struct{}
		downToOne, err := memo.Memoize(key{},
			func() (sets.Set[string], error) { return listDownToOne(ctx, c) })
		if err != nil {
			return err
		}
		degraded, err := d.findDegraded(ctx, c, leaving, downToOne, now)
		if err != nil {
			return err
		}

		details.Degraded = lists.Map(degraded, func(r replicas.Resident) string { return r.Workload })
		// A workload that wants several replicas is degraded or recovering, so it is not listed as interrupted.
		wantsOne := func(p *corev1.Pod) bool { return !downToOne.Has(capacity.Workload(p)) }
		onlyReplicas = lists.Filter(onlyReplicas, wantsOne)
	}
	details.Interrupted = workloadsOf(onlyReplicas)
	return nil
}
