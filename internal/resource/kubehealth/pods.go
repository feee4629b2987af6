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
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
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

// Look reads all Pods that have not finished. It reads events only if a Pod has no sandbox or is overdue.
func (r PodsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	return query(ctx, env, r.API, reportTime+eventsTime, func(ctx context.Context, c *kube.Client) (Pods, error) {
		s := newPodSurvey(env.Kernel.Now())
		if err := c.EachPod(ctx, "status.phase!=Succeeded,status.phase!=Failed", s.add); err != nil {
			return Pods{}, fmt.Errorf("listing Pods: %w", err)
		}
		shared, err := confirmShared(ctx, c, s.addresses.shared())
		if err != nil {
			return Pods{}, err
		}
		result := Pods{Unscheduled: s.scheduling.unscheduled(), Shared: shared}
		if s.skipped > 0 {
			result.Incomplete = fmt.Sprintf("%d Pods have not started, and only %d of them were examined",
				len(s.starting)+s.skipped, len(s.starting))
		}

		if slices.ContainsFunc(s.starting, lacksSandbox) {
			limited, cancel := context.WithTimeout(ctx, eventsTime)
			defer cancel()
			s.starts.sandboxes, err = readFailures(limited, c, sandboxFailureReasons()...)
			if err == nil {
				s.starts.hung, err = s.starts.findHung(limited, c, s.starting)
			}
			if err != nil {
				result.Incomplete = kube.OneLine(err.Error())
			}
		}

		result.StartFailures = s.starts.failures(s.starting)
		explainCreations(ctx, c, s.starts.now, result.StartFailures)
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

func (s *podSurvey) add(p *corev1.Pod) {
	if p.DeletionTimestamp != nil {
		return
	}
	s.scheduling.add(p)
	s.addresses.add(p)
	s.starts.add(p)

	switch {
	case !isStarting(p):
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

func (s *scheduling) add(p *corev1.Pod) {
	if _, static := p.Annotations[corev1.MirrorPodAnnotationKey]; static ||
		p.Spec.SchedulerName != corev1.DefaultSchedulerName || len(p.Spec.SchedulingGates) > 0 {
		return
	}

	c := kube.PodCondition(p, corev1.PodScheduled)
	switch {
	case c.Status == corev1.ConditionTrue:
		s.working = s.working || s.now.Sub(c.LastTransitionTime.Time) < reactionTime
	case p.Spec.NodeName != "" || s.now.Sub(p.CreationTimestamp.Time) < reactionTime:
	case c.Status == "" && !mayBeHeldBack(p):
		s.stuck.add(p, "")
	case c.Reason == corev1.PodReasonSchedulerError && strings.Contains(c.Message, "DefaultBinder"):
		s.stuck.add(p, c.Message)
		s.failed.add(p, c.Message)
	}
}

// unscheduled returns the stuck Pods, or only the failed Pods while the scheduler is working through a backlog.
func (s *scheduling) unscheduled() StuckPods {
	if s.working {
		return s.failed
	}
	return s.stuck
}
