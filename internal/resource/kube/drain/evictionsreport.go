package drain

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// EvictionsReport finds what would make drains fail, without evicting anything. It checks the PodDisruptionBudgets of
// all running Pods, and dry-runs the eviction of one Pod per controller and the replacement of system Pods. Its result
// is a list of Obstacle.
type EvictionsReport struct {
	API kubeapi.API `json:"api"`
	// Nodes lists the nodes that will be drained. If it is empty, all nodes will be.
	Nodes []string `json:"nodes,omitempty"`
}

// Obstacle is a reason why Pods cannot be evicted.
type Obstacle struct {
	// Cause and Remedy are sentences without final periods.
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
	// Pods names a few of the affected Pods.
	Pods string `json:"pods"`
	// Irreplaceable is set if the Pods are system Pods whose replacements would be rejected.
	Irreplaceable bool `json:"irreplaceable,omitempty"`
	// Degraded names a workload that is down to one ready replica, and Node the node of that replica.
	Degraded string `json:"degraded,omitempty"`
	Node     string `json:"node,omitempty"`
}

func (o Obstacle) String() string { return o.Cause + "; affected Pods: " + o.Pods }

const (
	// maxTrials is the number of Pods that get a dry run, besides system Pods. trialsAtOnce of them run concurrently.
	maxTrials, trialsAtOnce = 500, 8
	// trialsTime is the time after which the report skips the remaining dry runs. It exceeds the default timeout of a
	// webhook, and is shorter than the time limit of a report.
	trialsTime = 15 * time.Second
)

// ID is the same on every host.
func (EvictionsReport) ID() resource.ID { return resource.ID{Kind: "evictions", Name: "cluster"} }

// Look returns the obstacles to a drain: blocking budgets, workloads that are down to one ready replica, and rejected
// dry runs. It skips the dry runs that have not finished within trialsTime.
func (r EvictionsReport) Look(ctx context.Context, env *resource.Env) ([]Obstacle, error) {
	trialsCtx, cancel := context.WithTimeout(ctx, trialsTime)
	defer cancel()
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	var found obstacles
	samples, err := r.checkBudgets(ctx, c, &found)
	if err != nil {
		return nil, err
	}
	if err := found.addDegraded(ctx, c, samples.downToOne, env.Kernel.Now()); err != nil {
		return nil, err
	}

	results := make([]Obstacle, len(samples.trials))
	var g errgroup.Group
	g.SetLimit(trialsAtOnce)
	for i, pod := range samples.trials {
		g.Go(func() error {
			results[i] = tryEviction(trialsCtx, c, pod)
			return nil
		})
	}
	_ = g.Wait() // the functions return no errors
	for i, o := range results {
		if o.Cause != "" {
			found.add(o, samples.trials[i])
		}
	}
	return found.list(), nil
}

// samples holds the Pods that need a closer look.
type samples struct {
	// trials holds one Pod per controller for the dry runs, system Pods first.
	trials []*corev1.Pod
	// downToOne holds the last ready Pod of each workload that wants several.
	downToOne []*corev1.Pod
}

// checkBudgets adds the obstacles that follow from PodDisruptionBudgets to found. In the same pass over the running
// Pods, it picks the samples for the remaining checks: the last ready replica of each workload that wants several, and
// one Pod per controller for a dry run. Of the Pods for dry runs, at most maxTrials are not system Pods.
func (r EvictionsReport) checkBudgets(ctx context.Context, c *kube.Client, found *obstacles) (samples, error) {
	budgets, err := readBudgets(ctx, c, metav1.NamespaceAll)
	if err != nil {
		return samples{}, err
	}
	downToOne, err := listDownToOne(ctx, c)
	if err != nil {
		return samples{}, kubeapi.MarkTransient(err)
	}

	nodes := sets.New(r.Nodes...)
	var systemTrials, otherTrials, lastReplicas []*corev1.Pod
	sampled := sets.New[string]()
	err = c.EachPod(ctx, "status.phase=Running", func(pod *corev1.Pod) {
		onDrainedNode := len(nodes) == 0 || nodes.Has(pod.Spec.NodeName) // an empty list stands for all nodes
		if !onDrainedNode || pod.DeletionTimestamp != nil {
			return
		}

		// Only the drain of a node that returns to service stops at a workload's last ready replica.
		isLastReplica := downToOne.Has(capacity.Workload(pod)) && kube.IsPodReady(pod)
		if isLastReplica && (Drain{Returns: true}).evicts(pod) {
			lastReplicas = append(lastReplicas, pod)
		}
		if blocking := blockingBudgets(pod, budgets); len(blocking) > 0 && !staysOnNode(pod) {
			found.add(budgetObstacle(blocking), pod)
			return
		}

		// Pick the Pods for the dry runs. A Pod without a controller stands for itself.
		controller := kube.NameOf(pod)
		if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
			controller = pod.Namespace + "/" + owner.Kind + "/" + owner.Name
		}
		switch {
		case sampled.Has(controller): // one dry run per controller is enough
		case isSystemPod(pod) && kube.IsPodReady(pod):
			systemTrials = append(systemTrials, pod)
			sampled.Insert(controller)
		case !isSystemPod(pod) && !staysOnNode(pod) && len(otherTrials) < maxTrials:
			otherTrials = append(otherTrials, pod)
			sampled.Insert(controller)
		}
	})
	if err != nil {
		return samples{}, kubeapi.MarkTransient(fmt.Errorf("reading Pods: %w", err))
	}
	return samples{trials: append(systemTrials, otherTrials...), downToOne: lastReplicas}, nil
}

