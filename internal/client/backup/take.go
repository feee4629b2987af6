package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Host is a control plane node that takes backups.
type Host struct {
	Settings
	// Record is the path of the host's Record (RecordPath), and IdentityFile is the path of its facts.Identity.
	// Restoring is the path of a file that exists while the cluster is being restored.
	Record, IdentityFile, Restoring string
	// Say receives progress messages. It may be nil.
	Say func(string)
}

// Taken describes a backup that was just taken.
type Taken struct {
	Info
	// Inconsistency describes the etcd members whose data differs, or is empty if none is known to.
	Inconsistency string
}

// UncopiedError reports that a backup was taken but could not be copied to at least one store.
type UncopiedError struct{ error }

func (e UncopiedError) Unwrap() error { return e.error }

func (h Host) say(format string, args ...any) {
	if h.Say != nil {
		h.Say(fmt.Sprintf(format, args...))
	}
}

// Take takes a backup that consists of an etcd snapshot, from a member whose data is consistent with the majority, and
// this host's keys. It saves the backup in the host's directory and copies it to each store that lacks a recent one, or
// to all stores unless scheduled. The outcome, including any failure, is written to the host's Record. If only copying
// failed, the error is an UncopiedError. If nothing failed and no members differ, Take sends the heartbeat.
func (h Host) Take(ctx context.Context, occasion Occasion) (Taken, error) {
	if _, err := os.Stat(h.Restoring); err == nil {
		return Taken{}, errors.New("cannot take a backup while the cluster is being restored")
	}
	run := Run{Time: time.Now()}
	taken := false
	copies := map[string]Run{}
	var members survey

	// Only a scheduled backup waits for etcd, because its timer may fire at boot before etcd is up.
	var etcdWait time.Duration
	if occasion == Scheduled {
		etcdWait = etcdStartTimeout
	}

	info, err := h.withLock(ctx, etcdWait, func(ctx context.Context) (info Info, err error) {
		info, members, err = h.take(ctx, occasion)
		run.Backup = info.Name
		taken = err == nil
		if err != nil {
			return info, err
		}
		if err := h.copy(ctx, info, copies); err != nil {
			return info, UncopiedError{err}
		}
		return info, nil
	})

	if !taken && occasion != Scheduled && errors.Is(ctx.Err(), context.Canceled) {
		return Taken{}, err // the user's interrupt must not make status fail
	}
	if !taken { // a failed copy is recorded for its store, not as a failed backup
		run = run.failed(err)
	}
	var warning string
	recordErr := h.updateRecord(func(r *Record) {
		r.addBackup(h.Settings.Host, run, members)
		r.addCopies(copies)
		warning = r.Taken.Warning
	})

	if taken && warning != "" {
		h.say("Warning: %s", warning)
	}
	if err == nil && warning == "" {
		h.sendHeartbeat(ctx, info)
	}
	return Taken{Info: info, Inconsistency: warning}, errors.Join(err, recordErr)
}

// take creates the backup in the host's directory, and deletes expired ones there. Even if it fails, it returns what it
// has learned about the etcd members. The caller must hold the backup lock.
func (h Host) take(ctx context.Context, occasion Occasion) (info Info, members survey, err error) {
	config, err := h.Etcd.credentials()
	if err != nil {
		return info, members, err
	}

	// A restore test looks for the marker Secret in the backup. Write it before querying the members, so that the
	// member chosen for the snapshot has it.
	marker := h.writeMarker(ctx)
	members = h.surveyMembers(ctx, config)
	if err := ctx.Err(); err != nil {
		return info, members, err
	}

	earlier, _ := readRecord(h.Record) // a damaged record must not prevent the backup that replaces it
	trusted, err := members.trusted(h.Settings.Host, earlier.Suspects)
	if err != nil {
		return info, members, err
	}
	source, err := snapshotSource(trusted)
	if err != nil {
		return info, members, err
	}

	// Prune first. Otherwise a full disk would stay full even after the retention has been lowered.
	if err := h.prune(ctx, Directory(h.Directory)); err != nil {
		return info, members, err
	}

	info = h.newInfo(occasion, marker, source)
	h.say("reading an etcd snapshot of %s from %s", units.BytesSize(float64(source.Size)), source.URL)
	if err := etcd.Snapshot(ctx, config, source.URL, func(size int64, state io.Reader) error {
		info.State = size
		return h.write(ctx, &info, state)
	}); err != nil {
		return info, members, err
	}
	return info, members, h.prune(ctx, Directory(h.Directory))
}

// ownBackups filters out the backups of other clusters, which may share a store.
func (h Host) ownBackups(all []Info) []Info {
	return slices.DeleteFunc(all, func(i Info) bool { return i.ClusterID != h.clusterID() || i.Cluster != h.Cluster })
}

// prune deletes this cluster's expired backups from s.
func (h Host) prune(ctx context.Context, s Store) error {
	trust, err := h.trust()
	if err != nil {
		return err
	}
	all, err := s.List(ctx)
	if err != nil {
		return err
	}

	_, local := s.(Directory)
	for _, i := range h.Retention.prunable(h.ownBackups(all), trust, local) {
		if err := s.Delete(ctx, i.Name); err != nil {
			return err
		}
	}
	return nil
}

// clusterID returns the cluster's random identifier, or "" if it cannot be read.
func (h Host) clusterID() string {
	content, err := limited.ReadFile(h.IdentityFile, limited.Key)
	if err != nil {
		return ""
	}
	var id facts.Identity
	if json.Unmarshal(content, &id) != nil {
		return ""
	}
	return id.Cluster
}

// copy uploads a backup to the stores and records each attempt in done. A scheduled backup skips stores that already
// have a recent one from another control plane node.
func (h Host) copy(ctx context.Context, info Info, done map[string]Run) error {
	var errs []error
	for _, s := range h.Stores {
		h.say("copying the backup to store %s", s.Called)
		// A skipped copy counts as a success. Otherwise a host that is never the first to upload would keep reporting
		// an old failure.
		_, err := h.copyTo(ctx, s, info)
		done[s.Called] = Run{Time: time.Now(), Backup: info.Name}.failed(err)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// sameRunWindow is the maximum time between two backups that belong to the same scheduled run. Control plane nodes take
// their backups one after another.
const sameRunWindow = 30 * time.Minute

// copyTo uploads a backup to a store and then prunes the store. It skips a scheduled backup if another control plane
// node has uploaded one in the same scheduled run.
func (h Host) copyTo(ctx context.Context, store Store, info Info) (copied bool, err error) {
	all, err := h.selectable(ctx, store)
	if err != nil {
		return false, err
	}

	for _, stored := range all {
		// A negative age means that the stored backup was taken with a wrong clock, so it does not count.
		age := info.Time.Sub(stored.Time)
		sameRun := age >= 0 && age < min(h.Every/2, sameRunWindow)
		if !info.Manual && stored.Host != info.Host && sameRun {
			return false, nil
		}
	}

	f, err := os.Open(Directory(h.Directory).file(info.Name, backupSuffix))
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()

	if err := store.Put(ctx, info, f); err != nil {
		return false, err
	}
	return true, h.prune(ctx, store)
}
