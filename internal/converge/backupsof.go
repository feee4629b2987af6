package converge

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// BackupsStatus is how backups are, as control planes know it.
type BackupsStatus struct {
	// Newest is when the newest one was taken, and Tested when the newest one was that is known to be good; zero if
	// there is none.
	Newest time.Time `json:"newest,omitzero"`
	Tested time.Time `json:"tested,omitzero"`
}

// testsEvery is how old the last test may be: one comes every week.
const testsEvery = 8 * 24 * time.Hour

// late is by how much a backup may be late: one is missed when a host restarts.
func late(every time.Duration) time.Duration { return 2*every + 15*time.Minute }

// backups are how they are; nil if none are taken, or no control plane says.
func (v *seen) backups() *BackupsStatus {
	said := v.backupsFound()
	if len(said) == 0 {
		return nil
	}
	var all []backup.Info
	for _, found := range said {
		trust := backup.Trust{Signing: found.Signing}
		if found.Signer != "" {
			trust.Signers = []backup.Signer{found.Signer}
		}
		for _, b := range found.Backups { // only those that "restore newest" would use
			if trust.Selectable(trust.Verify(b)) {
				all = append(all, b)
			}
		}
	}
	s := &BackupsStatus{}
	all = backup.Newest(all)
	if len(all) > 0 {
		s.Newest = all[0].Time
	}
	if i := slices.IndexFunc(all, backup.Info.Good); i >= 0 {
		s.Tested = all[i].Time
	}
	return s
}

// backupsFound is what control planes say, by their names.
func (v *seen) backupsFound() map[string]etcdmember.BackupsFound {
	all := map[string]etcdmember.BackupsFound{}
	if !backups.Taken(v.cluster) {
		return all
	}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		var found etcdmember.BackupsFound
		why := v.found[h.Name].Get(backups.Report(v.cluster).ID(), &found)
		if v.unreachable(h.Name) == "" && why == "" && !found.Told.IsZero() {
			all[h.Name] = found
		}
	}
	return all
}

// ofBackups are findings about them.
func (v *seen) ofBackups(f *found, s *BackupsStatus) {
	if s == nil {
		return
	}
	said := v.backupsFound()
	every, told := time.Duration(0), time.Time{}
	for _, host := range slices.Sorted(maps.Keys(said)) {
		b := said[host]
		every, told = b.Every, later(told, b.Told)
		if b.Taken.Failed != "" {
			f.warn(host, "its last backup failed: "+b.Taken.Failed, "\"kubewright backup now\" tries again")
		}
		if b.Taken.Warning != "" {
			f.fail(host, b.Taken.Warning, "\"kubewright node replace\" has a host rejoin with an empty data directory")
		}
		if b.Tested.Failed != "" {
			f.fail(host, b.Tested.Failed,
				"\"kubewright backup now\" takes another one, and \"kubewright backup test\" tries it")
		}
		for _, store := range slices.Sorted(maps.Keys(b.Stores)) {
			if why := b.Stores[store].Failed; why != "" {
				f.warn(host, "copying its last backup failed: "+why, "\"kubewright backup now\" tries again")
			}
		}
	}
	switch since := v.now.Sub(later(s.Newest, told)); {
	case since <= late(every):
	case s.Newest.IsZero():
		f.warn("", "there is no backup of the cluster",
			"\"kubewright backup now\" takes one; \"systemctl status kubewright-backup.timer\" on a control plane says "+
				"why none is taken")
	default:
		f.warn("", fmt.Sprintf("the newest backup is %s old, and one is to be taken every %s",
			roughly(v.now.Sub(s.Newest)), roughly(every)),
			"\"kubewright backup now\" takes one; \"systemctl status kubewright-backup.timer\" on a control plane says "+
				"why none is taken")
	}
	if v.now.Sub(later(s.Tested, told)) > testsEvery {
		f.warn("", "no backup was tested for more than a week", "\"kubewright backup test\" does it")
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// roughly is a time in its largest unit.
func roughly(d time.Duration) string {
	for _, u := range []struct {
		is   time.Duration
		name string
	}{{24 * time.Hour, "days"}, {time.Hour, "hours"}, {time.Minute, "minutes"}} {
		if d >= 2*u.is {
			return fmt.Sprintf("%d %s", d/u.is, u.name)
		}
	}
	return d.Round(time.Second).String()
}

// Text is how backups are, in a sentence.
func (s BackupsStatus) Text(now time.Time) string {
	switch {
	case s.Newest.IsZero():
		return "none on control planes yet"
	case s.Tested.IsZero():
		return fmt.Sprintf("the newest is %s old; none was tested yet", roughly(now.Sub(s.Newest)))
	}
	return fmt.Sprintf("the newest is %s old, the newest tested one %s", roughly(now.Sub(s.Newest)),
		roughly(now.Sub(s.Tested)))
}
