package converge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
)

// RestorePreview describes the effects of a restore.
type RestorePreview struct {
	Backup backup.Info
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
	// Careful lists other destructive effects of the cluster file, mainly the removal of hosts.
	Careful []plan.Finding
}

// Restore restores the cluster from a backup file: the etcd data, and any keys that the hosts lack. The hosts may
// differ from those at the time of the backup. The given key file decrypts the backup; if it is empty, the cluster's
// own backup key from a control plane is used. Restore calls the ask callback to confirm the effects before anything is
// stopped. An interrupted restore resumes when it is run again.
func (s *Session) Restore(ctx context.Context, b *bundle.Bundle, file string, keys backup.KeyFile,
	ask func(RestorePreview) error) error {
	return s.finalError(ctx, s.restore(ctx, b, file, keys, ask))
}

func (s *Session) restore(ctx context.Context, b *bundle.Bundle, file string, keys backup.KeyFile,
	ask func(RestorePreview) error) error {
	if s.o.Cluster.Etcd.External.Wanted() {
		return errors.New(
			"cannot restore an external etcd (etcd.external): restore it where it runs, while the API servers " +
				"are stopped")
	}
	_, missing := s.fileHosts()
	for _, h := range s.o.Cluster.CoreHosts() {
		if why := missing[h.Name]; why != "" {
			return fmt.Errorf(
				"a restore needs all control-plane and etcd hosts to be reachable: %s. Bring the host back, or "+
					"remove it from the cluster file and add it again after the restore", why)
		}
	}
	if err := s.Lock(ctx); err != nil {
		return err
	}
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	// hosts removed from the cluster file may still have etcd members
	if err := s.connectDeparting(ctx); err != nil {
		return err
	}
	a, err := s.openBackup(ctx, file, keys)
	if err != nil {
		return err
	}
	if err := s.checkBackupMatches(a, b); err != nil {
		return err
	}
	r, err := s.prepareRestore(ctx, a, file)
	if err != nil {
		return err
	}
	if err := ask(r); err != nil {
		return err
	}
	err = s.runRestore(ctx, b, r)
	if err != nil && !errors.Is(err, ErrInterrupted) {
		return fmt.Errorf(
			"%w\nFix this, then run the same command again before anything else; it resumes where it stopped", err)
	}
	return err
}

// checkBackupMatches returns an error if the backup cannot be restored into the cluster that the cluster file
// describes.
func (s *Session) checkBackupMatches(a *backup.Archive, b *bundle.Bundle) error {
	c := s.o.Cluster
	hosts, _ := s.fileHosts()
	switch older := semver.Compare(semver.MajorMinor(b.Kubernetes), semver.MajorMinor(a.Kubernetes)); {
	case a.Cluster != c.Name:
		return fmt.Errorf("the backup is from cluster %s, but the cluster file describes %s", a.Cluster, c.Name)
	case older != 0:
		return fmt.Errorf(
			"the backup is from Kubernetes %s, but the bundle has %s, and a restore cannot change the minor "+
				"version. Set kubernetesVersion: %s",
			a.Kubernetes, b.Kubernetes, a.Kubernetes)
	case a.Services != "" && a.Services != strings.Join(c.Network.ServiceRanges, ","):
		return fmt.Errorf(
			"the backup has the Service CIDR %s, but the cluster file has %s; the Service CIDR cannot be changed",
			a.Services, strings.Join(c.Network.ServiceRanges, ","))
	}
	keys := s.keys.record.observe(c, hosts)
	for name, f := range hosts {
		if id := f.Identity.Cluster; id != "" && id != a.ClusterID {
			return fmt.Errorf(
				"%s belongs to a different cluster than the backup (%s, not %s): run \"kubewright reset\" with "+
					"that cluster's file to free the host", name, id, a.ClusterID)
		}
		for path, digest := range f.Kubernetes.Shared {
			if saved, there := a.Files[path]; there && path != credential.BackupKey &&
				resource.DigestOf(saved.Content) != digest && !keys.Knows(path, digest) {
				return fmt.Errorf(
					"%s has a different %s than the backup, so it cannot read or verify what the backup's key "+
						"encrypted or signed. Reset the control planes, then restore onto them", name, path)
			}
		}
	}
	s.fresh = a.ClusterID
	return nil
}

