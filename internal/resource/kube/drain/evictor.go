package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

const (
	// drainPollInterval is the time between checks for remaining Pods. EvictRetryInterval is the time between attempts
	// to evict a Pod, as in kubectl (EvictErrorRetryDelay in k8s.io/kubectl/pkg/cmd/drain).
	drainPollInterval  = time.Second
	EvictRetryInterval = 5 * time.Second
	// evictAtOnce is the number of concurrent evictions. Each takes a few milliseconds, or as long as a webhook needs.
	evictAtOnce = 4
	// maxLeft is the number of remaining Pods listed when a drain times out.
	maxLeft = 20
	// maxShown is the number of remaining Pods that are shown during a drain, with their conditions and events.
	maxShown = 3
)

// evictor holds the state of a drain in progress.
type evictor struct {
	Drain
	ties     map[types.UID]ties
	attempts map[types.UID]evictionAttempt
	// initial holds the Pods found at the start. Pods that appear later were scheduled despite the cordon.
	initial   map[types.UID]bool
	remaining []remainingPod
	// needUncordon names the Pods that were ready at the start, and cannot be replaced before the uncordon.
	needUncordon []string
	// pollErr is the error of the last attempt to list the remaining Pods.
	pollErr error
	// patient is true if the drain waits for a kubelet that stops reporting, so that an upgrade outlasts a short
	// outage.
	patient bool
	// down is true if no kubelet or controller will confirm the termination of the remaining Pods.
	down bool

	routes routeHold

	keeper *replicas.Keeper
	// decision is the keeper's latest.
	decision replicas.Decision
	// timeoutFrom holds the time at which the keeper last restarted the timeout.
	timeoutFrom time.Time
	// wasFull is true if a replacement was unschedulable at the time roomChecked.
	wasFull     bool
	roomChecked time.Time
}

// evictionAttempt is the time and result of the last attempt to evict a Pod.
type evictionAttempt struct {
	at      time.Time
	refused error
}

// remainingPod is a Pod that is still on the node.
type remainingPod struct{ name, why, remedy string }

// wait evicts Pods until none remains that must leave the node. The keeper can restart the timeout.
func (e *evictor) wait(ctx context.Context, env *resource.Env) error {
	for limit := e.Limit(); limit > 0; limit = e.Limit() - time.Since(e.timeoutFrom) {
		if why, err := e.evictFor(ctx, env, limit); err != nil || why == "" {
			return err
		}
	}
	return e.timeoutError()
}

// evictFor evicts Pods until none remains or limit expires. On timeout, why describes the remaining Pods. It retries
// after API errors, and fails if a workload cannot move or the node is down.
func (e *evictor) evictFor(ctx context.Context, env *resource.Env, limit time.Duration) (why string, err error) {
	return resource.Poll(ctx, env, drainPollInterval, limit, func(ctx context.Context) (string, error) {
		err := e.poll(ctx, env)
		if stuck, ok := errors.AsType[*replicas.StuckError](err); ok {
			return "", e.stuckError(e.explainStuck(ctx, env, stuck))
		}

		switch {
		case err == nil && len(e.remaining) == 0:
			return "", nil
		case err == nil && e.down && !e.patient: // the kubelet is unresponsive, and this drain does not wait for it
			return "", e.downError()
		case err == nil:
			e.pollErr = nil
		case ctx.Err() == nil: // keep polling, because API servers may restart during a drain
			e.pollErr = err
		case e.remaining == nil && e.pollErr == nil:
			// The timeout caused this error, so it is kept only because there is nothing else to report.
			e.pollErr = err
		}
		return e.String(), nil
	})
}

// explainStuck adds Kubernetes' events about the replacement to an error.
func (e *evictor) explainStuck(ctx context.Context, env *resource.Env,
	stuck *replicas.StuckError) *replicas.StuckError {
	ctx = context.WithoutCancel(ctx) // the drain's own time may be up
	if c, err := e.API.Open(ctx, env); err == nil {
		stuck.Why = replicas.Explain(ctx, c, stuck.Progress, env.Kernel.Now())
	}
	return stuck
}

