package run

import (
	"context"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// tokenCheckEvery limits how often the join token is checked. Applying it extends it only in its last ten minutes.
const tokenCheckEvery = time.Minute

// announceJoinToken calls Options.BeforeJoinToken if a step has the join token.
func (e *execution) announceJoinToken(n *task) {
	for _, r := range n.Resources {
		if token, isToken := r.(kubeapi.BootstrapToken); isToken && e.o.BeforeJoinToken != nil {
			e.o.BeforeJoinToken(n.Host, token.API)
		}
	}
}

// renewJoinToken applies the join token again before a kubelet uses it, because a round can outlast the token. A
// failure is only a warning, since the token may still be valid.
func (e *execution) renewJoinToken(ctx context.Context, n *task) {
	issuer := n.tokenIssuer()
	if issuer == nil { // the step uses no join token
		return
	}

	// Compare wall-clock times, because the monotonic clock may stop while the workstation is asleep.
	lastChecked := e.tokenChecked.Load()
	now := time.Now().UnixNano()
	if time.Duration(now-lastChecked) < tokenCheckEvery {
		return
	}
	// Of several steps that start together, only the one that wins the swap renews the token.
	if !e.tokenChecked.CompareAndSwap(lastChecked, now) {
		return
	}

	err := AcrossPauses(ctx, e.o.Network, func() error {
		h, err := e.o.Host(ctx, issuer.Host)
		if err != nil {
			return err
		}
		return h.Apply(ctx, *issuer.Step, func(agent.Progress) {})
	})
	if err != nil && ctx.Err() == nil {
		e.event(event.Event{Kind: event.Warning, Host: issuer.Host,
			Message: "cannot renew the token with which kubelets join: " + err.Error()})
	}
}

// tokenIssuer returns the prerequisite that created the join token of a step, or nil if the step uses none.
func (n *task) tokenIssuer() *task {
	if !hasResource[credential.KubeletBootstrap](n) {
		return nil
	}
	for _, c := range n.needs {
		if i := slices.IndexFunc(c.of, hasResource[kubeapi.BootstrapToken]); i >= 0 {
			return c.of[i]
		}
	}
	return nil
}

func hasResource[R resource.Resource](n *task) bool {
	return slices.ContainsFunc(n.Resources, func(r resource.Resource) bool { _, ok := r.(R); return ok })
}