// prepareRestore copies the backup to all control-plane and etcd hosts and determines the effects of the restore. It
// does not touch anything that is running.
func (s *Session) prepareRestore(ctx context.Context, a *backup.Archive, file string) (RestorePreview, error) {
	r := RestorePreview{Backup: a.Info}
	i, err := os.Stat(file)
	if err != nil {
		return r, err
	}
	if r.Backup.Digest, err = backup.FileDigest(file); err != nil {
		return r, err
	}
	r.Backup.Size = i.Size()
	s.blobs.addFile(r.Backup.Digest, file)
	hosts, _ := s.fileHosts()
	s.restoring = &component.Restore{Backup: etcdmember.BackupFetched{
		Name: a.Name, Digest: r.Backup.Digest, Size: r.Backup.Size, State: a.State, DataDir: s.o.Cluster.Etcd.DataDir,
		Kept: s.o.Cluster.Backup.Directory + "/" + a.Name + ".backup",
	}}
	for _, f := range hosts {
		switch was := f.Kubernetes.Restoring; {
		case was == nil:
		case was.Digest == r.Backup.Digest:
			s.restoring.ID, s.restoring.Bump, r.Again = was.ID, was.Bump, true
		default:
			r.Instead = was.Backup
		}
	}
	if s.restoring.ID == "" {
		if s.restoring.ID, err = newID(); err != nil {
			return r, err
		}
		s.restoring.Bump = revisionBump(a.Revision, time.Now())
	}
	in, err := s.unblockedSteps(ctx) // find blockers now, not after everything has been stopped
	if err != nil {
		return r, err
	}
	r.Careful = slices.DeleteFunc(in.Problems, func(p plan.Finding) bool { return !p.Careful })
	var fetch []plan.Step
	// control planes need the backup to compare it with the current objects
	for _, h := range s.o.Cluster.CoreHosts() {
		if hosts[h.Name].Kubernetes.Etcd.Restored != s.restoring.ID {
			fetch = append(fetch, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "backup"},
				Resources: []resource.Resource{s.restoring.Backup}})
		}
	}
	if err := s.runSteps(ctx, fetch); err != nil {
		return r, fmt.Errorf("cannot restore the backup; nothing was changed: %w", err)
	}
	for _, step := range s.stopSteps() {
		if !slices.Contains(r.Ends, step.Host) {
			r.Ends = append(r.Ends, step.Host)
		}
	}
	then := backupInventory(a)
	r.Old = oldHosts(s.o.Cluster.Cluster, then)
	for _, h := range then.Hosts {
		s.backupHosts = append(s.backupHosts, h.Name)
	}
	if len(r.Ends) > 0 && !r.Again {
		d, err := s.compare(ctx)
		if r.Difference = &d; err != nil {
			r.Difference, r.Unknown = nil, err.Error()
		}
	}
	return r, ctx.Err()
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

// compare compares the backup with the cluster's current objects, trying each reachable control plane until one
// succeeds.
func (s *Session) compare(ctx context.Context) (d backup.Difference, err error) {
	err = s.onFirstWorkingHost(ctx, s.reachableControlPlanes(), func(client *agent.Client, _ func(string)) (err error) {
		d, err = client.CompareBackup(ctx, s.restoring.Backup.Path(), s.keys.backupFileKey)
		return err
	})
	return d, err
}

// backupInventory returns the inventory stored in a backup, or an empty one if there is none.
func backupInventory(a *backup.Archive) (i facts.Inventory) {
	_ = json.Unmarshal(a.Files[agent.InventoryFile].Content, &i)
	return i
}

// oldHosts returns the control-plane and etcd hosts that the cluster had at the time of the backup and that are not in
// the cluster file.
func oldHosts(c *v1alpha1.Cluster, i facts.Inventory) []facts.InventoryHost {
	return slices.DeleteFunc(i.Hosts, func(old facts.InventoryHost) bool {
		return !slices.Contains(old.Roles, string(v1alpha1.ControlPlane)) &&
			!slices.Contains(old.Roles, string(v1alpha1.Etcd)) ||
			slices.ContainsFunc(c.Hosts, func(h v1alpha1.Host) bool { return h.Address == old.Address })
	})
}