// addDegraded adds an obstacle for each workload that would stop a drain, because it has one ready replica and no other
// is starting. lastReplicas holds the Pods that are such a last replica; only the first maxLeft are examined.
func (all *obstacles) addDegraded(ctx context.Context, c *kube.Client, lastReplicas []*corev1.Pod,
	now time.Time) error {
	for _, pod := range lastReplicas[:min(len(lastReplicas), maxLeft)] {
		residents, err := Drain{}.survey(ctx, c, []*corev1.Pod{pod}, now)
		if err != nil {
			return kubeapi.MarkTransient(err)
		}

		for _, r := range residents {
			if r.Degraded {
				all.add(Obstacle{Degraded: r.Workload, Node: pod.Spec.NodeName,
					Cause:  "the drain of " + pod.Spec.NodeName + " would stop: " + DescribeDegraded(r),
					Remedy: "Repair the workload, or add " + condition.InterruptionFlag(r.Workload)}, pod)
			}
		}
	}
	return nil
}

// budgetObstacle describes the budgets that block an eviction.
func budgetObstacle(blocking []budget) Obstacle {
	if b := blocking[0]; len(blocking) == 1 {
		return Obstacle{Remedy: "Add replicas, repair the unready Pods, or relax the budget",
			Cause: fmt.Sprintf("PodDisruptionBudget %s allows no evictions, which blocks drains: it %s",
				kube.NameOf(b), b.describe())}
	}
	var names []string
	for _, b := range blocking {
		names = append(names, kube.NameOf(b))
	}
	return Obstacle{Remedy: "Delete all but one of these budgets, or make their selectors disjoint",
		Cause: "PodDisruptionBudgets " + words.Join(names, kubeapi.MaxNames) + " select the same Pods, which blocks " +
			"drains: a Pod with more than one budget cannot be evicted"}
}

// tryEviction dry-runs the replacement of a system Pod, and then the eviction of any Pod that a drain would evict. It
// returns the first obstacle, or the zero value if there is none.
func tryEviction(ctx context.Context, c *kube.Client, pod *corev1.Pod) Obstacle {
	if e, ok := errors.AsType[irreplaceableError](checkReplaceable(ctx, c, pod)); ok {
		return Obstacle{Cause: "new system Pods would be rejected by " + e.refusal.String(), Remedy: e.remedy,
			Irreplaceable: true}
	}
	if staysOnNode(pod) {
		return Obstacle{}
	}

	// Only a refusal, such as by a webhook, is an obstacle. Other errors are transient, or come from
	// PodDisruptionBudgets, which checkBudgets covers.
	if r := kube.RefusalOf(c.EvictDryRun(ctx, pod)); r != nil {
		return Obstacle{Cause: "drains would be blocked: evictions are rejected by " + r.String(),
			Remedy: c.Remedy(ctx, r, pod.Namespace)}
	}
	return Obstacle{}
}

// obstacles collects the Pods that each obstacle affects.
type obstacles struct {
	order []Obstacle
	pods  map[Obstacle][]string
}

func (all *obstacles) add(o Obstacle, pod *corev1.Pod) {
	if all.pods == nil {
		all.pods = map[Obstacle][]string{}
	}
	if all.pods[o] == nil {
		all.order = append(all.order, o)
	}
	all.pods[o] = append(all.pods[o], kube.NameOf(pod))
}

// list returns the obstacles in the order in which they were found.
func (all *obstacles) list() []Obstacle {
	for i, o := range all.order {
		all.order[i].Pods = words.Join(all.pods[o], kubeapi.MaxNames)
	}
	return all.order
}