// poll lists the Pods that remain on the node and evicts those that are due.
func (e *evictor) poll(ctx context.Context, env *resource.Env) error {
	c, err := e.API.Open(ctx, env)
	if err != nil {
		return err
	}
	node, err := c.Node(ctx, e.Node, kube.Current)
	if kube.IsNotFound(err) {
		e.remaining = nil
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading node %s: %w", e.Node, err)
	}
	if e.Dead && unresponsiveReason(node) != "" { // no kubelet would confirm that the Pods have terminated
		e.remaining = nil
		return nil
	}

	if err := e.withdrawRoutes(ctx, c, node); err != nil {
		return err
	}

	pods, budgets, err := e.listPods(ctx, c)
	if err == nil {
		err = e.holdBack(ctx, env, c, node, pods, budgets)
	}
	if err != nil {
		return err
	}

	if e.evictDue(ctx, c, pods, budgets) {
		if ctx.Err() != nil {
			return ctx.Err() // canceled evictions must not be reported as refused
		}
		// List again: many Pods terminate immediately, and a budget that allowed one eviction now allows none.
		pods, budgets, err = e.listPods(ctx, c)
		if err != nil {
			return err
		}
	}

	e.recordRemaining(ctx, env, c, node, pods, budgets)
	return nil
}

// recordRemaining stores the Pods that are still on the node in e.remaining, each with the reason and a remedy. It sets
// e.down if nothing will confirm that they have terminated.
func (e *evictor) recordRemaining(ctx context.Context, env *resource.Env, c *kube.Client, node *corev1.Node,
	pods []*corev1.Pod, budgets budgetIndex) {
	unreachable := unresponsiveReason(node)
	// With the out-of-service taint, Kubernetes deletes the Pods without the kubelet's confirmation.
	e.down = unreachable != "" && !kubenode.HasTaint(node, corev1.TaintNodeOutOfService)
	e.remaining = nil

	// Only the first few Pods are shown, so those that only wait for other Pods to leave go last.
	waitsForOthers := func(pod *corev1.Pod) bool { return e.decision.Spared[pod.UID] }
	ordered := slices.DeleteFunc(slices.Clone(pods), waitsForOthers)
	ordered = append(ordered, lists.Filter(pods, waitsForOthers)...)

	for _, pod := range ordered {
		entry := remainingPod{name: kube.NameOf(pod)}
		entry.why, entry.remedy = e.whyRemains(pod, budgets, unreachable, env.Kernel.Now())
		if !e.initial[pod.UID] && capacity.ToleratesCordon(pod) {
			entry.why += "; it was scheduled on the cordoned node because it tolerates the cordon"
			entry.remedy = "Pods that tolerate node.kubernetes.io/unschedulable keep returning to the node: remove " +
				"that toleration, or scale the workload down during the drain"
		}
		if len(e.remaining) < maxShown {
			entry.why = explainRemaining(ctx, c, entry.why, pod, budgets, env.Kernel.Now())
		}
		e.remaining = append(e.remaining, entry)
	}
}

// whyRemains explains why a Pod is still on the node, and what to do. unreachable is the reason why the node's kubelet
// is unresponsive, or empty.
func (e *evictor) whyRemains(pod *corev1.Pod, budgets budgetIndex, unreachable string,
	now time.Time) (why, remedy string) {
	last, attempted := e.attempts[pod.UID]
	blocking := blockingBudgets(pod, budgets)
	heldReason := e.decision.Held[pod.UID] // set if the drain holds the Pod back to keep its workload available
	// If something else, such as a webhook, refused the last eviction, that explains more than the Pod's budget.
	refusedForOtherCause := attempted && len(blocking) == 1 && kube.BudgetCause(last.refused) == ""
	// The eviction of a held Pod is not attempted again, so an earlier refusal does not count for it.
	budgetIsCause := len(blocking) > 0 && (heldReason != "" || !refusedForOtherCause)

	switch {
	case pod.DeletionTimestamp != nil:
		return ExplainTerminating(pod, unreachable, now)
	case budgetIsCause:
		return explainBudgets(blocking, e.ties[pod.UID].describe(pod).Tied)
	case heldReason != "":
		return heldReason, ""
	case e.routes.isHolding():
		return "waits for the withdrawal of the node's BGP routes", ""
	case attempted:
		return ExplainRefusal(last.refused)
	}
	return "was just scheduled", ""
}

