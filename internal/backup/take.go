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
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/docker/go-units"
	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/facts"
)

// lockKey is where etcd knows who takes or tests a backup: that costs members and disks something, so one does it at a
// time.
const lockKey = "/kubewright/backup/lock"

// Host is a control plane that takes backups.
type Host struct {
	Settings
	// Record is where it keeps one (RecordPath), IdentityFile where it has its facts.Identity, and Restoring a file
	// that is there while the cluster is restored.
	Record, IdentityFile, Restoring string
	// Say is told what is done; may be nil.
	Say func(string)
}

// UncopiedError is that there is a new backup, and a store has no copy of it.
type UncopiedError struct{ error }

func (e UncopiedError) Unwrap() error { return e.error }

func (h Host) say(format string, args ...any) {
	if h.Say != nil {
		h.Say(fmt.Sprintf(format, args...))
	}
}

// Take takes a backup: of etcd's state by a member that agrees with the others, and the keys that lie here. It is kept
// in the host's directory, and copied to stores that lack a new one. manual says that a person asks for it: then all
// stores get it. What fails is remembered, too. If only copies failed, it is an UncopiedError.
func (h Host) Take(ctx context.Context, manual bool) (Info, error) {
	if _, err := os.Stat(h.Restoring); err == nil {
		return Info{}, errors.New("a restore of the cluster is in progress, so there is nothing worth saving")
	}
	run, taken, copies := Run{Time: time.Now()}, false, map[string]Run{}
	patience := startTime
	if manual {
		patience = 0
	}
	info, err := h.locked(ctx, patience, func(ctx context.Context) (info Info, err error) {
		info, run.Warning, err = h.take(ctx, manual)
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
	if !taken {
		run = run.failed(err)
	}
	return info, errors.Join(err, h.remember(func(r *Record) {
		r.Taken = run
		if r.Stores == nil {
			r.Stores = map[string]Run{}
		}
		maps.Copy(r.Stores, copies)
	}))
}

// startTime is how long a scheduled backup waits for etcd: timers start one that was missed as soon as the host is up.
const startTime = 5 * time.Minute

// ready are the members that have a quorum, once there are any.
func (h Host) ready(ctx context.Context, config *tls.Config, patience time.Duration) ([]etcd.Standing, error) {
	over := time.NewTimer(patience)
	defer over.Stop()
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for {
		members, unreachable := h.Etcd.members(ctx, config)
		if can := led(members); len(can) > 0 {
			return can, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-over.C:
			return nil, fmt.Errorf("no member of etcd answers that has a quorum: %s", strings.Join(unreachable, "; "))
		}
	}
}

// locked does something under the lock of the cluster.
func (h Host) locked(ctx context.Context, patience time.Duration, do func(ctx context.Context) (Info,
	error)) (info Info, err error) {
	config, err := h.Etcd.credentials()
	if err != nil {
		return info, err
	}
	members, err := h.ready(ctx, config, patience)
	if err != nil {
		return info, err
	}
	h.say("waiting for the lock")
	err = etcd.Locked(ctx, config, members[0].URL, lockKey, h.Settings.Host, func(ctx context.Context) (err error) {
		info, err = do(ctx)
		return err
	})
	return info, err
}

// remember changes the record.
func (h Host) remember(change func(*Record)) error {
	r, err := readRecord(h.Record)
	if err != nil {
		r = Record{} // it is damaged, and only says what was last
	}
	change(&r)
	content, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(h.Record, append(content, '\n'), 0o600)
}

// take takes it, under the lock.
func (h Host) take(ctx context.Context, manual bool) (info Info, warning string, err error) {
	config, err := h.Etcd.credentials()
	if err != nil {
		return info, "", err
	}
	marker := h.mark(ctx) // before members are asked how far they are: the one that is chosen has it
	members, _ := h.Etcd.members(ctx, config)
	members = led(members)
	agreed, warning, err := h.agreeing(ctx, config, members)
	if err != nil {
		return info, "", err
	}
	from, err := source(agreed)
	if err != nil {
		return info, warning, err
	}
	// or a disk that got full stays so, whatever retention says by now
	if err := h.prune(ctx, Directory(h.Directory)); err != nil {
		return info, warning, err
	}
	info = h.about(manual, marker, from)
	h.say("reading %s of etcd from %s", units.BytesSize(float64(from.Size)), from.URL)
	if err := etcd.Snapshot(ctx, config, from.URL, func(size int64, state io.Reader) error {
		info.State = size
		return h.write(ctx, &info, state)
	}); err != nil {
		return info, warning, err
	}
	return info, warning, h.prune(ctx, Directory(h.Directory))
}

// ours are the backups of this cluster: others may lie in the same store.
func (h Host) ours(all []Info) []Info {
	return slices.DeleteFunc(all, func(i Info) bool { return i.ClusterID != h.clusterID() || i.Cluster != h.Cluster })
}

// prune deletes what need not be kept any longer.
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
	for _, i := range h.Retention.prunable(h.ours(all), trust, local) {
		if err := s.Delete(ctx, i.Name); err != nil {
			return err
		}
	}
	return nil
}

// clusterID is the random name of the cluster.
func (h Host) clusterID() string {
	content, err := os.ReadFile(h.IdentityFile)
	if err != nil {
		return ""
	}
	var id facts.Identity
	if json.Unmarshal(content, &id) != nil {
		return ""
	}
	return id.Cluster
}

func (h Host) about(manual bool, marker string, from etcd.Standing) Info {
	now := time.Now().UTC().Truncate(time.Second)
	return Info{
		ClusterID: h.clusterID(), Services: h.Services, Keys: h.Keys,
		Format: Format, Name: nameOf(h.Cluster, h.Settings.Host, now), Cluster: h.Cluster, Time: now,
		Host: h.Settings.Host, Manual: manual,
		Kubernetes: h.Kubernetes, Etcd: from.Version, Revision: from.Revision, Marker: marker, Recipients: h.Recipients,
	}
}

// write makes the file of a backup, and says in info how large it became.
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
	if err := complete(*info, byPath); err != nil {
		return fmt.Errorf("a backup of this host could not be restored: %w; run \"kubewright apply\"", err)
	}
	key, err := h.signingKey()
	if err != nil {
		return err
	}
	write := Write
	if h.Signing {
		write = key.Write
	}
	dir := Directory(h.Directory)
	to, err := dir.create()
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, to.Close())
		if err != nil {
			_ = os.Remove(to.Name())
		}
	}()
	// What was compressed takes less; that the disk of a control plane must not get full is worth more than this
	// backup.
	if err := needRoom(h.Directory, info.State, "a backup"); err != nil {
		return err
	}
	sum := sha256.New()
	if err := write(io.MultiWriter(to, sum), recipients, *info, files, state); err != nil {
		return err
	}
	if info.Size, err = to.Seek(0, io.SeekCurrent); err != nil {
		return err
	}
	info.Digest = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	if h.Signing {
		if *info, err = key.Sign(*info); err != nil {
			return err
		}
	}
	return dir.adopt(ctx, *info, to)
}

