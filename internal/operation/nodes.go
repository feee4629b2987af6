package operation

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// UnknownNodeError reports that the cluster has no node with the given name.
type UnknownNodeError struct {
	Name string
	// Known lists the names of the cluster's nodes.
	Known []string
}

func (e *UnknownNodeError) Error() string { return "the cluster has no node " + e.Name }

// Node cordons, uncordons or drains a node on the user's behalf.
type Node struct {
	node     string
	cordoned bool
	drain    bool
	timeout  time.Duration
}

// Drain returns the operation that cordons a node and evicts its Pods within the timeout.
func Drain(node string, timeout time.Duration) Node {
	return Node{node: node, cordoned: true, drain: true, timeout: timeout}
}

// Cordon returns the operation that marks a node unschedulable or schedulable.
func Cordon(node string, cordoned bool) Node {
	return Node{node: node, cordoned: cordoned}
}

// Needs implements Operation.
func (Node) Needs() engine.Needs { return engine.Needs{} }

// Next returns one step that cordons, uncordons or drains the node. It runs on a control plane whose API server is
// ready.
func (n Node) Next(v engine.Snapshot) (engine.Round, error) {
	host, api, err := readyAPI(v)
	if err != nil {
		return engine.Round{}, err
	}

	// Cordon sets or removes the cordon. It also precedes a drain, so that the cordon is recorded as the user's and a
	// later apply keeps it.
	step := plan.Step{StepID: plan.StepID{Host: host, Name: "uncordon " + n.node},
		Resources: []resource.Resource{drain.Cordon{API: api, Node: n.node, Cordoned: n.cordoned}}}
	switch {
	case n.drain:
		step.Name = "drain " + n.node
		step.Resources = append(step.Resources,
			drain.Drain{API: api, Node: n.node, Timeout: n.timeout, Unreachable: unreachableHosts(v),
				BGP: bgpsession.OverviewOf(v.Cluster.Cluster, v.Hosts)})
	case n.cordoned:
		step.Name = "cordon " + n.node
	}
	return engine.Round{Steps: []plan.Step{step}}, nil
}

func unreachableHosts(v engine.Snapshot) []string { return slices.Sorted(maps.Keys(v.Missing)) }

// readyAPI returns a control plane whose API server is ready, and how it connects to the API.
func readyAPI(v engine.Snapshot) (string, kubeapi.API, error) {
	ready := engine.ReadyControlPlanes(v.Cluster, v.Hosts)
	if len(ready) == 0 {
		return "", kubeapi.API{}, &kube.UnreachableError{Reasons: engine.NotReadyReasons(v.Cluster, v.Hosts, v.Missing)}
	}
	return ready[0].Name, kubeapi.API{Servers: v.Cluster.APIServers(ready[0].Name)}, nil
}

// Run takes the host locks and runs the operation. It first calls the ask callback to confirm the plan, which shows
// what will happen to the Pods and may be empty.
func (n Node) Run(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) error {
	err := checkNodeExists(ctx, s, n.node)
	if err == nil {
		err = lockOrAdvise(ctx, s)
	}
	if err == nil {
		err = n.runOnAnyControlPlane(ctx, s, ask)
	}
	return s.FinalError(ctx, err)
}

// runOnAnyControlPlane runs the operation. If a control plane is lost before the plan is shown, it tries another.
func (n Node) runOnAnyControlPlane(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) error {
	for attemptsLeft := len(s.Cluster().With(v1alpha1.ControlPlane)); ; attemptsLeft-- {
		shown := false
		_, err := s.Run(ctx, n, engine.Hooks{Confirm: func(p *plan.Plan) error {
			shown = true
			return ask(p)
		}})
		mayRetry := agent.IsLost(err) && !shown && attemptsLeft > 1
		if !mayRetry {
			return err
		}
		if err := s.Refresh(ctx); err != nil {
			return err
		}
	}
}

func checkNodeExists(ctx context.Context, s *engine.Session, node string) error {
	known, err := s.Nodes(ctx)
	if err != nil || slices.ContainsFunc(known, func(n kubenode.NodeFound) bool { return n.Name == node }) {
		return err
	}
	unknown := &UnknownNodeError{Name: node}
	for _, n := range known {
		unknown.Known = append(unknown.Known, n.Name)
	}
	return unknown
}
