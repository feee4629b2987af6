package operation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// RestorePreview describes the effects of a restore.
type RestorePreview struct {
	Backup backup.Info
	// Matched is the number of surviving nodes whose CA proves the backup's origin, because its signer is unknown. It
	// is 0 if no such proof was needed. Unasked is the number of unreachable hosts.
	Matched, Unasked int
	// Ends lists the hosts whose control plane and etcd are stopped, and whose etcd data is moved aside.
	Ends []string
	// Old lists the control-plane and etcd hosts that the cluster had at the time of the backup and that are not in the
	// cluster file. Any remains of the cluster on them must be stopped.
	Old []facts.InventoryHost
	// Difference describes how the restore will change the cluster's objects. It is nil if there is no existing cluster
	// to compare with, or if the comparison failed, in which case the Unknown field gives the reason.
	Difference *backup.Difference
	Unknown    string
	// The Again field is true if an earlier restore of this backup is being resumed. The Instead field names another
	// backup whose unfinished restore will be abandoned.
	Again   bool
	Instead string
	// Warnings lists other destructive effects of the cluster file, mainly the removal of hosts.
	Warnings []plan.Finding
}

// Restore restores the cluster from a backup file: the etcd data, and any keys that the hosts lack. The hosts may
// differ from those at the time of the backup. An interrupted restore resumes when it is run again.
type Restore struct {
	// Apply describes the cluster to restore onto, and Bundle is the bundle of its components.
	Apply  Apply
	Bundle *bundle.Bundle
	// File is the path of the backup on the workstation.
	File string
	// Keys decrypts the backup. If it is empty, the cluster's own key and the workstation's are used.
	Keys backup.KeyFile
	// Allow overrides the blocking findings that warn of a loss.
	Allow condition.Allowed
}

