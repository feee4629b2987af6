package operation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

const (
	// maxCopies limits the backups that are accepted from one worker's list. A worker keeps fewer than ten.
	maxCopies = 20
	// listTime limits the wait for a worker's list, and fetchTime the wait for a copy, which its timer then finishes.
	listTime, fetchTime = 20 * time.Second, 2 * time.Minute
)

// ConnectCopyHolders adds the workers that hold copies of backups to a session that has only the control plane nodes.
// c is the cluster with all its hosts. If no control plane node knows the cluster, any worker may be a holder.
func ConnectCopyHolders(ctx context.Context, s *engine.Session, c *cluster.Cluster) error {
	hosts, _ := s.FileHosts()
	var recorded []string
	known := false
	for _, f := range hosts {
		recorded = append(recorded, f.Signer.CopyHolders...)
		known = known || f.Kubernetes.Backups
	}
	return s.Fleet().Add(ctx, lists.Filter(c.Hosts, func(h v1alpha1.Host) bool {
		return slices.Contains(recorded, h.Name) || (!known && c.MayHoldCopies(h))
	}))
}

// knownClusterID returns the cluster's ID according to the control plane and etcd hosts or, if none of them has one, to
// most of the other hosts. It is empty if no host of this cluster is left.
func knownClusterID(c *cluster.Cluster, hosts map[string]facts.Host) string {
	for _, h := range c.CoreHosts() {
		if id := hosts[h.Name].Identity; id.Cluster != "" {
			return id.Cluster
		}
	}

	votes := map[string]int{}
	winner := ""
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		id := hosts[name].Identity
		if id.Cluster == "" || id.ClusterName != c.Name {
			continue
		}
		votes[id.Cluster]++
		if votes[id.Cluster] > votes[winner] {
			winner = id.Cluster
		}
	}
	return winner
}

// WorkstationKey returns the key file that apply has created for the cluster on this workstation, or the zero value if
// there is none or it cannot be read. ListBackups reports the latter.
func WorkstationKey(s *engine.Session) backup.SavedKey {
	key, _ := workstationKey(s, backup.KeyFile{})
	return key
}

// workstationKey is like WorkstationKey, but also returns the error. given is the key file that the user has named. It
// replaces the workstation's, whose signer may have been stolen and replaced from another workstation.
func workstationKey(s *engine.Session, given backup.KeyFile) (backup.SavedKey, error) {
	if len(given.Identities) > 0 {
		return backup.SavedKey{}, nil
	}
	id, _ := clusterIDForWorkstation(s) // listCopies reports the error
	return s.Workstation().Key(id)
}

// clusterIDForWorkstation returns the ID that selects the workstation's key and copies, or "" if it is unknown.
func clusterIDForWorkstation(s *engine.Session) (string, error) {
	hosts, _ := s.Facts()
	if id := knownClusterID(s.Cluster(), hosts); id != "" {
		return id, nil
	}
	return s.Workstation().LastClusterID()
}

// listCopies returns the copies on the connected workers and on the workstation, and a reason for each of these places
// that cannot be listed. given is the key file that the user has named.
func listCopies(ctx context.Context, s *engine.Session, given backup.KeyFile) (copies []KeptBackup, failures []string) {
	hosts, _ := s.Facts()
	held, failed := queryHolders(ctx, s, connectedHolders(hosts), etcdmember.CopiesReport{}, listTime)
	for _, worker := range slices.Sorted(maps.Keys(held)) {
		for _, info := range held[worker] {
			copies = append(copies, KeptBackup{Info: info, Workers: []string{worker}})
		}
	}
	for _, err := range failed {
		failures = append(failures, err.Error())
	}

	local, err := workstationCopies(ctx, s, given)
	if err != nil {
		failures = append(failures, thisWorkstation+": "+err.Error())
	}
	for _, info := range local {
		copies = append(copies, KeptBackup{Info: info, Workstation: true})
	}
	return copies, failures
}

