package kubehealth

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// PodsReport finds Pods that the cluster fails to schedule or start, and Pods that share an address. Its result is a
// Pods. It omits Pods that crash, fit on no node, or have a mistyped image.
type PodsReport struct {
	API kubeapi.API `json:"api"`
}

// Pods is the result of PodsReport.
type Pods struct {
	// Unscheduled describes the Pods that the default scheduler has ignored, or has failed to bind.
	Unscheduled StuckPods `json:"unscheduled,omitzero"`
	// StartFailures is sorted by node.
	StartFailures []StartFailure `json:"startFailures,omitempty"`
	// HeldUp lists, for each node that is at fault, the workloads whose Pods it does not start: "Deployment shop/web".
	HeldUp map[string][]string `json:"heldUp,omitempty"`
	// Incomplete is the reason why StartFailures may lack entries, for example because events could not be read.
	Incomplete string `json:"incomplete,omitempty"`
	// Shared is sorted by address.
	Shared []SharedAddress `json:"shared,omitempty"`
}

// StuckPods counts Pods with the same problem, and describes one of them.
type StuckPods struct {
	Count     int    `json:"count"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Message quotes what Kubernetes reports about that Pod. It may be empty.
	Message string `json:"message,omitempty"`
}

func (s *StuckPods) add(p *corev1.Pod, message string) {
	s.Count++
	if s.Count == 1 || (s.Message == "" && message != "") {
		s.Namespace = p.Namespace
		s.Name = p.Name
		s.Message = kube.OneLine(message)
	}
}

const (
	// maxStartingPods is the number of Pods that are kept in memory because they have not started.
	maxStartingPods = 10_000
	// eventsTime is the time limit for reading events, which may be stored in another etcd cluster.
	eventsTime = 8 * time.Second
)

// ID is the same on every host.
func (PodsReport) ID() resource.ID { return resource.ID{Kind: "stuck-pods", Name: "cluster"} }

// Look reads all Pods that have not finished, and returns those that are unscheduled, fail to start or share an
// address. It reads events only if a Pod has no sandbox or is overdue.
func (r PodsReport) Look(ctx context.Context, env *resource.Env) (Pods, error) {
	return query(ctx, env, r.API, reportTime+eventsTime, func(ctx context.Context, c *kube.Client) (Pods, error) {
		survey := newPodSurvey(env.Kernel.Now())
		if err := c.EachPod(ctx, "status.phase!=Succeeded,status.phase!=Failed", survey.add); err != nil {
			return Pods{}, fmt.Errorf("listing Pods: %w", err)
		}
		shared, err := confirmShared(ctx, c, survey.addresses.shared())
		if err != nil {
			return Pods{}, err
		}
		result := Pods{Unscheduled: survey.scheduling.unscheduled(), Shared: shared}
		if survey.skipped > 0 {
			result.Incomplete = fmt.Sprintf("%d Pods have not started, and only %d of them were examined",
				len(survey.starting)+survey.skipped, len(survey.starting))
		}

		// Only events show why a sandbox is missing. If they cannot be read, the rest of the result is still useful.
		if slices.ContainsFunc(survey.starting, lacksSandbox) {
			eventsCtx, cancel := context.WithTimeout(ctx, eventsTime)
			defer cancel()
			survey.starts.sandboxes, err = readFailures(eventsCtx, c, sandboxFailureReasons()...)
			if err == nil {
				survey.starts.hung, err = survey.starts.findHung(eventsCtx, c, survey.starting)
			}
			if err != nil {
				result.Incomplete = kube.OneLine(err.Error())
			}
		}

		result.StartFailures = survey.starts.failures(survey.starting)
		result.HeldUp = survey.starts.heldUp(survey.starting, result.StartFailures)
		explainCreations(ctx, c, survey.starts.now, result.StartFailures)
		return result, nil
	})
}

// podSurvey summarizes Pods one at a time. Of a Pod that has started, it keeps only the name and the addresses.
type podSurvey struct {
	scheduling scheduling
	addresses  addressUsers
	starts     startAnalysis
	// starting holds the Pods that may be stuck on their nodes. skipped counts those beyond maxStartingPods.
	starting []*corev1.Pod
	skipped  int
}

func newPodSurvey(now time.Time) *podSurvey {
	return &podSurvey{scheduling: scheduling{now: now}, addresses: addressUsers{}, starts: newStartAnalysis(now)}
}

// add records a Pod in the summaries, unless it is being deleted. If the Pod has not started, add also keeps it for
// later analysis, and clears its large fields.
func (s *podSurvey) add(p *corev1.Pod) {
	if p.DeletionTimestamp != nil {
		return
	}
	s.scheduling.add(p)
	s.addresses.add(p)
	s.starts.add(p)

	switch {
	case !isStarting(p):
		// The summaries are enough for this Pod.
	case len(s.starting) == maxStartingPods:
		s.skipped++
	default:
		// Drop the largest fields, to save memory.
		p.ManagedFields = nil
		p.Spec.Containers = nil
		p.Spec.InitContainers = nil
		if p.Status.Phase != corev1.PodPending {
			p.Spec.Volumes = nil
		}
		s.starting = append(s.starting, p)
	}
}

// mayBeHeldBack reports whether the scheduler can keep a Pod out of its queue until a ResourceClaim or the rest of the
// Pod's group exists. It then sets no condition.
func mayBeHeldBack(p *corev1.Pod) bool {
	return len(p.Spec.ResourceClaims) > 0 || p.Spec.SchedulingGroup != nil
}

// scheduling summarizes the work of the default scheduler.
type scheduling struct {
	now time.Time
	// stuck describes the Pods about which the scheduler has made no decision, and the failed Pods, which it could not
	// bind.
	stuck, failed StuckPods
	// working is set if the scheduler has recently bound a Pod.
	working bool
}

// add records whether the default scheduler has recently bound a Pod, has ignored it, or has failed to bind it. It
// skips the Pods that this scheduler is not meant to place: static Pods, gated Pods and those of other schedulers.
func (s *scheduling) add(p *corev1.Pod) {
	_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
	if static || p.Spec.SchedulerName != corev1.DefaultSchedulerName || len(p.Spec.SchedulingGates) > 0 {
		return
	}

	scheduled := kube.PodCondition(p, corev1.PodScheduled)
	switch {
	case scheduled.Status == corev1.ConditionTrue:
		s.working = s.working || s.now.Sub(scheduled.LastTransitionTime.Time) < reactionTime
	case p.Spec.NodeName != "" || s.now.Sub(p.CreationTimestamp.Time) < reactionTime:
		// The Pod already has a node, or is too new to judge.
	case scheduled.Status == "" && !mayBeHeldBack(p):
		// The scheduler has made no decision, so there is no message to quote.
		s.stuck.add(p, "")
	case scheduled.Reason == corev1.PodReasonSchedulerError && strings.Contains(scheduled.Message, "DefaultBinder"):
		// The scheduler chose a node, but could not bind the Pod. A backlog cannot explain such a failure.
		s.stuck.add(p, scheduled.Message)
		s.failed.add(p, scheduled.Message)
	}
}

// unscheduled returns the stuck Pods, or only the failed Pods while the scheduler is working through a backlog.
func (s *scheduling) unscheduled() StuckPods {
	if s.working {
		return s.failed
	}
	return s.stuck
}
