package kubehealth

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// PodsReport finds Pods that the cluster fails to schedule or start, and Pods that share an address. Its result is a
// Pods. It omits Pods that wait for a reason of their own, such as a mistyped image or a missing volume.
type PodsReport struct {
	API kubeapi.API `json:"api"`
	// Nodes limits the running Pods that are read to those on these nodes. If it is empty, all are read. Pending Pods
	// are read on all nodes.
	Nodes []string `json:"nodes,omitempty"`
}

// Pods is the result of PodsReport.
type Pods struct {
	// Unscheduled describes the Pods that the default scheduler has ignored, or has failed to bind.
	Unscheduled StuckPods `json:"unscheduled,omitzero"`
	// StartFailures is sorted by node.
	StartFailures []StartFailure `json:"startFailures,omitempty"`
	// EventsError is the reason why the events of Pods without a sandbox could not be read.
	EventsError string `json:"eventsError,omitempty"`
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
	if s.Count++; s.Count == 1 || s.Message == "" && message != "" {
		s.Namespace, s.Name, s.Message = p.Namespace, p.Name, kube.OneLine(message)
	}
}

const (
	// maxPendingPages limits the pending Pods that are read in a large cluster to 5,000.
	maxPendingPages = 10
	// eventsTime is the time limit for reading events, which may be stored in another etcd cluster.
	eventsTime = 8 * time.Second
)

// ID is the same on every host.
func (PodsReport) ID() resource.ID { return resource.ID{Kind: "stuck-pods", Name: "cluster"} }

// Look reads events only if a Pod has no sandbox.
func (r PodsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	return query(ctx, env, r.API, reportTime+eventsTime, func(ctx context.Context, c *kube.Client) (Pods, error) {
		pods, err := r.list(ctx, c)
		if err != nil {
			return Pods{}, err
		}
		now := env.Kernel.Now()
		result := Pods{Unscheduled: unscheduled(pods, now)}
		if result.Shared, err = confirmShared(ctx, c, sharedAddresses(pods)); err != nil {
			return Pods{}, err
		}
		starts := newStartAnalysis(pods, now)
		if slices.ContainsFunc(pods, lacksSandbox) {
			limited, cancel := context.WithTimeout(ctx, eventsTime)
			defer cancel()
			starts.sandboxes, err = readFailures(limited, c, sandboxFailureReasons()...)
			if err == nil {
				starts.hung, err = starts.findHung(limited, c, pods)
			}
			if err != nil {
				result.EventsError = kube.OneLine(err.Error())
			}
		}
		result.StartFailures = starts.failures(pods)
		return result, nil
	})
}

// list returns the Pods that have not finished and are not being deleted.
func (r PodsReport) list(ctx context.Context, c *kube.Client) ([]*corev1.Pod, error) {
	queries := []kube.Query{{Fields: "status.phase!=Succeeded,status.phase!=Failed"}}
	if len(r.Nodes) > 0 {
		queries = []kube.Query{{Fields: "status.phase=Pending", MaxPages: maxPendingPages}}
		for _, node := range r.Nodes { // API servers have an index of Pods by node
			queries = append(queries, kube.Query{Fields: "spec.nodeName=" + node + ",status.phase=Running"})
		}
	}
	lists := make([][]*corev1.Pod, len(queries))
	var g errgroup.Group
	g.SetLimit(maxRequests)
	for i, q := range queries {
		g.Go(func() error {
			return kube.Visit(ctx, c, coreRef("Pod", "", ""), q, func(p *corev1.Pod) {
				if p.DeletionTimestamp == nil {
					// Drop the largest fields, to save memory.
					p.ManagedFields, p.Spec.Containers, p.Spec.InitContainers = nil, nil, nil
					if p.Status.Phase != corev1.PodPending {
						p.Spec.Volumes = nil
					}
					lists[i] = append(lists[i], p)
				}
			})
		})
	}
	if err := g.Wait(); err != nil {
		return nil, fmt.Errorf("listing Pods: %w", err)
	}
	return slices.Concat(lists...), nil
}

// mayBeHeldBack reports whether the scheduler can keep a Pod out of its queue until a ResourceClaim or the rest of the
// Pod's group exists. It then sets no condition.
func mayBeHeldBack(p *corev1.Pod) bool {
	return len(p.Spec.ResourceClaims) > 0 || p.Spec.SchedulingGroup != nil
}

// unscheduled returns the Pods about which the default scheduler has made no decision, or that it could not bind. It
// omits the former while the scheduler is working through a backlog.
func unscheduled(pods []*corev1.Pod, now time.Time) StuckPods {
	var stuck, failed StuckPods
	working := false
	for _, p := range pods {
		if _, static := p.Annotations[corev1.MirrorPodAnnotationKey]; static ||
			p.Spec.SchedulerName != corev1.DefaultSchedulerName || len(p.Spec.SchedulingGates) > 0 {
			continue
		}
		c := kube.PodCondition(p, corev1.PodScheduled)
		switch {
		case c.Status == corev1.ConditionTrue:
			working = working || now.Sub(c.LastTransitionTime.Time) < reactionTime
		case p.Spec.NodeName != "" || now.Sub(p.CreationTimestamp.Time) < reactionTime:
		case c.Status == "" && !mayBeHeldBack(p):
			stuck.add(p, "")
		case c.Reason == corev1.PodReasonSchedulerError && strings.Contains(c.Message, "DefaultBinder"):
			stuck.add(p, c.Message)
			failed.add(p, c.Message)
		}
	}
	if working {
		return failed
	}
	return stuck
}
