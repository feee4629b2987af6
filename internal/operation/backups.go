package operation

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// onFirstWorkingHost runs a backup operation on each of the hosts in turn until it succeeds on one. do receives the
// host's client, and a function that shows a progress message to the user.
func onFirstWorkingHost(ctx context.Context, s *engine.Session, hosts []string, do func(client *agent.Client,
	progress func(string)) error) error {
	var failed []error
	for _, name := range hosts {
		client, err := s.Fleet().Connected(ctx, name)
		if err == nil {
			err = do(client, func(text string) {
				s.Fleet().Event(event.Event{Kind: event.Note, Host: name, Message: text})
			})
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		failed = append(failed, fmt.Errorf("%s: %w", name, err))
	}

	if len(failed) == 0 {
		return errors.New("no control plane is reachable")
	}
	return errors.Join(failed...)
}

// reachableControlPlanes returns the names of the control planes that are reachable.
func reachableControlPlanes(s *engine.Session) []string {
	hosts, _ := s.FileHosts()
	var names []string
	for _, h := range s.Cluster().With(v1alpha1.ControlPlane) {
		if _, answered := hosts[h.Name]; answered {
			names = append(names, h.Name)
		}
	}
	return names
}

// TakeBackup takes a backup on a control plane now, as the backup timer does. If copying it to a store failed, uncopied
// gives the reason.
func TakeBackup(ctx context.Context, s *engine.Session) (info backup.Taken, uncopied string, err error) {
	err = onFirstWorkingHost(ctx, s, reachableControlPlanes(s),
		func(client *agent.Client, said func(string)) (err error) {
			info, uncopied, err = client.TakeBackup(ctx, said)
			return err
		})
	return info, uncopied, err
}

// TestBackup restores a backup into a temporary cluster on a control plane; that cluster runs for a few seconds. If
// name is empty, it tests the newest backup of each location.
func TestBackup(ctx context.Context, s *engine.Session, name string) error {
	hosts := reachableControlPlanes(s)
	store := ""
	if name != "" {
		k, err := FindBackup(ctx, s, name)
		if err != nil {
			return err
		}
		name = k.Name
		hosts, store = backupSource(s, k)
	}

	var testFailure string // why the backup failed the test; such a result is not retried on another host
	err := onFirstWorkingHost(ctx, s, hosts, func(client *agent.Client, progress func(string)) (err error) {
		testFailure, err = client.TestBackup(ctx, store, name, progress)
		return err
	})
	if err == nil && testFailure != "" {
		return errors.New(testFailure)
	}
	return err
}

// backupSource returns the control planes that can read a backup. If no control plane has a local copy, it also returns
// the store to read from.
func backupSource(s *engine.Session, k KeptBackup) (hosts []string, store string) {
	if len(k.Hosts) > 0 {
		return k.Hosts, ""
	}
	return reachableControlPlanes(s), k.Stores[0]
}

// GetBackup downloads a backup file, still encrypted, from the first control plane or store that has an intact copy. It
// calls newWriter before each attempt.
func GetBackup(ctx context.Context, s *engine.Session, k KeptBackup, newWriter func() (io.Writer, error)) error {
	var failed []error
	for _, c := range backupCopies(ctx, s, k) {
		err := c.download(k, newWriter)
		if err == nil || ctx.Err() != nil {
			return ctx.Err() // nil after a success
		}
		failed = append(failed, fmt.Errorf("%s: %w", c.location, err))
	}
	return errors.Join(failed...)
}

// backupCopy is the copy of a backup on one control plane or in one store.
type backupCopy struct {
	location string
	writeTo  func(io.Writer) error
}

// backupCopies returns the copies of a backup, those on control planes first.
func backupCopies(ctx context.Context, s *engine.Session, k KeptBackup) (copies []backupCopy) {
	for _, host := range k.Hosts {
		copies = append(copies, backupCopy{location: host, writeTo: func(w io.Writer) error {
			client, err := s.Fleet().Connected(ctx, host)
			if err != nil {
				return err
			}
			const hostDirectory = "" // as opposed to the name of a store
			return client.BackupFile(ctx, hostDirectory, k.Name, w)
		}})
	}

	for _, store := range s.Cluster().Stores {
		if !slices.Contains(k.Stores, store.Name) {
			continue
		}
		copies = append(copies, backupCopy{location: store.Name, writeTo: func(w io.Writer) error {
			r, err := openInStore(ctx, s, store, k.Name)
			if err != nil {
				return err
			}
			_, err = io.Copy(w, r)
			return errors.Join(err, r.Close())
		}})
	}
	return copies
}

// download writes the copy to a new writer, and verifies its digest.
func (c backupCopy) download(k KeptBackup, newWriter func() (io.Writer, error)) error {
	w, err := newWriter()
	if err != nil {
		return err
	}
	sum := sha256.New()
	if err := c.writeTo(io.MultiWriter(w, sum)); err != nil {
		return err
	}
	if got := "sha256:" + hex.EncodeToString(sum.Sum(nil)); got != k.Digest {
		return fmt.Errorf("the copy of %s is corrupt: its digest is %s, expected %s", k.Name, got, k.Digest)
	}
	return nil
}
