package authority

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// RecordStep is the name of the step that writes the key rotation record on a control plane node.
const RecordStep = "key record"

// tokenReload is the interval at which client-go rereads a token file. Until then, a program uses the old token. A
// controller whose token is rejected for that long loses its Lease.
const tokenReload = time.Minute

// recordStep returns the step that writes the key rotation record. The step either writes the record for the current
// round, before any key is distributed, or advances the record to the next stage after all hosts have reached the
// current one. Reachable hosts are therefore never more than one stage apart.
func recordStep(in component.Context, host string) plan.Step {
	step := plan.Step{StepID: plan.StepID{Host: host, Name: RecordStep}, Phase: plan.KeysPhase,
		Order: plan.Order{Requires: in.First(host)}}
	record := credential.KeyRecord{Serial: in.Keys.Serial}
	// in.Moves lists the keys that advance to their next stage. If there are none, the step writes the current record.
	if len(in.Moves) == 0 {
		step.Provides = []plan.Goal{component.KeysRecorded}
	} else {
		record.Serial++
	}

	for _, move := range in.Moves {
		description := describeMove(move)
		retiresTokenKey := move.Name == rotation.ServiceAccounts && move.To == rotation.Retiring
		if retiresTokenKey && forcesNewTokens(in) { // Pods have only just received tokens signed with the new key
			record.TokenReload = tokenReload
			description.Why = "after a minute, in which Pods read their new tokens"
		}
		record.Moves = append(record.Moves, description)

		// Wait until hosts use the keys of the current stage, which keeps them able to communicate. A rotation that
		// only begins has no current stage, and with an expired CA the hosts cannot communicate anyway.
		if !move.Begins() && !move.Expired {
			step.Needs = []plan.Goal{component.KeysInUse, component.KeysOnWorkers}
		}
	}
	if rotation.ReplacesBackupKey(in.Moves) {
		record.Moves = append(record.Moves, resource.Change{What: "backup key", New: "replaced"})
		step.Needs = append(step.Needs, component.BackupSettings)
	}
	step.Resources = []resource.Resource{record}
	return step
}

// describeMove returns the change that a plan shows for a move.
func describeMove(m rotation.Move) resource.Change {
	c := resource.Change{What: fmt.Sprintf("%s, generation %d", m.Name, m.Generation), New: string(m.To)}
	switch {
	case m.Forgets():
		c.Old = "with a cross certificate"
		c.New = "without"
	case !m.Begins():
		c.Old = string(m.From)
	}
	return c
}
