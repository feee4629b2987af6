package converge

import (
	"context"
	"errors"
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// ApplyOperation makes the cluster match the cluster file.
type ApplyOperation struct {
	// File is the raw content of the cluster file, to be stored on the control planes. If it is nil, no file is stored.
	File []byte
	// Components produces the steps. If it is nil, only the cluster's ID and inventory are written.
	Components Components
	// Kubernetes is the desired Kubernetes version, or empty if none was requested.
	Kubernetes string
	// Bundles lists all available bundles, newest first.
	Bundles []*bundle.Bundle

	// A restore sets clusterID, and restoring until the API servers run again, then restored.
	clusterID string
	restoring *component.Restore
	restored  *component.Restored
}

// Needs implements Operation.
func (a ApplyOperation) Needs() Needs {
	return Needs{Renames: true, Leaving: true, ClusterID: a.clusterID, Keys: a.Components != nil, Rotations: true,
		Preflight: &Preflight{Kubernetes: a.Kubernetes, Bundles: a.Bundles}}
}

// Next returns all steps of the cluster. Unreachable hosts get only empty placeholder steps.
func (a ApplyOperation) Next(v Snapshot) (Round, error) {
	c := v.Cluster
	var interrupted []plan.Finding
	if a.restoring == nil && a.restored == nil {
		interrupted = interruptedRestore(c, v.Hosts)
	}
	steps := identitySteps(c, v.Hosts, v.ID)
	var ofComponents []plan.Finding
	if a.Components != nil {
		var more []plan.Step
		more, ofComponents = a.Components(Input{Cluster: c, Hosts: v.Hosts, Leaving: v.Leaving, Keys: v.Keys,
			External: v.External, Bundles: a.Bundles, Restore: a.restoring, Restored: a.restored,
			FirstStep: identityStep})
		steps = append(steps, more...)
	}
	massRemoval := guardMassRemoval(c, v.Hosts, nil, v.Leaving, steps)
	known, ofInventory := inventory(c, v.Hosts, nil, v.Leaving, steps)
	records, err := inventorySteps(c, v.Hosts, v.Leaving, known, steps)
	if err != nil {
		return Round{}, err
	}
	steps = slices.Concat(steps, records, fileSteps(c, v.Hosts, a.File))
	whole := &Complete{Hosts: coveredHosts(v, steps), Last: healthyStep, Reversible: !changesMinor(c, v.Hosts),
		Urgent: v.Keys.Compromised}
	if v.Keys.ReplacesExpiredCA() { // without a new CA all other steps would fail, and take minutes to do so
		whole.Only = authority.RecordStep
	}
	steps, ofFiles := dropConflictingFiles(c, steps)
	r := Round{Steps: addPlaceholders(steps, v.Hosts), Groups: groups(c), Complete: whole}
	// The warning about removing many hosts comes early, so that it is not overlooked.
	r.Findings = slices.Concat(v.RefusedRenames, massRemoval, v.Conflicts, interrupted, v.ExternalErrors, ofComponents,
		ofInventory, ofFiles, v.Preflight)
	for i, g := range r.Groups {
		if whole.Urgent && g.Name == cluster.Workers { // tolerate as many failures as component.KeysOnWorkers does
			r.Groups[i].StopAfter = g.AtOnce + 1
		}
	}
	return r, nil
}

// coveredHosts returns the hosts in the cluster file, and the departing hosts that have steps.
func coveredHosts(v Snapshot, steps []plan.Step) (names []string) {
	for _, h := range v.Cluster.Hosts {
		names = append(names, h.Name)
	}
	for _, l := range v.Leaving {
		if l.Host != nil && slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Host == l.Name }) {
			names = append(names, l.Name)
		}
	}
	return names
}

// Run takes the host locks, then plans and runs repeatedly until no changes remain. It calls the ask callback to
// confirm the first plan. It returns the components, such as a network plugin, that the user still has to install.
func (a ApplyOperation) Run(ctx context.Context, s *Session, ask func(*plan.Plan) error) ([]plan.Finding, error) {
	var last Snapshot
	err := s.Lock(ctx)
	if err == nil {
		last, err = s.Run(ctx, a, Hooks{Confirm: ask, Verify: verifyPodNetwork(s)})
	}
	return last.ToInstall, s.finalError(ctx, err)
}

// verifyPodNetwork returns a hook that tests the Pod network.
func verifyPodNetwork(s *Session) func(context.Context, map[string]bool, bool) error {
	return func(ctx context.Context, changed map[string]bool, canRollBack bool) error {
		err := awaitPodNetwork(ctx, s, changed)
		if broken, ok := errors.AsType[*PodNetworkError](err); ok {
			broken.WayBack = canRollBack
		}
		return err
	}
}
