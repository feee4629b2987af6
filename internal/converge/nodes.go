package converge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// UnknownNodeError reports that the cluster has no node with the given name.
type UnknownNodeError struct {
	Name string
	// Known lists the names of the cluster's nodes.
	Known []string
}

func (e *UnknownNodeError) Error() string { return "the cluster has no node " + e.Name }

// withAPI calls the given function for the first control plane whose API server is ready. If the connection to that
// host is lost, it tries the next control plane.
func (s *Session) withAPI(ctx context.Context, do func(client *agent.Client, from v1alpha1.Host,
	api kubeapi.API) error) error {
	hosts, missing := s.Facts()
	c := withInternalAddresses(s.o.Cluster, hosts)
	var failed []error
	for _, h := range readyControlPlanes(c, hosts) {
		client, err := s.fleet.connected(ctx, h.Name)
		if err == nil {
			err = do(client, h, kubeapi.API{Servers: c.APIServers(h.Name)})
		}
		if err == nil {
			return nil
		}
		failed = append(failed, fmt.Errorf("%s: %w", h.Name, err))
		if _, lost := errors.AsType[*agent.LostError](err); !lost {
			break // another host would get the same answer
		}
	}
	if len(failed) > 0 {
		return errors.Join(failed...)
	}
	return &kube.UnreachableError{Reasons: notReadyReasons(c, hosts, missing)}
}

// Nodes returns the Node objects, sorted by name. It takes no locks.
func (s *Session) Nodes(ctx context.Context) ([]kubeapi.NodeFound, error) {
	var nodes []kubeapi.NodeFound
	err := s.withAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		report := kubeapi.NodesReport{API: api}
		found, err := client.Look(ctx, []resource.Report{report})
		if err != nil {
			return err
		}
		if why := found.Get(report.ID(), &nodes); why != "" {
			return errors.New(why)
		}
		return nil
	})
	return nodes, err
}

// Drain cordons a node on the user's behalf and evicts its Pods, within the timeout. It takes the host locks. It first
// calls the ask callback to confirm a plan that shows what will happen to the Pods.
func (s *Session) Drain(ctx context.Context, node string, timeout time.Duration, ask func(*plan.Plan) error) error {
	return s.finalError(ctx, s.onNode(ctx, node, "drain "+node, func(api kubeapi.API) []resource.Resource {
		// Cordon first, so that the cordon is recorded as the user's and a later apply keeps it.
		return []resource.Resource{kubeapi.Cordon{API: api, Node: node, Cordoned: true},
			kubeapi.Drain{API: api, Node: node, Timeout: timeout}}
	}, ask))
}

// Cordon marks a node unschedulable or schedulable. It takes the host locks. It first calls the ask callback to confirm
// the plan, which may be empty.
func (s *Session) Cordon(ctx context.Context, node string, cordoned bool, ask func(*plan.Plan) error) error {
	name := "cordon "
	if !cordoned {
		name = "uncordon "
	}
	return s.finalError(ctx, s.onNode(ctx, node, name+node, func(api kubeapi.API) []resource.Resource {
		return []resource.Resource{kubeapi.Cordon{API: api, Node: node, Cordoned: cordoned}}
	}, ask))
}

// onNode applies resources that concern a node, as one step on a control plane whose API server is ready.
func (s *Session) onNode(ctx context.Context, node, name string, resources func(kubeapi.API) []resource.Resource,
	ask func(*plan.Plan) error) error {
	known, err := s.Nodes(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(known, func(n kubeapi.NodeFound) bool { return n.Name == node }) {
		unknown := &UnknownNodeError{Name: node}
		for _, n := range known {
			unknown.Known = append(unknown.Known, n.Name)
		}
		return unknown
	}
	if err := s.lockAndGather(ctx); err != nil {
		return err
	}
	var p *plan.Plan
	if err := s.withAPI(ctx, func(_ *agent.Client, from v1alpha1.Host, api kubeapi.API) error {
		p, err = s.planSteps(ctx, []plan.Step{{StepID: plan.StepID{Host: from.Name, Name: name},
			Resources: resources(api)}})
		return err
	}); err != nil {
		return err
	}
	if err := ask(p); err != nil || p.Empty() {
		return err
	}
	return s.runOnce(ctx, p, ctx.Done())
}

// runOnce runs a plan and returns the error of the first step that failed.
func (s *Session) runOnce(ctx context.Context, p *plan.Plan, interrupt <-chan struct{}) error {
	s.fleet.event(event.Event{Kind: event.RoundStarted, Total: len(p.Steps)})
	o := s.o.Run
	o.Host, o.Events, o.Interrupt = s.fleet.lockedHost, s.o.Events, interrupt
	result, err := run.Run(context.WithoutCancel(ctx), p, o)
	switch {
	case err != nil:
		return err
	case result.Interrupted:
		return ErrInterrupted
	case len(result.Failed) > 0:
		return fmt.Errorf("%s: %w", result.Failed[0].Step.Host, result.Failed[0].Err)
	case len(result.Skipped) > 0:
		return fmt.Errorf("%s: %s: skipped: %w", result.Skipped[0].Step.Host,
			plan.DisplayName(result.Skipped[0].Step.Name), result.Skipped[0].Err)
	}
	return nil
}

// planSteps computes a plan for only the given steps. Unlike a full plan, it does not prune other resources that it
// finds on their hosts.
func (s *Session) planSteps(ctx context.Context, steps []plan.Step) (*plan.Plan, error) {
	s.blobs.addSteps(steps)
	in := plan.Input{Steps: steps, Found: map[string]plan.Difference{}}
	byHost := map[string][]plan.Step{}
	for _, step := range steps {
		if byHost[step.Host] == nil {
			in.Hosts = append(in.Hosts, step.Host)
		}
		byHost[step.Host] = append(byHost[step.Host], step)
	}
	var comparison plan.Comparison
	for _, host := range in.Hosts {
		client, err := s.fleet.connected(ctx, host)
		if err != nil {
			return nil, err
		}
		o, err := client.Observe(ctx, byHost[host])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", host, err)
		}
		o.Removals = nil
		in.Found[host] = comparison.Compare(byHost[host], o)
	}
	p, err := plan.Make(in)
	if err != nil {
		return nil, err
	}
	for _, c := range p.Steps {
		for _, r := range c.Unknown {
			return nil, fmt.Errorf("%s: %s: %w: %s", c.Host, r.Resource, run.ErrUnknown, r.Text)
		}
	}
	return p, nil
}