// restoreBegins names the step that records on a host that a restore is in progress. All other changes to the cluster
// are blocked until the restore has finished.
const restoreBegins = "restore begins"

// stopSteps returns steps that stop the control planes and then the etcd members that do not have the restored data
// yet.
func (s *Session) stopSteps() []plan.Step {
	hosts, _ := s.fileHosts()
	c := withInternalAddresses(s.o.Cluster, hosts)
	id, _ := identify(c, hosts, s.fresh)
	every := component.Context{Hosts: hosts, Leaving: s.leavers(id)}.AllFacts()
	if !slices.ContainsFunc(c.EtcdHosts(), func(h v1alpha1.Host) bool {
		return hosts[h.Name].Kubernetes.Etcd.Restored != s.restoring.ID
	}) {
		return nil // all etcd members already have the restored data
	}
	var planes, members []plan.Step
	for _, name := range slices.Sorted(maps.Keys(every)) {
		k := every[name].Kubernetes
		if _, there := k.Manifests["kube-apiserver.yaml"]; there {
			planes = append(planes, plan.Step{StepID: plan.StepID{Host: name, Name: "control plane ends"},
				Resources: []resource.Resource{
					container.StaticPodsGone{Names: []string{"kube-controller-manager", "kube-scheduler",
						"kube-apiserver"},
						Dir: staticpod.Dir, AtOnce: true},
				}})
		}
		if etcd.HasMember(c.MainEtcd(), every[name]) && k.Etcd.Restored != s.restoring.ID {
			members = append(members, plan.Step{StepID: plan.StepID{Host: name, Name: facts.MainEtcd + etcd.Ends},
				Resources: []resource.Resource{
					container.StaticPodsGone{Names: []string{facts.MainEtcd}, Dir: staticpod.Dir,
						AtOnce: true},
					files.SetAside{Path: c.Etcd.DataDir + "/member"},
				}})
		}
	}
	for i := range members {
		for _, p := range planes {
			members[i].Requires = append(members[i].Requires, plan.After(p.StepID))
		}
	}
	return append(planes, members...)
}

// runRestore performs the restore in stages. Each stage is planned from the state of the hosts at that point.
func (s *Session) runRestore(ctx context.Context, b *bundle.Bundle, r RestorePreview) error {
	if err := s.runSteps(ctx, append(s.markRestoreSteps(r), s.stopSteps()...)); err != nil {
		return err
	}
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	// Start only etcd and the API servers. Controllers would act on obsolete state.
	in, err := s.unblockedSteps(ctx)
	if err != nil {
		return err
	}
	var serve []plan.StepID
	for _, h := range s.o.Cluster.With(v1alpha1.ControlPlane) {
		serve = append(serve, plan.StepID{Host: h.Name, Name: controlplane.Step})
	}
	if err := s.runSteps(ctx, withPrerequisites(in.Steps, serve)); err != nil {
		return err
	}
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	if err := s.pruneStaleState(ctx); err != nil {
		return err
	}
	s.restoring, s.restored = nil, &component.Restored{ID: s.restoring.ID, Backup: r.Backup.Time, At: time.Now()}
	return s.apply(ctx, func(*plan.Plan) error { return nil })
}

// unblockedSteps returns all steps of the restored cluster, or an error if any finding blocks them.
func (s *Session) unblockedSteps(ctx context.Context) (plan.Input, error) {
	hosts, _ := s.fileHosts()
	in, err := s.steps(ctx, hosts)
	if err != nil {
		return in, err
	}
	in.Problems = s.override(in.Problems)
	for _, p := range in.Problems {
		if p.Blocks {
			return in, errors.New(p.String())
		}
	}
	return in, nil
}

