package operation

import (
	"context"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// searchBackup implements engine.Options.SearchBackup.
func searchBackup(ctx context.Context, s *engine.Session, clusterIDs []string) inventory.BackupSearch {
	all, unreachable := ListBackups(ctx, s)
	search := newestBackupOf(all, clusterIDs)
	search.Incomplete = len(unreachable) > 0
	return search
}

// newestBackupOf returns the newest usable backup of the given clusters, from a list in the order of ListBackups.
func newestBackupOf(all []KeptBackup, clusterIDs []string) inventory.BackupSearch {
	i := slices.IndexFunc(all, func(k KeptBackup) bool {
		return k.selectable() && slices.Contains(clusterIDs, k.ClusterID)
	})
	if i < 0 {
		return inventory.BackupSearch{Done: true}
	}
	return inventory.BackupSearch{Done: true, Name: all[i].Name, Where: all[i].Where(), Shadowed: i > 0}
}

// findSurvivors is like inventory.FindSurvivors. Before the first apply of a cluster, it also queries the workers that
// --exclude names, because they may be the only evidence that the cluster already exists.
func (o observer) findSurvivors(ctx context.Context, confirmed bool) inventory.Survivors {
	survivors := inventory.FindSurvivors(o.Cluster, o.Hosts)
	if survivors.Found() || confirmed || len(o.Skipped) == 0 || inventory.Bootstrapped(o.Hosts) {
		return survivors
	}
	hosts := maps.Clone(o.Hosts)
	maps.Copy(hosts, o.session.SkippedFacts(ctx))
	return inventory.FindSurvivors(o.Cluster, hosts)
}

// refuseSurvivors returns the round of an apply that has found survivors. It has no steps, because those would describe
// a new cluster, and their findings would treat the survivors as obstacles.
func (a Apply) refuseSurvivors(v engine.Snapshot, d details) engine.Round {
	findings := assess.InterruptedRestore(v.Cluster, v.Hosts)
	if len(findings) == 0 {
		findings = []plan.Finding{d.survivors.Finding(d.backup)}
	}

	// The round covers only the unreachable hosts. On the others, everything would count as orphaned.
	unreachable := slices.DeleteFunc(cluster.Names(v.Cluster.Hosts), func(name string) bool {
		return !v.Missing.Has(name) || v.Skipped.Has(name)
	})
	return engine.Round{Complete: &engine.Complete{Hosts: unreachable},
		Findings: slices.Concat(a.recordFindings(v), findings, inventory.OtherNames(v.Cluster, v.Hosts))}
}