// explainRemaining returns why, extended by the conditions and events of a Pod that is still on the node. If a budget
// blocks the eviction, it also covers one unready Pod of that budget, whose recovery would unblock the eviction.
func explainRemaining(ctx context.Context, c *kube.Client, why string, pod *corev1.Pod, budgets budgetIndex,
	now time.Time) string {
	if pod.DeletionTimestamp != nil && now.Before(pod.DeletionTimestamp.Time) { // still within its grace period
		return why
	}
	objects := []kube.Ref{kube.PodRef(pod.Namespace, pod.Name)}
	if blocking := blockingBudgets(pod, budgets); len(blocking) == 1 {
		peers, _ := c.Pods(ctx, pod.Namespace, blocking[0].pods.String(), kube.Cached) // optional detail
		unready := func(peer *corev1.Pod) bool { return !kube.IsPodReady(peer) && peer.DeletionTimestamp == nil }
		if i := slices.IndexFunc(peers, unready); i >= 0 {
			objects = append(objects, kube.PodRef(pod.Namespace, peers[i].Name))
		}
	}
	return c.Explain(ctx, why, now, objects...)
}

// listPods returns the Pods to evict, and the budgets in the namespaces of those that are not terminating yet. Its
// first call records the Pods in e.initial. If the node returns to service, later calls return only those Pods.
func (e *evictor) listPods(ctx context.Context, c *kube.Client) (pods []*corev1.Pod, budgets budgetIndex,
	err error) {
	all, err := c.PodsOn(ctx, e.Node)
	if err != nil {
		return nil, nil, fmt.Errorf("listing the Pods on %s: %w", e.Node, err)
	}

	pods = e.podsToEvict(all)
	if e.initial == nil {
		e.initial = map[types.UID]bool{}
		for _, pod := range pods {
			e.initial[pod.UID] = true
		}
	}
	if e.Returns { // as with kubectl drain, a Pod that comes back despite the cordon is not evicted again
		pods = lists.Filter(pods, func(pod *corev1.Pod) bool { return e.initial[pod.UID] })
	}

	var namespaces []string
	for _, pod := range pods {
		if pod.DeletionTimestamp == nil {
			namespaces = lists.AppendNew(namespaces, pod.Namespace)
		}
	}
	budgets, err = readBudgets(ctx, c, namespaces...)
	return pods, budgets, err
}

// evictDue evicts the Pods that are due, and reports whether there were any. A Pod is due if no eviction was attempted
// yet, if the retry interval has passed, or if the budget that blocked it now allows an eviction.
func (e *evictor) evictDue(
	ctx context.Context, c *kube.Client, pods []*corev1.Pod, budgets budgetIndex,
) bool {
	if e.attempts == nil {
		e.attempts = map[types.UID]evictionAttempt{}
	}
	var due []*corev1.Pod
	for _, pod := range pods {
		last, attempted := e.attempts[pod.UID]
		switch {
		case pod.DeletionTimestamp != nil: // already terminating
		case e.decision.Held[pod.UID] != "": // must stay for now, to keep its workload available
		case !attempted, time.Since(last.at) >= EvictRetryInterval:
			due = append(due, pod)
		case kube.BudgetCause(last.refused) != "" && len(blockingBudgets(pod, budgets)) == 0:
			due = append(due, pod)
		}
	}

	mayLeave := func(pod *corev1.Pod) bool { return len(blockingBudgets(pod, budgets)) == 0 }
	if e.routes.holds(slices.ContainsFunc(due, mayLeave), time.Now()) {
		return false
	}

	results := make([]error, len(due))
	var group errgroup.Group
	group.SetLimit(evictAtOnce)
	for i, pod := range due {
		group.Go(func() error {
			results[i] = checkReplaceable(ctx, c, pod)
			if results[i] == nil {
				results[i] = c.Evict(ctx, pod)
			}
			return nil
		})
	}

	_ = group.Wait() // the errors are in results
	for i, pod := range due {
		e.attempts[pod.UID] = evictionAttempt{at: time.Now(), refused: results[i]}
	}
	return len(due) > 0
}

