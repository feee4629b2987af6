package ownpods

import (
	"context"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Report finds the Pods that are suspended, or whose token the API rejects. Its result is a list of
// condition.Condition. It omits the failures that TestResult has recorded, which may have ended since.
type Report struct {
	Tokens
}

// ID is the same on every host.
func (Report) ID() resource.ID { return resource.ID{Kind: "own-pods", Name: "add-ons"} }

// Look checks the tokens only if the report names an API server.
func (r Report) Look(ctx context.Context, env *resource.Env) ([]condition.Condition, error) {
	env.ShareReads() // lists the processes only once
	pods, err := runningPods(ctx, env, r.Workloads)
	if err != nil {
		return nil, err
	}

	faults := lists.Map(lists.Filter(pods, func(p pod) bool { return isSuspended(env, p) }), suspended)
	if len(r.API.Servers) > 0 {
		// If the node cannot use the API at all, the checks of its kubelet and its load balancer say why.
		rejected, _ := r.rejected(ctx, env, pods)
		faults = append(faults, rejected...)
	}
	return lists.Map(faults, func(f faultyPod) condition.Condition { return f.fault }), nil
}
