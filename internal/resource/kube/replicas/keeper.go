package replicas

import (
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Keeper decides which Pods a drain may evict now. It first lets go the Pods that can move without loss, and keeps the
// last ready replica of each workload until another serves. Harm comes last, when nothing blocks the drain any more.
type Keeper struct {
	Node string
	// Evicted holds the baselines of the node's workloads.
	Evicted []facts.Evicted
	// Timeout limits the wait for each workload's replacement.
	Timeout time.Duration
	// Accepts reports whether a workload that cannot move causes a warning, instead of stopping the drain.
	Accepts func(workload string) bool
	Warn    func(message string)
	// Taints is true if the node gets NoExecute taints after the drain, which delete the Pods that have returned to it.
	Taints bool
	// UserCordon is true if the user has cordoned the node. No uncordon then ends the wait of Pods that need it.
	UserCordon bool
	// Earlier lists the nodes whose drains were running when this one started. They may rely on this node's Pods.
	Earlier []string

	started time.Time
	// waits holds, by the name of a workload, the wait for its replacements.
	waits map[string]*wait
	// harmed holds the Pods that were let go although that does harm.
	harmed map[types.UID]bool
	// interrupted lists the workloads that the keeper has warned of.
	interrupted []string
}

// Cluster answers the keeper's questions for one decision.
type Cluster interface {
	Workload(facts.Evicted) (Workload, error)
	// IsDraining reports whether Kubewright has cordoned a node, in order to take it out of service.
	IsDraining(node string) (bool, error)
	// WouldTake reports whether the drained node could run a Pod after its uncordon.
	WouldTake(*corev1.Pod) (bool, error)
}

// Decision names the Pods that must stay for now. The others may be evicted.
type Decision struct {
	// Held explains why each of these Pods stays.
	Held map[types.UID]string
	// Spared holds those among them that only wait for other Pods to leave.
	Spared map[types.UID]bool
	// RestartsTimeout is true if the keeper waits with a deadline of its own, or has just let go further Pods.
	RestartsTimeout bool
}

// A verdict is the decision about one Pod, before the order of harm applies.
type verdict struct {
	action action
	// why explains the action keep. With evictLast, it explains the interruption of a replicated workload.
	why string
	// workload names that workload.
	workload string
}

type action int

const (
	evictNow  action = iota // the Pod can move without loss
	keep                    // the Pod must stay until another one serves
	evictLast               // its eviction does harm
)

// Decide returns the Pods that must not be evicted yet. leaving lists all Pods that still have to leave the node. The
// error may be a *StuckError.
func (k *Keeper) Decide(leaving []Pod, c Cluster, now time.Time) (Decision, error) {
	if k.harmed == nil { // the first decision of this drain
		k.started = now
		k.harmed = map[types.UID]bool{}
		k.waits = map[string]*wait{}
	}

	j := judgment{Keeper: k, cluster: c, now: now, verdicts: map[types.UID]verdict{}}
	for _, p := range leaving {
		// Evicting a Pod does harm if it cannot run elsewhere, or if its work is lost.
		if p.Tied || losesWork(p.Pod) {
			j.verdicts[p.UID] = verdict{action: evictLast}
		}
	}

	var judged []string
	for i := range k.Evicted {
		baseline := &k.Evicted[i]
		readyHere := readyPodsOf(baseline.Workload, leaving)
		// Each ReplicaSet of a Deployment has its own baseline, but the Deployment is judged only once, with the
		// baseline of the ReplicaSet that owns its first ready Pod.
		if len(readyHere) == 0 || !owns(*baseline, readyHere[0].Pod) || slices.Contains(judged, baseline.Workload) {
			continue
		}

		judged = append(judged, baseline.Workload)
		if err := j.judgeWorkload(baseline, readyHere); err != nil {
			return Decision{}, err
		}
	}
	return j.order(leaving), nil
}

// losesWork reports whether a Pod has started, and no controller would continue its work elsewhere.
func losesWork(p *corev1.Pod) bool {
	return p.Status.Phase != corev1.PodPending && (RunsToCompletion(p) || metav1.GetControllerOfNoCopy(p) == nil)
}

// judgment holds the state of one decision.
type judgment struct {
	*Keeper
	cluster Cluster
	now     time.Time
	// verdicts omits the Pods that may be evicted now.
	verdicts map[types.UID]verdict
	// awaitsReplacement is true if a wait with a deadline is running.
	awaitsReplacement bool
}

// order turns the verdicts into a decision. It holds back the harmful evictions (evictLast) while any Pod could still
// make the drain fail. The harmful evictions that a PodDisruptionBudget is most likely to refuse are allowed first.
// order records each harmful eviction that it allows, and warns if it interrupts a replicated workload.
//
// Once only budgets block the drain, the evictions that they forbid are requested anyway. Some operators, such as
// KubeVirt and Strimzi, keep their budget closed, and move a Pod themselves when they see the request.
func (j *judgment) order(leaving []Pod) Decision {
	d := Decision{Held: map[types.UID]string{}, Spared: map[types.UID]bool{}, RestartsTimeout: j.awaitsReplacement}
	drainMayFail := slices.ContainsFunc(leaving, j.blocksHarm)
	onlyBudgetsBlock := !slices.ContainsFunc(leaving, func(p Pod) bool { return p.Blocked == "" && j.blocksHarm(p) })
	risks := refusalRisks(leaving)
	highestRisk := slices.Max(append(slices.Collect(maps.Values(risks)), 0)) // Max panics on an empty slice

	for _, p := range leaving {
		switch v := j.verdicts[p.UID]; {
		case p.DeletionTimestamp != nil, v.action == evictNow: // nothing to hold back
		case p.Blocked != "" && v.action == evictLast && onlyBudgetsBlock: // the API decides
		case p.Blocked != "": // a PodDisruptionBudget forbids the eviction
			d.Held[p.UID] = p.Blocked
		case v.action == keep:
			d.Held[p.UID] = v.why
		case drainMayFail, risks[p.UID] < highestRisk:
			d.Held[p.UID] = "keeps running until nothing else blocks the drain"
			d.Spared[p.UID] = true
		case !j.harmed[p.UID]: // a harmful eviction is allowed for the first time
			j.harmed[p.UID] = true
			d.RestartsTimeout = true
			j.warnOfInterruption(v)
		}
	}
	return d
}

// refusalRisks ranks the Pods whose eviction a budget allows now, by how likely it is to refuse after all: 2 if another
// Pod on the node may use the budget up, and otherwise 1.
func refusalRisks(leaving []Pod) map[types.UID]int {
	allowed := lists.Filter(leaving,
		func(p Pod) bool { return p.Budget != "" && p.Blocked == "" && p.DeletionTimestamp == nil })

	risks := map[types.UID]int{}
	for _, p := range allowed {
		risks[p.UID] = min(2, lists.Count(allowed, func(other Pod) bool { return other.Budget == p.Budget }))
	}
	return risks
}

// blocksHarm reports whether a Pod could still make the drain fail. Some operators, such as Longhorn's, open their
// budget only once the other Pods have left, so a budget that an operator may open counts only for a while.
func (j *judgment) blocksHarm(p Pod) bool {
	if p.Blocked != "" {
		operatorMayOpen := p.BudgetHasOwner || hasCustomController(p.Pod)
		return !operatorMayOpen || j.now.Sub(j.started) < min(timing.Recovery, j.Timeout*9/10)
	}
	if p.DeletionTimestamp != nil {
		return !j.harmed[p.UID]
	}
	return j.verdicts[p.UID].action != evictLast
}

func hasCustomController(p *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(p)
	return owner != nil && !slices.Contains([]string{"v1", "apps/v1", "batch/v1"}, owner.APIVersion)
}

func (k *Keeper) warnOfInterruption(v verdict) {
	if v.workload == "" || slices.Contains(k.interrupted, v.workload) {
		return
	}
	k.interrupted = append(k.interrupted, v.workload)
	k.Warn(fmt.Sprintf("%s is interrupted: its last ready replica is evicted before another is ready (%s)",
		v.workload, v.why))
}

// Missing returns the evicted workloads that are not back, without those whose interruption the keeper has warned of.
func (k *Keeper) Missing(read Reader, now time.Time) ([]*StuckError, error) {
	awaited := lists.Filter(k.Evicted,
		func(e facts.Evicted) bool { return e.Ready > 0 && !slices.Contains(k.interrupted, e.Workload) })
	all, err := Recoveries(awaited, read, now)

	var missing []*StuckError
	for i, r := range all {
		if !r.Back() {
			missing = append(missing, &StuckError{Workload: awaited[i].Workload, Ready: r.Ready, Progress: r.Progress})
		}
	}
	return missing, err
}

// StuckError reports that a workload's Pods do not run elsewhere.
type StuckError struct {
	Workload string
	Ready    int
	// Returns is true if the replacements run, but on the node that they must leave.
	Returns bool
	Progress
}

// ReturnsError returns the error for a workload whose Pods come back to a node that is about to be tainted.
func ReturnsError(workload string) *StuckError {
	return &StuckError{Workload: workload, Returns: true,
		Progress: Progress{Why: podsReturn + ", where the new NoExecute taint would delete them all at once"}}
}

const podsReturn = "its Pods tolerate the cordon, and return to the node"

func (e *StuckError) Error() string { return e.Workload + " cannot move to another node: " + e.Why }
