package backup

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// lockKey is the etcd key of the cluster-wide backup lock. Only one host takes or tests a backup at a time, to limit
// the load on etcd and on disks.
const lockKey = "/kubewright/backup/lock"

// Host is a control plane node that takes backups.
type Host struct {
	Settings
	// Record is the path of the host's Record (RecordPath), and IdentityFile is the path of its facts.Identity.
	// Restoring is the path of a file that exists while the cluster is being restored.
	Record, IdentityFile, Restoring string
	// Say receives progress messages. It may be nil.
	Say func(string)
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
// failed, the error is an UncopiedError. If nothing failed, Take sends the heartbeat.
func (h Host) Take(ctx context.Context, occasion Occasion) (Info, error) {
	if _, err := os.Stat(h.Restoring); err == nil {
		return Info{}, errors.New("cannot take a backup while the cluster is being restored")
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
	if err == nil {
		h.sendHeartbeat(ctx, info)
	}
	return info, errors.Join(err, recordErr)
}

// etcdStartTimeout is how long a scheduled backup waits for etcd, because systemd runs a missed timer as soon as the
// host has booted.
const etcdStartTimeout = 5 * time.Minute

// waitForQuorum waits up to timeout for etcd members that have quorum, and returns them.
func (h Host) waitForQuorum(ctx context.Context, config *tls.Config, timeout time.Duration) ([]etcd.Progress, error) {
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()

	for {
		members, unreachable := h.Etcd.members(ctx, config)
		if voters := votersWithLeader(members); len(voters) > 0 {
			return voters, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-deadline.C:
			return nil, fmt.Errorf("no reachable etcd member has quorum: %s", strings.Join(unreachable, "; "))
		}
	}
}

// withLock waits up to etcdWait for etcd to have quorum, and calls do while holding the cluster-wide backup lock.
func (h Host) withLock(ctx context.Context, etcdWait time.Duration,
	do func(ctx context.Context) (Info, error)) (info Info, err error) {
	config, err := h.Etcd.credentials()
	if err != nil {
		return info, err
	}
	members, err := h.waitForQuorum(ctx, config, etcdWait)
	if err != nil {
		return info, err
	}

	h.say("waiting for the backup lock")
	err = etcd.Locked(ctx, config, members[0].URL, lockKey, h.Settings.Host, func(ctx context.Context) (err error) {
		info, err = do(ctx)
		return err
	})
	return info, err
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

func (h Host) newInfo(occasion Occasion, marker string, from etcd.Progress) Info {
	now := time.Now().UTC().Truncate(time.Second)
	return Info{
		ClusterID: h.clusterID(), Services: h.Services, Keys: h.Keys,
		Format: Format, Name: backupName(h.Cluster, h.Settings.Host, now), Cluster: h.Cluster, Time: now,
		Host: h.Settings.Host, Manual: occasion != Scheduled, BeforeRemoval: occasion == BeforeRemoval,
		Kubernetes: h.Kubernetes, Etcd: from.Version, Revision: from.Revision, Marker: marker, Recipients: h.Recipients,
	}
}

// write creates the backup file, from the etcd snapshot in state and this host's keys, and then its metadata file. It
// completes info with the recipients, size, digest and signature.
func (h Host) write(ctx context.Context, info *Info, state io.Reader) (err error) {
	recipients, err := h.recipients(info)
	if err != nil {
		return err
	}

	files, err := h.files()
	if err != nil {
		return err
	}
	byPath := map[string]File{}
	for _, f := range files {
		byPath[f.Path] = f
	}

	if err := checkComplete(*info, byPath); err != nil {
		return fmt.Errorf("a backup taken on this host would not be restorable: %w; run \"kubewright apply\"", err)
	}
	key, err := h.signingKey()
	if err != nil {
		return err
	}

	writeBackup := Write // unsigned
	if h.Signing {
		writeBackup = key.Write
	}

	dir := Directory(h.Directory)
	tempFile, err := dir.create()
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, tempFile.Close())
		if err != nil {
			_ = os.Remove(tempFile.Name())
		}
	}()

	// Require space for the uncompressed snapshot, although the file will be smaller. Keeping the disk of a control
	// plane node from filling up matters more than one backup.
	if err := checkDiskSpace(h.Directory, info.State, "a backup"); err != nil {
		return err
	}

	sum := sha256.New()
	if err := writeBackup(io.MultiWriter(tempFile, sum), recipients, *info, files, state); err != nil {
		return err
	}
	info.Size, err = tempFile.Seek(0, io.SeekCurrent) // the current offset is the number of bytes written
	if err != nil {
		return err
	}

	info.Digest = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	if h.Signing {
		if *info, err = key.Sign(*info); err != nil {
			return err
		}
	}
	return dir.adopt(ctx, *info, tempFile) // gives the file its final name, and writes the metadata
}

// checkDiskSpace returns an error if dir has fewer than needed bytes free.
func checkDiskSpace(dir string, needed int64, what string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return err
	}
	if free := int64(fs.Bavail) * int64(fs.Bsize); free < needed {
		return fmt.Errorf(
			"not enough disk space: %s needs up to %s in %s, but only %s is free; free up space, keep fewer "+
				"backups (backup.retention) or use another directory (backup.directory)", what, units.BytesSize(float64(needed)), dir,
			units.BytesSize(float64(free)))
	}
	return nil
}

// recipients returns the cluster's own public key and the recipients from the cluster file, and records them in info.
func (h Host) recipients(info *Info) ([]age.Recipient, error) {
	own, err := h.clusterKey()
	if err != nil {
		return nil, err
	}
	info.Recipients = append([]string{own.Recipient().String()}, h.Recipients...)
	return parseRecipients(info.Recipients)
}

// clusterKey returns the cluster's own age key.
func (h Host) clusterKey() (*age.X25519Identity, error) {
	content, err := limited.ReadFile(h.Settings.Identity, limited.Key)
	if err != nil {
		return nil, err
	}
	k, err := age.ParseX25519Identity(strings.TrimSpace(string(content)))
	if err != nil {
		return nil, fmt.Errorf("%s does not contain a valid backup key", h.Settings.Identity) // err may quote the key
	}
	return k, nil
}

// files reads the control plane files to include in a backup, skipping missing ones.
func (h Host) files() ([]File, error) {
	var list []File
	for _, path := range h.Files {
		content, err := limited.ReadFile(path, maxFile)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		stat, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		list = append(list, File{Path: filepath.Clean(path), Mode: stat.Mode().Perm(), Content: content})
	}
	return list, nil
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