// workstationCopies returns the workstation's copies of this cluster's backups. Other clusters may have had the same
// name, so a copy must have the cluster's ID, or a signer that the given key file records.
func workstationCopies(ctx context.Context, s *engine.Session, given backup.KeyFile) ([]backup.Info, error) {
	if len(given.Signers) > 0 {
		all, err := s.Workstation().AllCopies(ctx)
		return lists.Filter(all, func(i backup.Info) bool { return given.Trust().Knows(i.Signer) }), err
	}
	id, err := clusterIDForWorkstation(s)
	if err != nil {
		return nil, err
	}
	return s.Workstation().CopiesOf(ctx, id)
}

// unreachableWorkers returns the reason why the copies on some workers cannot be listed, or nothing.
func unreachableWorkers(s *engine.Session) []string {
	_, missing := s.Facts()
	workers := slices.DeleteFunc(slices.Sorted(maps.Keys(missing)), func(name string) bool {
		h := s.Cluster().Host(name) // nil for the workers that ConnectCopyHolders has added
		return h != nil && !s.Cluster().MayHoldCopies(*h)
	})
	if len(workers) == 0 {
		return nil
	}
	return []string{"unreachable workers that may hold copies: " + words.Join(workers, 5)}
}

// connectedHolders returns the sorted names of the hosts that have copies.
func connectedHolders(hosts map[string]facts.Host) []string {
	return lists.Filter(slices.Sorted(maps.Keys(hosts)),
		func(name string) bool { return hosts[name].Kubernetes.BackupCopies != nil })
}

// queryHolders returns the copies that each worker lists, without those that cannot be backups of this cluster, and an
// error for each worker that fails.
func queryHolders(ctx context.Context, s *engine.Session, workers []string, report etcdmember.CopiesReport,
	limit time.Duration) (held map[string][]backup.Info, failed []error) {
	reports := map[string][]resource.Report{}
	for _, worker := range workers {
		reports[worker] = []resource.Report{report}
	}
	found, lost := s.Fleet().CollectReports(ctx, reports, limit)

	isAcceptable := func(i backup.Info) bool { return i.Plausible() && i.Cluster == s.Cluster().Name }
	held = map[string][]backup.Info{}
	for _, worker := range workers {
		var listed []backup.Info
		why := lost[worker]
		if why == "" {
			why = found[worker].Get(report, &listed)
		}
		if why != "" {
			failed = append(failed, errors.New(worker+": "+why))
			continue
		}
		listed = lists.Filter(listed, isAcceptable)
		held[worker] = listed[:min(len(listed), maxCopies)]
	}
	return held, failed
}

// CopyBackup makes the connected workers copy the newest backup at once. If none of them gets the given one, it keeps
// a copy on the workstation. It returns k with the new places, and a warning for each worker that has failed.
func CopyBackup(ctx context.Context, s *engine.Session, k KeptBackup) (_ KeptBackup, warnings []string, err error) {
	if !s.Cluster().CopiesBackups() {
		return k, nil, nil
	}

	hosts, _ := s.Facts()
	lacking := slices.DeleteFunc(connectedHolders(hosts), func(worker string) bool {
		return slices.Contains(k.Workers, worker) && hosts[worker].Kubernetes.BackupCopies.Failed == ""
	})
	held, failed := queryHolders(ctx, s, lacking, etcdmember.CopiesReport{Fetch: true}, fetchTime)
	for _, worker := range lacking {
		if slices.ContainsFunc(held[worker], func(i backup.Info) bool { return backup.Newer(i, k.Info) <= 0 }) {
			k.Workers = lists.AppendNew(k.Workers, worker)
		}
	}
	for _, failure := range failed {
		warnings = append(warnings, "a worker could not copy the backup: "+failure.Error())
	}
	if len(k.Workers) > 0 || k.Workstation {
		return k, warnings, nil
	}

	err = fromFirstCopy(ctx, s, k, func(c backupCopy) error { return s.Workstation().Keep(ctx, k.Info, c.writeTo) })
	if err != nil {
		return k, warnings, fmt.Errorf("cannot keep a copy of backup %s on this workstation: %w", k.Name, err)
	}
	k.Workstation = true
	return k, warnings, nil
}
