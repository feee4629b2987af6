package drain

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// observeRoutes reports whether the drain would withdraw the node's BGP routes now.
func (d Drain) observeRoutes(ctx context.Context, env *resource.Env, c *kube.Client, node *corev1.Node) (bool, error) {
	if !d.BGP.InUse || kubenode.IsWithdrawn(node) {
		return false, nil
	}
	type key struct{}
	all, err := env.Memo.Memoize(key{}, func() (bgp.Announcements, error) { return bgp.ListAnnouncements(ctx, c) })
	if err != nil {
		return false, err
	}
	return all.CanWithdraw(ctx, c, d.Node, d.BGP.WithoutSession)
}

// routeChanges describes the withdrawal of the node's BGP routes.
func (d Details) routeChanges() []resource.Change {
	return resource.ChangeIf(d.Withdraws, resource.Change{What: "BGP routes", Old: "announced", New: "withdrawn",
		Sentence: "the node's BGP routes are withdrawn"})
}

// withdrawRoutes withdraws the node's BGP routes if other nodes can take over, and does not wait. The evictor tries it
// in each poll: with externalTrafficPolicy Local, another node announces a Service only once a replica has moved there.
func (e *evictor) withdrawRoutes(ctx context.Context, c *kube.Client, node *corev1.Node) error {
	if !e.BGP.InUse {
		return nil
	}
	// A withdrawal counts from the next poll, which gives the speaker time to send it.
	e.routes.announced = !kubenode.IsWithdrawn(node)
	_, err := bgp.Withdraw(ctx, c, node, e.BGP.WithoutSession)
	return err
}

// routeHold delays evictions while the node attracts traffic. Once all local Pods of a Service are terminating,
// kube-proxy falls back to any of them, even to one that has just exited and refuses connections.
type routeHold struct {
	announced bool
	// since is the time from which the current evictions have been held, or zero.
	since time.Time
}

// holds reports whether evictions must wait. They wait for a limited time, because another node may be able to take
// over only after they have happened.
func (h *routeHold) holds(evictionsDue bool, now time.Time) bool {
	expired := h.isHolding() && now.Sub(h.since) >= bgp.TakeOverTime
	switch {
	case !h.announced, !evictionsDue, expired:
		h.since = time.Time{}
	case !h.isHolding():
		h.since = now
	}
	return h.isHolding()
}

func (h *routeHold) isHolding() bool { return !h.since.IsZero() }

// awaitWithdrawal waits until routers send no more traffic to the node, unless it must keep its routes.
func (d Drain) awaitWithdrawal(ctx context.Context, env *resource.Env) error {
	if !d.BGP.InUse {
		return nil
	}
	return bgp.AwaitWithdrawal(ctx, env, d.API, d.Node, d.BGP.WithoutSession)
}
