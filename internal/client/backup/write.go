package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func (h Host) newInfo(occasion Occasion, marker string, from etcd.Progress) Info {
	now := time.Now().UTC().Truncate(time.Second)
	return Info{
		ClusterID: h.clusterID(), Services: h.Services, Keys: h.Keys,
		Format: Format, Name: backupName(h.Cluster, h.Settings.Host, now), Cluster: h.Cluster, Time: now,
		Host: h.Settings.Host, Manual: occasion != Scheduled, BeforeRemoval: occasion == BeforeRemoval,
		AfterApply: occasion == AfterApply,
		Kubernetes: h.Kubernetes, Etcd: from.Version, Revision: from.Revision, Marker: marker,
	}
}

// write creates the backup file, from the etcd snapshot in state and this host's keys, and then its metadata file. It
// completes info with the recipients, size, digest and signature.
func (h Host) write(ctx context.Context, info *Info, state io.Reader) (err error) {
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
	own, err := h.clusterKeyFor(files)
	if err != nil {
		return err
	}
	recipients, err := h.recipients(info, own, byPath)
	if err != nil {
		return err
	}

	key := own.signing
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

// recipients returns the cluster's own public key and Settings.OtherRecipients, and records them in info. files holds
// the files of the backup, by path.
func (h Host) recipients(info *Info, own ClusterKey, files map[string]File) ([]age.Recipient, error) {
	others := h.OtherRecipients(files[facts.BackupRecipientsFile].Content, own.content)
	info.Recipients = append([]string{own.current.Recipient().String()}, others...)
	return parseRecipients(info.Recipients)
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
