package converge

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/event"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// KeptBackup is a backup, and where it is kept.
type KeptBackup struct {
	backup.Info
	// Hosts are control planes that have it in their directory, and Stores those of the cluster file that do, by their
	// names.
	Hosts  []string `json:"hosts,omitempty"`
	Stores []string `json:"stores,omitempty"`
}

// Where names all places that have it.
func (k KeptBackup) Where() string { return strings.Join(slices.Concat(k.Hosts, k.Stores), ", ") }

// Backups are all that control planes and stores have, the newest first, and why some of these could not be asked.
// Stores are asked from here.
func (s *Session) Backups(ctx context.Context) (all []KeptBackup, unreachable []string) {
	add := func(list []backup.Info, keep func(*KeptBackup)) {
		for _, i := range list {
			at := slices.IndexFunc(all, func(k KeptBackup) bool { return k.Name == i.Name })
			if at < 0 {
				at, all = len(all), append(all, KeptBackup{Info: i})
			}
			if k := &all[at]; k.Test == nil || i.Test != nil && i.Test.Time.After(k.Test.Time) {
				k.Test = i.Test
			}
			keep(&all[at])
		}
	}
	report := backups.Report(s.o.Cluster)
	hosts, missing := s.here()
	for _, h := range s.o.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := hosts[h.Name]; !answered {
			unreachable = append(unreachable, missing[h.Name])
			continue
		}
		var found etcdmember.BackupsFound
		client, err := s.fleet.connected(ctx, h.Name)
		if err == nil {
			var said resource.Found
			if said, err = client.Look(ctx, []resource.Report{report}); err == nil {
				if why := said.Get(report.ID(), &found); why != "" {
					err = errors.New(why)
				}
			}
		}
		if err != nil {
			unreachable = append(unreachable, h.Name+": "+err.Error())
			continue
		}
		add(found.Backups, func(k *KeptBackup) { k.Hosts = append(k.Hosts, h.Name) })
	}
	for _, store := range s.o.Cluster.Stores {
		list, err := backups.StoreOf(store).List(ctx)
		if err != nil {
			unreachable = append(unreachable, err.Error())
			continue
		}
		add(slices.DeleteFunc(list, func(i backup.Info) bool { return i.Cluster != s.o.Cluster.Name }),
			func(k *KeptBackup) { k.Stores = append(k.Stores, store.Name) })
	}
	slices.SortStableFunc(all, func(a, b KeptBackup) int { return backup.Newer(a.Info, b.Info) })
	return all, unreachable
}

// backupOf has control planes do something with backups, one after the other until one has done it.
func (s *Session) backupOf(ctx context.Context, hosts []string, do func(client *agent.Client,
	said func(string)) error) error {
	var failed []error
	for _, name := range hosts {
		client, err := s.fleet.connected(ctx, name)
		if err == nil {
			err = do(client, func(text string) {
				s.fleet.event(event.Event{Kind: event.Note, Host: name, Message: text})
			})
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		failed = append(failed, fmt.Errorf("%s: %w", name, err))
	}
	if len(failed) == 0 {
		return errors.New("no control plane answers")
	}
	return errors.Join(failed...)
}

// planes are the control planes that answered.
func (s *Session) planes() []string {
	hosts, _ := s.here()
	var names []string
	for _, h := range s.o.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := hosts[h.Name]; answered {
			names = append(names, h.Name)
		}
	}
	return names
}

// TakeBackup has a control plane take a backup now, as its timer does. uncopied is why a store has no copy of it.
func (s *Session) TakeBackup(ctx context.Context) (info backup.Info, uncopied string, err error) {
	err = s.backupOf(ctx, s.planes(), func(client *agent.Client, said func(string)) (err error) {
		info, uncopied, err = client.TakeBackup(ctx, said)
		return err
	})
	return info, uncopied, err
}

// TestBackup has a control plane restore a backup into a cluster of its own that lives for seconds. Without a name it
// is the newest one of each place.
func (s *Session) TestBackup(ctx context.Context, name string) error {
	hosts, store := s.planes(), ""
	if name != "" {
		k, err := s.Backup(ctx, name)
		if err != nil {
			return err
		}
		name = k.Name
		hosts, store = s.from(k)
	}
	var bad string
	err := s.backupOf(ctx, hosts, func(client *agent.Client, said func(string)) (err error) {
		bad, err = client.TestBackup(ctx, store, name, said)
		return err
	})
	if err == nil && bad != "" {
		return errors.New(bad)
	}
	return err
}

// Backup finds one by its name; the newest one is called "newest".
func (s *Session) Backup(ctx context.Context, name string) (KeptBackup, error) {
	all, unreachable := s.Backups(ctx)
	if name == Newest && len(all) > 0 {
		return all[0], nil
	}
	if i := slices.IndexFunc(all, func(k KeptBackup) bool { return k.Name == name }); i >= 0 {
		return all[i], nil
	}
	if len(unreachable) > 0 {
		return KeptBackup{}, fmt.Errorf("there is no backup %s in what could be asked; not asked: %s", name,
			strings.Join(unreachable, "; "))
	}
	return KeptBackup{}, fmt.Errorf("there is no backup %s; \"kubewright backup list\" shows which there are", name)
}

// Newest stands for the name of the newest backup.
const Newest = "newest"

// from are the control planes that can read a backup, and the store that it is in if none has it itself.
func (s *Session) from(k KeptBackup) (hosts []string, store string) {
	if len(k.Hosts) > 0 {
		return k.Hosts, ""
	}
	return s.planes(), k.Stores[0]
}

// GetBackup writes the file of a backup, encrypted as it is, from the first control plane or store that has it whole.
// to makes a place to write to for each attempt.
func (s *Session) GetBackup(ctx context.Context, k KeptBackup, to func() (io.Writer, error)) error {
	var failed []error
	attempt := func(from string, get func(io.Writer) error) bool {
		w, err := to()
		if err == nil {
			sum := sha256.New()
			err = get(io.MultiWriter(w, sum))
			if got := "sha256:" + hex.EncodeToString(sum.Sum(nil)); err == nil && got != k.Digest {
				err = fmt.Errorf("%s is damaged there: its digest is %s, and was %s", k.Name, got, k.Digest)
			}
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", from, err))
		}
		return err == nil || ctx.Err() != nil
	}
	for _, host := range k.Hosts {
		if attempt(host, func(w io.Writer) error {
			client, err := s.fleet.connected(ctx, host)
			if err != nil {
				return err
			}
			return client.BackupFile(ctx, "", k.Name, w)
		}) {
			return ctx.Err()
		}
	}
	for _, store := range s.o.Cluster.Stores {
		if slices.Contains(k.Stores, store.Name) && attempt(store.Name, func(w io.Writer) error {
			r, err := backups.StoreOf(store).Open(ctx, k.Name)
			if err != nil {
				return err
			}
			_, err = io.Copy(w, r)
			return errors.Join(err, r.Close())
		}) {
			return ctx.Err()
		}
	}
	return errors.Join(failed...)
}

// Recover has an object come back that a backup has and the cluster has no more.
func (s *Session) Recover(ctx context.Context, name string, w backup.Wanted) (made []string, err error) {
	k, err := s.Backup(ctx, name)
	if err != nil {
		return nil, err
	}
	hosts, store := s.from(k)
	// another one would be told the same
	err = s.backupOf(ctx, hosts[:min(1, len(hosts))], func(client *agent.Client, said func(string)) (err error) {
		made, err = client.RecoverObject(ctx, store, k.Name, w, s.o.Holder, said)
		return err
	})
	return made, err
}