// ExplainRefusal explains the result of an eviction request, and what to do. refused is the request's error, or nil if
// the request was accepted.
func ExplainRefusal(refused error) (why, remedy string) {
	if refused == nil {
		return "eviction was requested", ""
	}
	if e, ok := errors.AsType[irreplaceableError](refused); ok {
		return e.Error(), e.remedy
	}
	if r := kube.RefusalOf(refused); r != nil {
		return "its eviction is rejected by " + r.String(), "Repair or remove " + r.By() + ", or exempt the Pod from it"
	}
	if cause := kube.BudgetCause(refused); cause != "" {
		return cause, budgetRemedy
	}
	return kube.OneLine(refused.Error()), ""
}

// String describes the remaining Pods in one line, which changes only when their state changes.
func (e *evictor) String() string {
	if e.pollErr != nil {
		return e.pollErr.Error()
	}
	var all []string
	for _, l := range e.remaining[:min(len(e.remaining), maxShown)] {
		all = append(all, l.name+": "+l.why)
	}
	if more := len(e.remaining) - len(all); more > 0 {
		all = append(all, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("%d %s on %s: %s", len(e.remaining),
		words.Plural(len(e.remaining), "Pod is left", "Pods are left"), e.Node, strings.Join(all, "; "))
}

// downError returns the error for a drain that cannot finish because the node is down.
func (e *evictor) downError() error {
	return fmt.Errorf("%s on %s cannot terminate: the kubelet has stopped reporting.\n"+
		"    The node stays cordoned. Start the host and its kubelet, and run the command again.\n"+
		"    Or, only if the host is powered off, release its Pods and volumes:\n"+
		"      kubectl taint node %[2]s %[3]s=nodeshutdown:NoExecute\n"+
		"    Remove that taint when the host is back", words.Count(len(e.remaining), "Pod"), e.Node,
		corev1.TaintNodeOutOfService)
}

// timeoutError returns the error for a drain that timed out, with one line per remaining Pod followed by the fixes.
func (e *evictor) timeoutError() error {
	howToContinue := fmt.Sprintf(
		"The node stays cordoned: run the command again to continue, or run \"kubewright node uncordon %s\" to cancel the drain", e.Node)
	if e.undoesCordon() {
		howToContinue = "Then run the command again"
	}
	if len(e.remaining) == 0 { // the Pods were never listed
		return fmt.Errorf("drain timed out after %s: cannot list the remaining Pods on %s: %w. %s", e.Limit(), e.Node,
			e.pollErr, howToContinue)
	}

	lines := []string{fmt.Sprintf("drain timed out after %s: %d %s still on %s:", e.Limit(), len(e.remaining),
		words.Plural(len(e.remaining), "Pod is", "Pods are"), e.Node)}
	var remedies []string
	for i, pod := range e.remaining {
		// Cut the list after maxLeft Pods, unless "and 1 more" would only take the line of the last Pod.
		if more := len(e.remaining) - i; i >= maxLeft && more > 1 {
			lines = append(lines, fmt.Sprintf("and %d more", more))
			break
		}
		lines = append(lines, pod.name+": "+pod.why)
		if pod.remedy != "" && !slices.Contains(remedies, pod.remedy) {
			remedies = append(remedies, pod.remedy)
		}
	}

	if e.pollErr != nil {
		lines = append(lines, "This list may be out of date; the latest check failed: "+e.pollErr.Error())
	}
	for _, r := range append(remedies, howToContinue) {
		lines = append(lines, r+".")
	}
	return resource.BlockedError{Reason: strings.Join(lines, "\n    ")}
}