// needRoom fails if less is free in a directory than needed (bytes).
func needRoom(dir string, needed int64, what string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return err
	}
	if free := int64(fs.Bavail) * fs.Bsize; free < needed {
		return fmt.Errorf(
			"%s needs up to %s in %s, where %s are free: make room, keep fewer (backup.retention), or say another "+
				"directory (backup.directory)", what, units.BytesSize(float64(needed)), dir,
			units.BytesSize(float64(free)))
	}
	return nil
}

// recipients are those of the cluster file and the cluster itself.
func (h Host) recipients(info *Info) ([]age.Recipient, error) {
	own, err := h.own()
	if err != nil {
		return nil, err
	}
	info.Recipients = append([]string{own.Recipient().String()}, h.Recipients...)
	return recipientsOf(info.Recipients)
}

// own is the key of the cluster itself.
func (h Host) own() (*age.X25519Identity, error) {
	content, err := os.ReadFile(h.Settings.Identity)
	if err != nil {
		return nil, err
	}
	k, err := age.ParseX25519Identity(strings.TrimSpace(string(content)))
	if err != nil {
		return nil, fmt.Errorf("%s holds no key for backups", h.Settings.Identity) // the reason may quote it
	}
	return k, nil
}

// files are those that go with it, as far as they are here.
func (h Host) files() ([]File, error) {
	var list []File
	for _, at := range h.Files {
		content, err := os.ReadFile(at)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		i, err := os.Stat(at)
		if err != nil {
			return nil, err
		}
		list = append(list, File{Path: filepath.Clean(at), Mode: i.Mode().Perm(), Content: content})
	}
	return list, nil
}

// copy copies a backup to all stores that have no new one from another control plane.
func (h Host) copy(ctx context.Context, info Info, done map[string]Run) error {
	var failed []error
	for _, s := range h.Stores {
		h.say("copying it to the store %s", s.Called)
		made, err := h.copyTo(ctx, s, info)
		if made || err != nil {
			done[s.Called] = Run{Time: time.Now(), Backup: info.Name}.failed(err)
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// together is how far apart the backups of one moment of the schedule may be: control planes take them one after the
// other.
const together = 30 * time.Minute

func (h Host) copyTo(ctx context.Context, s Store, info Info) (made bool, err error) {
	all, err := h.selectable(ctx, s)
	if err != nil {
		return false, err
	}
	for _, i := range all {
		// What is of a time to come was taken by a clock that was wrong.
		if age := info.Time.Sub(i.Time); !info.Manual && i.Host != info.Host && age >= 0 &&
			age < min(h.Every/2, together) {
			return false, nil
		}
	}
	f, err := os.Open(Directory(h.Directory).file(info.Name, backupEnd))
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	if err := s.Put(ctx, info, f); err != nil {
		return false, err
	}
	return true, h.prune(ctx, s)
}
