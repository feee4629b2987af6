package kubehealth

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// NamespacesReport finds namespaces that are stuck in Terminating. Its result is a list of StuckNamespace.
type NamespacesReport struct {
	API kubeapi.API `json:"api"`
}

// StuckNamespace describes a namespace whose deletion does not finish.
type StuckNamespace struct {
	Name string `json:"name"`
	// Age is the time since the deletion was requested.
	Age time.Duration `json:"age"`
	// Conditions quotes the conditions that are true, followed by the finalizers in the namespace's own metadata.
	Conditions []string `json:"conditions,omitempty"`
	// DiscoveryFails is set if the deletion waits for an aggregated API.
	DiscoveryFails bool `json:"discoveryFails,omitempty"`
}

// The times after which a deletion counts as stuck. The namespace controller starts after 5 s, and Pods get 30 s to
// terminate unless they ask for more.
const (
	stuckOnDiscovery  = 10 * time.Second
	stuckOnFinalizers = time.Minute
	stuckOnContent    = 5 * time.Minute
)

// ID is the same on every host.
func (NamespacesReport) ID() resource.ID {
	return resource.ID{Kind: "stuck-namespaces", Name: "cluster"}
}

// Look lists only the namespaces that are being deleted.
func (r NamespacesReport) Look(ctx context.Context, env *resource.Env) ([]StuckNamespace, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]StuckNamespace, error) {
		list := []StuckNamespace{}
		q := kube.Query{Fields: "status.phase=Terminating"}
		if err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Namespace"}, q, func(n *corev1.Namespace) {
			if s, stuck := stuckNamespace(n, env.Kernel.Now()); stuck {
				list = append(list, s)
			}
		}); err != nil {
			return nil, fmt.Errorf("listing namespaces: %w", err)
		}
		return list, nil
	})
}

// stuckNamespace describes a namespace that is being deleted, and reports whether the deletion is overdue. The time
// limit depends on what the deletion waits for; the shortest one applies.
func stuckNamespace(n *corev1.Namespace, now time.Time) (s StuckNamespace, stuck bool) {
	if n.DeletionTimestamp == nil {
		return s, false
	}

	s = StuckNamespace{Name: n.Name, Age: now.Sub(n.DeletionTimestamp.Time)}
	limit := stuckOnContent
	for _, c := range n.Status.Conditions {
		if c.Status != corev1.ConditionTrue {
			continue
		}
		s.Conditions = append(s.Conditions, kube.OneLine(resource.WithReason(string(c.Type), c.Message)))
		switch c.Type {
		case corev1.NamespaceDeletionDiscoveryFailure:
			s.DiscoveryFails = true
			limit = stuckOnDiscovery
		case corev1.NamespaceContentRemaining:
			// Pods may still be terminating, so this does not shorten the limit.
		default:
			limit = min(limit, stuckOnFinalizers)
		}
	}

	if len(n.Finalizers) > 0 {
		s.Conditions = append(s.Conditions, kube.OneLine("its finalizers: "+strings.Join(n.Finalizers, ", ")))
		limit = min(limit, stuckOnFinalizers)
	}
	return s, s.Age >= limit
}
