package adopt

import (
	"errors"
	"slices"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

const abortStep = "adoption aborted"

// Abort is the operation that removes everything that an adoption has added, before it replaces any service.
type Abort struct{}

// Needs implements engine.Operation.
func (Abort) Needs() engine.Needs { return engine.Needs{} }

// Next returns the round that resets each host that has a record of the adoption, and deletes the marker Secret that
// the backup wrote. It fails once the takeover has started, and returns no steps if no host is claimed.
func (Abort) Next(snapshot engine.Snapshot) (engine.Round, error) {
	switch findings := slices.Concat(unreachable(snapshot.Missing), snapshot.Conflicts); {
	case len(findings) > 0:
		return engine.Round{}, listError("cannot abort the adoption", findings)
	case Managed(snapshot):
		return engine.Round{}, errors.New("there is no adoption to abort: Kubewright already manages this cluster")
	case !Untouched(snapshot):
		return engine.Round{}, errors.New("the adoption can no longer be aborted, because the takeover of hosts has " +
			"started. Run \"kubewright adopt\" to finish it. Each host has its former configuration in " +
			takeover.ArchiveFile)
	}

	// A reset undoes only what the host has on record, which includes none of the cluster's data yet.
	steps := workersFirst(snapshot, plan.Step{StepID: plan.StepID{Name: abortStep}, Action: plan.Reset{WithData: true}})
	round := applyRound{Snapshot: snapshot, Round: engine.Round{Steps: steps}}
	host := BackupHost(snapshot.Cluster)
	if snapshot.Hosts[host].Kubernetes.Adoption != "" {
		marker := newStep(host, "backup marker", takeover.MarkerDeleted{API: round.api(host)})
		require(round.step(host, abortStep), marker)
		// The marker's step must be listed first, because a host whose first step is a reset is not observed.
		round.Steps = slices.Insert(round.Steps, 0, marker)
	}
	return round.Round, round.err()
}
