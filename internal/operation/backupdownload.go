package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// GetBackup downloads a backup file, still encrypted, from the first place that has an intact copy. It calls newWriter
// before each attempt.
func GetBackup(ctx context.Context, s *engine.Session, k KeptBackup, newWriter func() (io.Writer, error)) error {
	return fromFirstCopy(ctx, s, k, func(c backupCopy) error {
		w, err := newWriter()
		if err != nil {
			return err
		}
		return k.Download(w, c.writeTo)
	})
}

// fromFirstCopy calls download with each copy of a backup until it succeeds.
func fromFirstCopy(ctx context.Context, s *engine.Session, k KeptBackup, download func(backupCopy) error) error {
	var failed []error
	for _, c := range backupCopies(ctx, s, k) {
		err := download(c)
		if err == nil || ctx.Err() != nil {
			return ctx.Err() // nil after a success
		}
		if errors.As(err, &backup.SaveError{}) { // no other copy would fit either
			return fmt.Errorf("%s: %w", thisWorkstation, err)
		}
		failed = append(failed, fmt.Errorf("%s: %w", c.location, err))
	}
	return errors.Join(failed...)
}

// backupCopy is the copy of a backup in one place.
type backupCopy struct {
	location string
	writeTo  func(io.Writer) error
}

// backupCopies returns the copies of a backup in the order in which to try them: on the workstation, on control planes,
// in stores, and on workers.
func backupCopies(ctx context.Context, s *engine.Session, k KeptBackup) (copies []backupCopy) {
	onHost := func(host, dir string) backupCopy {
		return backupCopy{location: host, writeTo: func(w io.Writer) error {
			client, err := s.Fleet().Connected(ctx, host)
			if err != nil {
				return err
			}
			request := protocol.BackupFileRequest{Name: k.Name, Directory: backup.Directory(dir)}
			return client.BackupFile(ctx, request, w)
		}}
	}

	if k.Workstation {
		copies = append(copies, readCopy(thisWorkstation,
			func() (io.ReadCloser, error) { return s.Workstation().Copies.Open(ctx, k.Name) }))
	}
	for _, host := range k.Hosts {
		copies = append(copies, onHost(host, s.Cluster().Backup.Directory))
	}
	for _, store := range s.Cluster().Stores {
		if slices.Contains(k.Stores, store.Name) {
			copies = append(copies, readCopy(store.Name,
				func() (io.ReadCloser, error) { return openInStore(ctx, s, store, k.Name) }))
		}
	}
	for _, worker := range k.Workers {
		copies = append(copies, onHost(worker, facts.BackupCopiesDir))
	}
	return copies
}

// readCopy returns the copy that the workstation reads by calling open.
func readCopy(location string, open func() (io.ReadCloser, error)) backupCopy {
	return backupCopy{location: location, writeTo: func(w io.Writer) error {
		r, err := open()
		if err != nil {
			return err
		}
		_, err = io.Copy(w, r)
		return errors.Join(err, r.Close())
	}}
}