// markRestoreSteps returns steps that record on the hosts that a restore is in progress.
func (s *Session) markRestoreSteps(r RestorePreview) []plan.Step {
	// Marshaling these plain values cannot fail.
	content, _ := json.Marshal(facts.Restoring{ID: s.restoring.ID, Backup: r.Backup.Name, Digest: r.Backup.Digest,
		Bump: s.restoring.Bump})
	var steps []plan.Step
	for _, h := range s.o.Cluster.CoreHosts() {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: restoreBegins},
			Resources: []resource.Resource{files.NewFile(facts.RestoringFile, string(content)+"\n")}})
	}
	return steps
}

// Interrupted returns the name of the backup whose restore has started but not finished, or "" if there is none.
func (s *Session) Interrupted() string {
	hosts, _ := s.fileHosts()
	for _, h := range s.o.Cluster.CoreHosts() {
		if r := hosts[h.Name].Kubernetes.Restoring; r != nil {
			return r.Backup
		}
	}
	return ""
}

// pruneStaleState deletes obsolete Nodes, which controllers would otherwise wait for, and resets the status of
// Kubewright's own workloads. It keeps Nodes that were joined by other means: their kubelets are running and would not
// register again until restarted.
func (s *Session) pruneStaleState(ctx context.Context) error {
	nodes, err := s.Nodes(ctx)
	if err != nil {
		return err
	}
	hosts, _ := s.fileHosts()
	c := withInternalAddresses(s.o.Cluster, hosts)
	executor := executor(c, hosts)
	api := kubeapi.API{Servers: c.APIServers(executor)}
	var steps []plan.Step
	for _, n := range nodes {
		if h := c.Host(n.Name); h == nil && slices.Contains(s.backupHosts, n.Name) || h != nil && !c.IsNode(*h) {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: executor, Name: "node " + n.Name + " is no more"},
				Resources: []resource.Resource{kubeapi.NodeAbsent{API: api, Name: n.Name}}})
		}
	}
	past := plan.Step{StepID: plan.StepID{Host: executor, Name: "status of workloads"}}
	for _, w := range (Input{}).contents().Rollouts(c, api) {
		past.Resources = append(past.Resources, kubeapi.RolloutUnseen{Of: w})
	}
	return s.runSteps(ctx, append(steps, past))
}

// interruptedRestore returns a blocking finding if a restore is unfinished, because some hosts may have the old etcd
// data and others the restored data.
func interruptedRestore(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, h := range c.CoreHosts() {
		if r := hosts[h.Name].Kubernetes.Restoring; r != nil {
			return []plan.Finding{{Blocks: true,
				Message: fmt.Sprintf("the restore from backup %s was interrupted", r.Backup),
				Remedy:  "Run \"kubewright restore\" with that backup again; it resumes where it stopped"}}
		}
	}
	return nil
}

// stageTries is the number of attempts for each stage of a restore, so that a transient failure does not leave the
// cluster without an API.
const stageTries = 3

// runSteps plans and runs only the given steps, retrying on failure.
func (s *Session) runSteps(ctx context.Context, steps []plan.Step) error {
	if len(steps) == 0 {
		return nil
	}
	s.keys.authorize(steps)
	for try := 1; ; try++ {
		p, err := s.planSteps(ctx, steps)
		if err != nil || p.Empty() {
			return err
		}
		if err := s.runOnce(ctx, p, ctx.Done()); err == nil || errors.Is(err, ErrInterrupted) || try == stageTries {
			return err
		}
	}
}

// withPrerequisites returns the given steps and all steps that they depend on. It removes their disruption limits,
// because during a restore nothing is running that could be disrupted.
func withPrerequisites(all []plan.Step, these []plan.StepID) []plan.Step {
	wanted := map[plan.StepID]bool{}
	byID := map[plan.StepID]plan.Step{}
	for _, s := range all {
		byID[s.StepID] = s
	}
	for len(these) > 0 {
		id := these[0]
		these = these[1:]
		if wanted[id] {
			continue
		}
		wanted[id] = true
		for _, c := range byID[id].Requires {
			these = append(these, c.Of...)
		}
	}
	var list []plan.Step
	for _, s := range all {
		if wanted[s.StepID] {
			s.Group, s.Outages = "", nil
			list = append(list, s)
		}
	}
	return list
}
