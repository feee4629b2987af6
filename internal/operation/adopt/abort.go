package adopt

import (
	"errors"
	"slices"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/takeover"
)

const abortStep = "adoption aborted"

// Abort is the operation that removes everything that an adoption has added, before it replaces any service.
type Abort struct{}

// Needs implements engine.Operation.
func (Abort) Needs() engine.Needs { return engine.Needs{} }

// Next returns no steps if no host is claimed.
func (Abort) Next(v engine.Snapshot) (engine.Round, error) {
	switch findings := slices.Concat(unreachable(v.Missing), v.Conflicts); {
	case len(findings) > 0:
		return engine.Round{}, listError("cannot abort the adoption", findings)
	case Managed(v):
		return engine.Round{}, errors.New("there is no adoption to abort: Kubewright already manages this cluster")
	case !Untouched(v):
		return engine.Round{}, errors.New("the adoption can no longer be aborted, because the takeover of hosts has " +
			"started. Run \"kubewright adopt\" to finish it. Each host has its former configuration in " +
			takeover.ArchiveFile)
	}

	// A reset undoes only what the host has on record, which includes none of the cluster's data yet.
	steps := workersFirst(v, plan.Step{StepID: plan.StepID{Name: abortStep}, Action: plan.Reset{WithData: true}})
	w := applyRound{Snapshot: v, Round: engine.Round{Steps: steps}}
	host := BackupHost(v.Cluster)
	if v.Hosts[host].Kubernetes.Adoption != "" {
		marker := newStep(host, "backup marker", takeover.MarkerDeleted{API: w.api(host)})
		require(w.step(host, abortStep), marker)
		w.Steps = slices.Insert(w.Steps, 0, marker) // a host whose first step is a reset is not observed
	}
	return w.Round, w.err()
}
