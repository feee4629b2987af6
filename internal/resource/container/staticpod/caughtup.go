package staticpod

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// CaughtUp checks that a static Pod does not still wait for a server that is back, and is its own escalation. A
// scheduler that starts during an outage keeps running, but retries each of its watches only about once a minute.
type CaughtUp struct {
	// Name is the Pod's name without the node suffix: "kube-scheduler".
	Name string `json:"name"`
}

// ID identifies the check by the Pod's name.
func (r CaughtUp) ID() resource.ID { return resource.ID{Kind: "caught-up", Name: r.Name} }

// Follows returns the ID of the server's manifest, whose repair ends the outage.
func (r CaughtUp) Follows() resource.ID { return manifestID(serverOf(r.Name)) }

// Check fails if the Pod is unready although its server has started after it, and is ready.
func (r CaughtUp) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	if !r.lags(ctx, env) {
		return condition.Condition{}, nil
	}
	return condition.New(condition.NotReady, r.Name, r.Name+" has not reconnected to "+serverOf(r.Name)), nil
}

func (r CaughtUp) lags(ctx context.Context, env *resource.Env) bool {
	c, _ := runningStaticPod(ctx, env, r.Name) // Runs reports a runtime that fails
	return c != nil && readinessOf(ctx, env, r.Name) == unready &&
		cameBackSince(ctx, env, serverOf(r.Name), c.Created)
}

// Escalation restarts the Pod. That disturbs nothing, because it does no work until it is ready.
func (r CaughtUp) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Action: "restart " + r.Name + " if it does not reconnect", Fix: r,
		After: 2 * time.Second, Routine: true}
}

// Observe records the sandboxes of a Pod that lags.
func (r CaughtUp) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	if !r.lags(ctx, env) {
		return o, nil
	}
	_, sandboxes := containersOf(ctx, env, r.Name)
	return o.WithDetails(sandboxes), nil
}

// Diff reports the restart.
func (r CaughtUp) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(len(resource.DetailsOf[[]string](o)) > 0,
		resource.Change{What: "start", Why: "it started while " + serverOf(r.Name) + " was down"})
}

// Apply removes the sandboxes, so that the kubelet does not back off either.
func (r CaughtUp) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	return removeSandboxes(ctx, env, r.Name, resource.DetailsOf[[]string](o))
}
