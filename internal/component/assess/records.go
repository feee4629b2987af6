package assess

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/records"
)

// UnreadableRecord is a host's copy of a record that is damaged, or that a later release wrote.
type UnreadableRecord struct {
	records.File
	Host  string
	State facts.RecordState
	// Replaceable is true if the copy is damaged, and the intact copies of other hosts are used instead.
	Replaceable bool
}

// UnreadableRecords returns the unreadable records of the hosts in the cluster file. Only the holders of a record
// count, so a worker can neither supply nor contest a record of the control plane.
func UnreadableRecords(c *cluster.Cluster, hosts map[string]facts.Host) (list []UnreadableRecord) {
	holders := map[records.Holders][]v1alpha1.Host{records.OneHost: c.Hosts, records.CoreHosts: c.CoreHosts(),
		records.ControlPlanes: c.With(v1alpha1.ControlPlane), records.Nodes: c.Nodes()}
	for _, f := range records.All() {
		var intact int
		var unreadable []UnreadableRecord
		for _, h := range holders[f.Holders] {
			switch state := hosts[h.Name].Records[f.Path]; state {
			case facts.RecordIntact:
				intact++
			case facts.RecordDamaged, facts.RecordNewer:
				unreadable = append(unreadable, UnreadableRecord{File: f, Host: h.Name, State: state})
			}
		}

		needed := 1
		if f.Majority {
			needed = quorum.Majority(len(holders[f.Holders]))
		}
		hasCopy := f.Holders != records.OneHost && intact >= needed
		for _, r := range unreadable {
			r.Replaceable = hasCopy && r.State == facts.RecordDamaged
			list = append(list, r)
		}
	}
	return list
}

// Finding reports the record and its remedy. It blocks only if a guard is lost, or if the record is newer.
func (r UnreadableRecord) Finding() plan.Finding {
	f := plan.Finding{Host: r.Host, Reason: condition.DamagedRecord, Subject: r.Path}
	if r.Replaceable {
		f.Message = r.Path + " is damaged, so the copies on other hosts are used"
		f.Remedy = `"kubewright apply" rewrites it`
		return f
	}

	f.Message, f.Remedy = r.Explain(r.State)
	switch {
	case r.State == facts.RecordNewer:
		f.Reason = condition.NewerRecord
		f.Severity = plan.Error
	case r.Policy != records.Discard:
		f.Severity = plan.Error
	case f.Remedy == "":
		f.Severity = plan.Risky
		f.Remedy = `"kubewright apply" discards the file`
	default:
		f.Severity = plan.Risky
		f.Remedy += `. "kubewright apply" discards the file`
	}
	return f
}

// RecordFindings returns a finding for each unreadable record, except for the one that InterruptedRestore reports.
func RecordFindings(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	return lists.Map(reportedRecords(c, hosts), UnreadableRecord.Finding)
}

// RecordGuards is like RecordFindings, for a plan. The loss of a record that hosts share concerns the whole cluster, so
// its finding has no host: it blocks all hosts, and is shown despite --limit.
func RecordGuards(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	return lists.Map(reportedRecords(c, hosts), func(r UnreadableRecord) plan.Finding {
		f := r.Finding()
		if r.Holders != records.OneHost && !r.Replaceable {
			f.Host = ""
			f.Message = "on " + r.Host + ", " + f.Message
		}
		return f
	})
}

func reportedRecords(c *cluster.Cluster, hosts map[string]facts.Host) []UnreadableRecord {
	return slices.DeleteFunc(UnreadableRecords(c, hosts),
		func(r UnreadableRecord) bool { return r.Path == facts.RestoringFile })
}
