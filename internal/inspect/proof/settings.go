package proof

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// Planned implements run.Prover. For each pending proof, it looks up the changed settings in the plan, and keeps those
// that are in effect, so that a later check can detect if they change back. A record holds only the names of its
// settings, so a reboot, or an apply that is limited to other hosts, cannot check them. Such a command leaves the
// record in place even if the host passes.
func (p *Prover) Planned(whole *plan.Plan) {
	byHost := plan.IndexByHost(whole.Graph)
	for host, pending := range p.record.current().Pending {
		s := p.hosts[host]
		if s == nil || !whole.Covers(host) {
			continue
		}
		settings := settingsOf(pending, byHost.Of(host))
		inEffect := lists.Filter(settings, func(r resource.Resource) bool { return !whole.Changes(host, r.ID()) })
		s.mu.Lock()
		s.settings = inEffect
		if len(inEffect) == len(settings) {
			s.unverified = nil // this command can verify all of the earlier command's settings
		}
		s.mu.Unlock()
	}
}

// settingsOf returns the resources of a host's steps that a pending proof names as settings.
func settingsOf(pending facts.PendingProof, steps []plan.Step) (settings []resource.Resource) {
	if len(pending.Settings) == 0 && pending.Failure.Reason == condition.Reverted { // a record of an earlier release
		pending.Settings = pending.Resources
	}
	for _, s := range steps {
		for _, r := range s.Resources {
			if slices.Contains(pending.Settings, r.ID().String()) {
				settings = append(settings, r)
			}
		}
	}
	return settings
}

// reverted returns a failure if a changed setting is no longer in effect. The test Pod then worked without the change,
// which may have broken the existing Pods: network plugins restore the kernel parameters for each new Pod.
func (p *Prover) reverted(ctx context.Context, host string, settings []resource.Resource) condition.Condition {
	if len(settings) == 0 {
		return condition.Condition{}
	}
	var differing []resource.Resource

	// Ignore the error, because the next plan reports a host that does not respond.
	_ = within(ctx, p.tester.fleet, queryTime, func(ctx context.Context) (err error) {
		differing, err = p.tester.fleet.Differing(ctx, host, settings)
		return err
	})
	if len(differing) == 0 {
		return condition.Condition{}
	}

	id := differing[0].ID()
	suspect := ""
	if writer := resource.KnownWriter(id); writer != "" {
		suspect = ", probably " + writer
	}
	return condition.Newf(condition.Reverted, "", "%s has changed back: Pods cannot run with the new setting, "+
		"or another program manages it%s", kinds.Display(id), suspect)
}

// ConfiguringSteps returns the steps of a record that applied the cluster file, as opposed to those of a reboot.
func ConfiguringSteps(p facts.PendingProof) []string {
	return lists.Filter(p.Steps, func(step string) bool { return plan.Key(step).Configures() })
}
