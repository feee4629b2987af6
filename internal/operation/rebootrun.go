package operation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/gate"
	"github.com/kubewright/kubewright/internal/operation/rollout"
)

// Run takes the host locks and runs the operation. It calls the ask callback to confirm the plan, which may be empty.
// It returns the hosts of the request, including those that an earlier run rebooted.
func (r Reboot) Run(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) ([]string, error) {
	hosts, err := r.run(ctx, s, ask)
	return hosts, s.FinalError(ctx, err)
}

// run reboots the hosts, tests them and the cluster, and then closes the request. It returns the hosts of the request.
func (r Reboot) run(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) ([]string, error) {
	s.Fleet().ExpectReboots()
	deadline := time.Now().Add(r.Timeout)
	if err := r.awaitHosts(ctx, s, deadline); err != nil {
		return nil, err
	}
	if err := lockOrAdvise(ctx, s); err != nil {
		return nil, err
	}

	// The agent of a killed run may have started a reboot while this run waited for its lock.
	if err := r.awaitHosts(ctx, s, deadline); err != nil {
		return nil, err
	}

	prover := newProver(s)
	finalGate := newGate(s, prover, r.File)
	snapshot, err := s.Run(ctx, r, engine.Hooks{Confirm: gatedConfirm(ctx, finalGate, ask), Prover: prover,
		LeaseHolders: prover.LeaseHolders, Turns: rollout.Turns{Prover: prover, Cluster: s.Cluster(), Dir: r.Dir}})
	if err != nil {
		return nil, err
	}
	request := assess.PendingReboot(snapshot.Cluster, snapshot.Hosts)
	if request == nil {
		return nil, nil // no host needed a reboot
	}

	rebooted := map[string]bool{}
	for _, name := range hostsOf(request, snapshot.Skipped) {
		rebooted[name] = true
	}

	// Run the pending tests of hosts. Only the failure of a rebooted host fails the reboot.
	for _, f := range prover.Settle(ctx) {
		if rebooted[f.Step.Host] {
			return nil, explainReboot(fmt.Errorf("%s: %w", f.Step.Host, f.Err))
		}
	}

	if err := status.AwaitPodNetwork(ctx, s, rebooted); err != nil {
		return nil, explainReboot(err)
	}
	if err := finalGate.Check(ctx, gate.Scope{Partial: true, Hosts: hostsOf(request, snapshot.Skipped)}); err != nil {
		return nil, explainReboot(err)
	}
	_, err = s.Run(ctx, closeReboot{}, engine.Hooks{})
	return slices.Sorted(maps.Keys(rebooted)), err
}

// awaitPause is the time between attempts to reach the hosts that an earlier run left rebooting.
const awaitPause = time.Second

// awaitHosts waits for the hosts that an earlier run may have left rebooting. It does not fail at the deadline, because
// the operation reports the hosts that are still down.
func (r Reboot) awaitHosts(ctx context.Context, s *engine.Session, deadline time.Time) error {
	tick := time.NewTicker(awaitPause)
	defer tick.Stop()
	for waiting := false; time.Now().Before(deadline); waiting = true {
		hosts, missing := s.FileHosts()
		awaited := r.awaited(s.Cluster(), hosts, s.Fleet().Skipped())
		// If the only control-plane and etcd host is rebooting, no host can report the request, so wait for that host.
		// It must be down at first. Once the wait has begun, any failure counts, because a booting host refuses logins.
		core := s.Cluster().CoreHosts()
		onlyCoreHostMissing := len(core) == 1 && missing.Has(core[0].Name)
		if onlyCoreHostMissing && (waiting || isDown(ctx, s, core[0].Name)) {
			awaited = map[string]bool{core[0].Name: true}
		}
		if len(awaited) == 0 {
			return nil
		}

		if !waiting { // tell the user only once
			names := slices.Sorted(maps.Keys(awaited))
			s.Fleet().Event(event.Event{Kind: event.Note, Message: fmt.Sprintf(
				"waiting up to %s for %s, which an earlier run may have left rebooting; --exclude skips a worker",
				r.Timeout, words.Join(names, 5))})
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}

		if err := s.Fleet().Rediscover(ctx, awaited); err != nil {
			return err
		}
	}
	return nil
}

// awaited returns the hosts that must come back before the command can resume its request: those of the request that
// are down or shutting down, and the control plane and etcd hosts while no API server is ready.
func (r Reboot) awaited(c *cluster.Cluster, hosts map[string]facts.Host, skipped facts.Skipped) map[string]bool {
	request := assess.PendingReboot(c, hosts)
	if request == nil || !r.resumes(request, skipped) {
		return nil
	}
	awaited := map[string]bool{}
	var skippable map[string]bool
	if rollout.MaxSkipped(c) > 0 {
		skippable = rollout.Skippable(c, hosts) // the reboot can go on without these workers
	}

	for _, name := range hostsOf(request, skipped) {
		if f, answered := hosts[name]; (!answered && !skippable[name]) || f.Reboot.UnderWay {
			awaited[name] = true
		}
	}

	if len(engine.ReadyControlPlanes(c, hosts)) == 0 {
		for _, h := range c.CoreHosts() {
			awaited[h.Name] = true
		}
	}
	return awaited
}

// isDown reports whether a host does not respond at all, as opposed to refusing the login.
func isDown(ctx context.Context, s *engine.Session, host string) bool {
	_, err := s.Fleet().Connected(ctx, host)
	failure, ok := errors.AsType[*ssh.Error](err)
	return ok && failure.Reason == ssh.Unreachable
}