// Run takes the host locks, copies the backup to the hosts, and restores it. It calls the ask callback to confirm the
// effects before anything is stopped.
func (r Restore) Run(ctx context.Context, s *engine.Session, ask func(RestorePreview) error) (err error) {
	defer func() { err = s.FinalError(ctx, err) }()
	if err := checkRestorable(s); err != nil {
		return err
	}
	if err := s.Lock(ctx); err != nil {
		return err
	}

	v, err := s.Snapshot(ctx, engine.Needs{Leaving: true})
	if err != nil {
		return err
	}

	archive, err := openBackup(ctx, s, r.File, r.Keys)
	if err != nil {
		return err
	}
	if err := checkBackupMatches(v, archive, r.Bundle); err != nil {
		return err
	}
	if err := r.Apply.checkRestoredValues(ctx, s, archive.Files[files.ClusterFilePath].Content); err != nil {
		return err
	}

	// The first stage only copies the backup to the hosts. The cluster is stopped after the confirmation.
	op, preview := r.begin(v, archive, engine.NewID())
	if !preview.Again { // Again marks a resumed restore, which has already passed this check
		if err := r.checkHeldChange(v, func() (StoredConfig, error) { return LastHealthy(ctx, s) }); err != nil {
			return err
		}
	}
	if v, err = s.Run(ctx, op, engine.Hooks{}); err != nil {
		return err
	}
	if preview, err = op.describe(v, preview); err != nil {
		return err
	}

	// Compare the backup with the existing cluster. A failure must not prevent the restore.
	clusterExists := len(preview.Ends) > 0 // Ends lists the hosts whose control plane and etcd the restore stops
	if clusterExists && !preview.Again {
		difference, err := compareBackup(ctx, s, op.Backup.Path(), archive.fileKey)
		if err != nil {
			preview.Difference = nil
			preview.Unknown = err.Error()
		} else {
			preview.Difference = &difference
		}
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	if err := ask(preview); err != nil {
		return err
	}

	err = op.runConfirmed(ctx, s)
	_, finished := errors.AsType[*revokedAccessError](err)
	if err != nil && !finished && !errors.Is(err, engine.ErrInterrupted) {
		return advise(resumeAdvice)(err)
	}
	return err
}

// checkRestorable returns an error if no backup can be restored onto the session's hosts.
func checkRestorable(s *engine.Session) error {
	if s.Cluster().Etcd.External.Wanted() {
		return errors.New(
			"cannot restore an external etcd (etcd.external): restore it where it runs, while the API servers " +
				"are stopped")
	}

	_, missing := s.FileHosts()
	for _, h := range s.Cluster().CoreHosts() {
		if why, unreachable := missing[h.Name]; unreachable {
			return fmt.Errorf(
				"a restore needs all control-plane and etcd hosts to be reachable: %s. Bring the host back, or "+
					"remove it from the cluster file and add it again after the restore", why)
		}
	}
	return nil
}

// checkHeldChange returns an error if the cluster file may contain a change whose rollout stopped before a host or the
// cluster passed its test. A restore would apply that change to all hosts untested. The user can accept the risk with a
// flag, or restore with the file that lastHealthy returns.
func (r Restore) checkHeldChange(v engine.Snapshot, lastHealthy func() (StoredConfig, error)) error {
	stored := proof.Stored(v.Cluster, v.Hosts)
	hosts, sources := r.heldChange(v.Cluster, stored.Pending)
	where := words.Join(hosts, 5)
	flags := strings.Join(lists.Map(hosts, condition.RegressionFlag), " ")
	clusterTestFailed := stored.Cluster != nil && stored.Cluster.Failure.Failed()
	if clusterTestFailed && !r.Allow.Has(condition.Regression) {
		where = "the test of the cluster"
		flags = condition.Regression.Flag()
	} else if len(hosts) == 0 {
		return nil // no rollout has stopped, or the user accepts every failure
	}

	advice := `Restore with the file from "kubewright recover-config --last-healthy". If your file is not the cause`
	healthy, err := lastHealthy()
	restoresHealthyFile := err == nil && bytes.Equal(healthy.File, r.Apply.File)
	if restoresHealthyFile {
		if len(sources) == 0 {
			return nil // the last healthy file does not have the change
		}
		// The change is in the sources of the user's files. The history does not store their former content, so the
		// last healthy cluster file does not undo it.
		advice = "The change came from " + words.Join(sources, 5) + ". Once you have undone it there"
	}
	return fmt.Errorf("nothing was changed, because a rollout stopped at %s, and a restore applies the cluster file "+
		"to all hosts without testing them. %s, pass %s", where, advice, flags)
}

// heldChange returns, sorted, the hosts at which a rollout stopped and whose regression the user has not accepted. It
// also returns the sources of the user's files that the rollout changed on them.
func (r Restore) heldChange(c *cluster.Cluster, pending map[string]facts.PendingProof) (hosts, sources []string) {
	for host, p := range pending {
		// A rollout waits for the test of its first host, the canary, and stops at any host whose test has failed.
		appliedClusterFile := len(proof.ConfiguringSteps(p)) > 0 // false if the host was only rebooted
		stoppedRollout := (p.Canary || p.Failure.Failed()) && appliedClusterFile
		if !stoppedRollout || r.Allow.AcceptsRegression(host) {
			continue
		}
		hosts = append(hosts, host)
		for _, f := range c.Files {
			resourceID := files.File{Path: f.Path}.ID().String()
			if slices.Contains(p.Settings, resourceID) { // Settings names the resources that the rollout changed
				sources = lists.AppendNew(sources, f.Source)
			}
		}
	}

	slices.Sort(hosts)
	slices.Sort(sources)
	return hosts, sources
}

// checkBackupMatches returns an error if the backup cannot be restored into the cluster that the cluster file
// describes.
func checkBackupMatches(v engine.Snapshot, archive openedBackup, b *bundle.Bundle) error {
	c := v.Cluster
	switch minorOrder := semver.Compare(semver.MajorMinor(b.Kubernetes), semver.MajorMinor(archive.Kubernetes)); {
	case archive.Cluster != c.Name:
		return fmt.Errorf("the backup is from cluster %s, but the cluster file describes %s", archive.Cluster, c.Name)
	case minorOrder != 0:
		return fmt.Errorf(
			"the backup is from Kubernetes %s, but the bundle has %s, and a restore cannot change the minor "+
				"version. Set kubernetesVersion: %s",
			archive.Kubernetes, b.Kubernetes, archive.Kubernetes)
	case archive.Services != "" && archive.Services != strings.Join(c.Network.ServiceRanges, ","):
		return fmt.Errorf(
			"the backup has the Service CIDR %s, but the cluster file has %s; the Service CIDR cannot be changed",
			archive.Services, strings.Join(c.Network.ServiceRanges, ","))
	}

	for name, f := range v.Hosts {
		if id := f.Identity.Cluster; id != "" && id != archive.ClusterID {
			return fmt.Errorf(
				"%s belongs to a different cluster than the backup, %s (%s) and not %s (%s): choose a backup of the "+
					"host's cluster, or correct the hosts in the cluster file", name, f.Identity.ClusterName, id,
				archive.Cluster, archive.ClusterID)
		}

		// Compare the keys that control planes share with those in the backup.
		for path, digest := range f.Kubernetes.Shared {
			saved, inBackup := archive.Files[path]
			if !inBackup || path == credential.BackupKey {
				continue
			}
			// Another generation of the same key, from a rotation, is not a conflict.
			if resource.DigestOf(saved.Content) != digest && !archive.keys.Knows(path, digest) {
				return fmt.Errorf(
					"%s has a different %s than the backup, so it cannot read or verify what the backup's key "+
						"encrypted or signed. Reset the control planes, then restore onto them", name, path)
			}
		}
	}
	return nil
}

// begin returns the first stage of the restore, and what is known about its effects before that stage. It continues an
// interrupted restore of the same backup, and otherwise uses the given ID.
func (r Restore) begin(v engine.Snapshot, archive openedBackup, id string) (restoration, RestorePreview) {
	op := restoration{apply: r.Apply.withInputs(v.Cluster), allow: r.Allow, taken: archive.Time,
		Restore: component.Restore{
			ID: id, Bump: revisionBump(archive.Revision, v.Time),
			Backup: etcdmember.BackupFetched{Name: archive.Name, Digest: archive.Digest, Size: archive.Size,
				State: archive.State, DataDir: v.Cluster.Etcd.DataDir,
				Kept: v.Cluster.Backup.Directory + "/" + archive.Name + ".backup"},
		}}
	op.apply.restore.clusterID = archive.ClusterID
	op.apply.restore.backup = history.Backup{Log: archive.Files[protocol.HistoryLogFile].Content,
		Actions:     archive.Files[protocol.HistoryActionsFile].Content,
		ClusterFile: archive.Files[files.ClusterFilePath].Content, Time: archive.Time}

	preview := RestorePreview{Backup: archive.Info, Matched: archive.matched, Unasked: len(v.Missing)}
	for _, f := range v.Hosts {
		switch unfinished := f.Kubernetes.Restoring; {
		case unfinished == nil: // no restore is unfinished on this host
		case unfinished.Backup == "": // the record is damaged; unless another host has a copy, the restore starts over
		case unfinished.Digest == archive.Digest: // resume the unfinished restore of this backup
			op.ID = unfinished.ID
			op.Bump = unfinished.Bump
			preview.Again = true
		default: // the unfinished restore of another backup is abandoned
			preview.Instead = unfinished.Backup
		}
	}

	// Removed control-plane and etcd hosts that were never reset may have come back with their old data.
	var noneForgotten []string
	notInFile := slices.Collect(maps.Values(inventory.NotInFile(v.Cluster, v.Hosts, noneForgotten)))
	coreNotInFile := oldHosts(v.Cluster.Cluster, facts.Inventory{Hosts: notInFile})
	stillInCluster := func(h facts.InventoryHost) bool { return !h.Left }
	op.removed = slices.DeleteFunc(coreNotInFile, stillInCluster)

	inventoryAtBackup := backupInventory(archive.Archive)
	op.apply.restore.inventory = inventoryAtBackup
	preview.Old = oldHosts(v.Cluster.Cluster, inventoryAtBackup)
	for _, h := range inventoryAtBackup.Hosts {
		op.hostsThen = append(op.hostsThen, h.Name)
	}
	return op, preview
}

// describe adds the hosts that the restore stops, and its other destructive effects, to a preview.
func (r restoration) describe(v engine.Snapshot, preview RestorePreview) (RestorePreview, error) {
	whole, err := r.restoredCluster(v)
	preview.Warnings = slices.DeleteFunc(whole.Findings, func(p plan.Finding) bool { return p.Severity != plan.Risky })
	for _, step := range r.stopSteps(v) {
		preview.Ends = lists.AppendNew(preview.Ends, step.Host)
	}
	return preview, err
}

// compareBackup compares a fetched backup with the cluster's current objects, trying each reachable control plane until
// one succeeds.
func compareBackup(ctx context.Context, s *engine.Session, path string,
	fileKey []byte) (d backup.Difference, err error) {
	err = onFirstWorkingHost(ctx, s, reachableControlPlanes(s), func(client *agent.Client, _ func(string)) (err error) {
		d, err = client.CompareBackup(ctx, path, fileKey)
		return err
	})
	return d, err
}

// InterruptedRestore returns the name of the backup whose restore has started but not finished, or "" if none is known.
func InterruptedRestore(s *engine.Session) string {
	hosts, _ := s.FileHosts()
	for _, h := range s.Cluster().CoreHosts() {
		if r := hosts[h.Name].Kubernetes.Restoring; r != nil && r.Backup != "" {
			return r.Backup
		}
	}
	return ""
}

// minRevisionBump is the minimum amount by which a restore raises etcd's revision. etcd's recovery guide suggests this
// value for a week of heavy writes.
const minRevisionBump = 1_000_000_000

// revisionBump returns the amount by which to raise etcd's revision so that it reaches the current Unix time in
// milliseconds. No cluster sustains a thousand writes per second, so the result exceeds every earlier revision, even
// after previous restores. Watchers then notice that their caches are stale, and relist.
func revisionBump(revision int64, now time.Time) int64 {
	return max(minRevisionBump, now.UnixMilli()-revision)
}

// backupInventory returns the inventory stored in a backup, or an empty one if there is none.
func backupInventory(a *backup.Archive) (i facts.Inventory) {
	_ = json.Unmarshal(a.Files[protocol.InventoryFile].Content, &i)
	return i
}

// oldHosts returns the control-plane and etcd hosts that the cluster had at the time of the backup and that are not in
// the cluster file.
func oldHosts(c *v1alpha1.Cluster, i facts.Inventory) []facts.InventoryHost {
	return slices.DeleteFunc(slices.Clone(i.Hosts), func(old facts.InventoryHost) bool {
		return (!slices.Contains(old.Roles, string(v1alpha1.ControlPlane)) &&
			!slices.Contains(old.Roles, string(v1alpha1.Etcd))) ||
			slices.ContainsFunc(c.Hosts, func(h v1alpha1.Host) bool { return h.Address == old.Address })
	})
}
