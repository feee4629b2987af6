package operation

import (
	"encoding/json"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// repairStep names the step that rewrites or deletes the damaged records of a host.
const repairStep = "damaged records"

// withRecordRepairs adds a step for each host that has damaged records with the policy records.Discard. The host's
// other steps may write the same files, so they wait for it. They do not depend on its success, because a full disk
// must not prevent other repairs.
func withRecordRepairs(v engine.Snapshot, steps []plan.Step) ([]plan.Step, error) {
	repairs := map[string][]resource.Resource{}
	for _, r := range assess.UnreadableRecords(v.Cluster, v.Hosts) {
		if r.State != facts.RecordDamaged || r.Policy != records.Discard {
			continue
		}
		content, err := replacement(v, r)
		if err != nil {
			return nil, err
		}
		repairs[r.Host] = append(repairs[r.Host], records.Repair{Path: r.Path, Content: content})
	}

	var added []plan.Step
	for i, s := range steps {
		if s.Name != inventory.IdentityStep || len(repairs[s.Host]) == 0 {
			continue
		}
		id := plan.StepID{Host: s.Host, Name: repairStep}
		added = append(added, plan.Step{StepID: id, Phase: plan.RecordPhase, Resources: repairs[s.Host]})
		steps[i].Requires = append(slices.Clip(s.Requires),
			plan.Prerequisite{Name: "the repair of damaged records", Of: []plan.StepID{id}, Ended: true})
	}
	return append(added, steps...), nil
}

// replacement returns the content that replaces a damaged record, or nil if the record is to be deleted.
func replacement(v engine.Snapshot, r assess.UnreadableRecord) ([]byte, error) {
	switch {
	case r.Path == protocol.HistoryLogFile:
		// The run rewrites the log before its first step. If that fails, the log must still not be deleted, because
		// the deletion protection would go with it.
		log := v.History
		log.Cluster = v.ID
		log.Serial = max(log.Serial, 1)
		return json.Marshal(log)
	case r.Path == facts.ProofsFile && r.Replaceable:
		return json.Marshal(proof.Newest(v.Cluster, v.Hosts))
	case r.Path == facts.RebootRequestFile && r.Replaceable:
		return json.Marshal(assess.LastReboot(v.Cluster, v.Hosts))
	}
	return nil, nil
}

// recordFindings returns the findings about unreadable records. A restore gets only those about the whole cluster,
// because it stops at any blocking finding, and one worker must not prevent it.
func (a Apply) recordFindings(v engine.Snapshot) []plan.Finding {
	return lists.Filter(assess.RecordGuards(v.Cluster, v.Hosts),
		func(f plan.Finding) bool { return f.Host == "" || a.restore.stage != startingFromBackup })
}

// lostRecordWarnings returns the warnings about the records that an operation other than apply goes on without.
func lostRecordWarnings(v engine.Snapshot) []plan.Finding {
	return lists.Filter(assess.RecordGuards(v.Cluster, v.Hosts),
		func(f plan.Finding) bool { return f.Severity == plan.Risky && f.Host == "" })
}
