package operation

import (
	"context"
	"errors"
	"fmt"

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
func TakeBackup(ctx context.Context, s *engine.Session) (taken backup.Taken, uncopied string, err error) {
	return takeBackup(ctx, s, backup.Requested, true /* showProgress */)
}

func takeBackup(ctx context.Context, s *engine.Session, occasion backup.Occasion,
	showProgress bool) (taken backup.Taken, uncopied string, err error) {
	err = onFirstWorkingHost(ctx, s, reachableControlPlanes(s),
		func(client *agent.Client, progress func(string)) (err error) {
			if !showProgress {
				progress = func(string) {}
			}
			taken, uncopied, err = client.TakeBackup(ctx, occasion, progress)
			return err
		})
	return taken, uncopied, err
}

// TestBackup restores a backup into a temporary cluster on a control plane; that cluster runs for a few seconds. If
// name is empty, it tests the newest backup of each location.
func TestBackup(ctx context.Context, s *engine.Session, name string) error {
	hosts := reachableControlPlanes(s)
	store := ""
	if name != "" {
		k, err := findReadable(ctx, s, name)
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

// findReadable is like FindBackup, for a backup that a control plane must read.
func findReadable(ctx context.Context, s *engine.Session, name string) (KeptBackup, error) {
	k, err := FindBackup(ctx, s, name)
	if err == nil && !k.readable() {
		return k, fmt.Errorf("backup %s is only on %s, where the control plane cannot read it; choose another from "+
			"\"kubewright backup list\", or restore it with \"kubewright restore\"", k.Name, k.Where())
	}
	return k, err
}

// backupSource returns the control planes that can read a backup. If no control plane has a local copy, it also returns
// the store to read from.
func backupSource(s *engine.Session, k KeptBackup) (hosts []string, store string) {
	if len(k.Hosts) > 0 {
		return k.Hosts, ""
	}
	return reachableControlPlanes(s), k.Stores[0]
}
