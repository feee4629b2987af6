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
	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// Restoration is what it comes to that a cluster goes back to a backup.
type Restoration struct {
	Backup backup.Info
	// Ends are hosts whose control plane and etcd end, and whose data of etcd is set aside.
	Ends []string
	// Old are hosts that the cluster had by then, and that the cluster file does not have: what is left of it there
	// must not run any more.
	Old []facts.InventoryHost
	// Difference is what becomes of the objects of the cluster; nil if nobody could say, for a reason that is Unknown,
	// or empty if there is no cluster to lose.
	Difference *backup.Difference
	Unknown    string
	// Again says that a restore of this backup began before, and goes on. Instead is the name of another backup, whose
	// restore is given up.
	Again   bool
	Instead string
	// Careful is what besides comes of the cluster file and is destructive: hosts that leave, above all.
	Careful []plan.Finding
}

// Restore has the cluster go back to a backup in a file: the state that etcd had then, and the keys where hosts have
// none. Hosts may be others than then, or the same. keys open the backup; without any, the cluster's own key
// does, as a control plane has it. ask sees what it comes to, before anything ends. Interrupted anywhere, it goes on
// when it is run again.
func (s *Session) Restore(ctx context.Context, b *bundle.Bundle, file string, keys backup.KeyFile,
	ask func(Restoration) error) error {
	return s.ended(ctx, s.restore(ctx, b, file, keys, ask))
}

func (s *Session) restore(ctx context.Context, b *bundle.Bundle, file string, keys backup.KeyFile,
	ask func(Restoration) error) error {
	if s.o.Cluster.Etcd.External.Wanted() {
		return errors.New(
			"the etcd is your own (etcd.external): it is restored where it runs, while API servers are stopped")
	}
	_, missing := s.here()
	for _, h := range s.o.Cluster.CoreHosts() {
		if why := missing[h.Name]; why != "" {
			return fmt.Errorf(
				"all control-plane and etcd hosts of the cluster file have to answer: %s. Bring it back, or restore "+
					"without it: take it out of the file, and add it again afterwards", why)
		}
	}
	if err := s.Lock(ctx); err != nil {
		return err
	}
	if err := s.fleet.look(ctx); err != nil {
		return err
	}
	if err := s.meet(ctx); err != nil { // those that left the cluster file may have members
		return err
	}
	a, err := s.openBackup(ctx, file, keys)
	if err != nil {
		return err
	}
	if err := s.fits(a, b); err != nil {
		return err
	}
	r, err := s.prepareRestore(ctx, a, file)
	if err != nil {
		return err
	}
	if err := ask(r); err != nil {
		return err
	}
	err = s.goBack(ctx, b, r)
	if err != nil && !errors.Is(err, ErrInterrupted) {
		return fmt.Errorf(
			"%w\nWhen that is repaired, run the command again, before anything else: it goes on where it stopped", err)
	}
	return err
}

// fits says why a backup cannot become the cluster of the file.
func (s *Session) fits(a *backup.Archive, b *bundle.Bundle) error {
	c := s.o.Cluster
	hosts, _ := s.here()
	switch older := semver.Compare(semver.MajorMinor(b.Kubernetes), semver.MajorMinor(a.Kubernetes)); {
	case a.Cluster != c.Name:
		return fmt.Errorf("the backup is of the cluster %s, and the cluster file of %s", a.Cluster, c.Name)
	case older != 0:
		return fmt.Errorf(
			"the backup is of Kubernetes %s, and the bundle of %s: a restore is no upgrade. Say kubernetesVersion: %s",
			a.Kubernetes, b.Kubernetes, a.Kubernetes)
	case a.Services != "" && a.Services != strings.Join(c.Network.ServiceRanges, ","):
		return fmt.Errorf(
			"when the backup was taken, Services had addresses of %s, and the cluster file says %s: they cannot change",
			a.Services, strings.Join(c.Network.ServiceRanges, ","))
	}
	keys := s.keys.record.see(c, hosts)
	for name, f := range hosts {
		if id := f.Identity.Cluster; id != "" && id != a.ClusterID {
			return fmt.Errorf(
				"%s belongs to another cluster than the backup (%s, not %s): \"kubewright reset\" with that cluster's "+
					"file makes it free", name, id, a.ClusterID)
		}
		for path, digest := range f.Kubernetes.Shared {
			if saved, there := a.Files[path]; there && path != credential.BackupKey &&
				resource.DigestOf(saved.Content) != digest && !keys.Knows(path, digest) {
				return fmt.Errorf(
					"%s has another %s than the backup: what was encrypted or signed by the one cannot be read by "+
						"the other. Reset the control planes, and restore onto them as new ones", name, path)
			}
		}
	}
	s.fresh = a.ClusterID
	return nil
}

// prepareRestore has all members' hosts fetch the backup, and finds out what it comes to. Nothing that runs is touched.
func (s *Session) prepareRestore(ctx context.Context, a *backup.Archive, file string) (Restoration, error) {
	r := Restoration{Backup: a.Info}
	i, err := os.Stat(file)
	if err != nil {
		return r, err
	}
	if r.Backup.Digest, err = backup.DigestOf(file); err != nil {
		return r, err
	}
	r.Backup.Size = i.Size()
	s.blobs.file(r.Backup.Digest, file)
	hosts, _ := s.here()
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
		s.restoring.Bump = bump(a.Revision, time.Now())
	}
	in, err := s.unblocked(ctx) // or it would be found out when all has stopped
	if err != nil {
		return r, err
	}
	r.Careful = slices.DeleteFunc(in.Problems, func(p plan.Finding) bool { return !p.Careful })
	var fetch []plan.Step
	for _, h := range s.o.Cluster.CoreHosts() { // control planes compare it with what there is
		if hosts[h.Name].Kubernetes.Etcd.Restored != s.restoring.ID {
			fetch = append(fetch, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "backup"},
				Resources: []resource.Resource{s.restoring.Backup}})
		}
	}
	if err := s.runSteps(ctx, fetch); err != nil {
		return r, fmt.Errorf("the backup cannot be restored, and nothing was changed: %w", err)
	}
	for _, step := range s.endingSteps() {
		if !slices.Contains(r.Ends, step.Host) {
			r.Ends = append(r.Ends, step.Host)
		}
	}
	then := inventoryOf(a)
	r.Old = oldHosts(s.o.Cluster.Cluster, then)
	for _, h := range then.Hosts {
		s.then = append(s.then, h.Name)
	}
	if len(r.Ends) > 0 && !r.Again {
		d, err := s.compare(ctx)
		if r.Difference = &d; err != nil {
			r.Difference, r.Unknown = nil, err.Error()
		}
	}
	return r, ctx.Err()
}

// leastBump is what etcd's page on recovery reckons for a week of many writes.
const leastBump = 1_000_000_000

// bump is by how much etcd's revision is raised: to the milliseconds since 1970. Nobody writes a thousand times a
// second for long, so that is more than any revision that the cluster ever had, also after restores before this one.
// Watchers find that their caches are stale, and relist.
func bump(revision int64, now time.Time) int64 { return max(leastBump, now.UnixMilli()-revision) }

// compare has the first control plane that can say what would become of the cluster.
func (s *Session) compare(ctx context.Context) (d backup.Difference, err error) {
	err = s.backupOf(ctx, s.planes(), func(client *agent.Client, _ func(string)) (err error) {
		d, err = client.CompareBackup(ctx, s.restoring.Backup.Path(), s.keys.opens)
		return err
	})
	return d, err
}

// inventoryOf a backup is of the hosts that the cluster had; empty if it has none.
func inventoryOf(a *backup.Archive) (i facts.Inventory) {
	_ = json.Unmarshal(a.Files[agent.InventoryFile].Content, &i)
	return i
}

// oldHosts are control-plane and etcd hosts that the cluster had when it was backed up, and that the cluster file does
// not have.
func oldHosts(c *v1alpha1.Cluster, i facts.Inventory) []facts.InventoryHost {
	return slices.DeleteFunc(i.Hosts, func(old facts.InventoryHost) bool {
		return !slices.Contains(old.Roles, string(v1alpha1.ControlPlane)) &&
			!slices.Contains(old.Roles, string(v1alpha1.Etcd)) ||
			slices.ContainsFunc(c.Hosts, func(h v1alpha1.Host) bool { return h.Address == old.Address })
	})
}

// restoreBegins is the step by which a host remembers that a restore is in progress: until that has come to its end,
// nobody else may change the cluster.
const restoreBegins = "restore begins"

// endingSteps end control planes and members whose data is not that of the restore: first what asks etcd, then etcd.
func (s *Session) endingSteps() []plan.Step {
	hosts, _ := s.here()
	c := complete(s.o.Cluster, hosts)
	id, _ := identify(c, hosts, s.fresh)
	every := component.Context{Hosts: hosts, Leaving: s.leavers(id)}.Every()
	if !slices.ContainsFunc(c.EtcdHosts(), func(h v1alpha1.Host) bool {
		return hosts[h.Name].Kubernetes.Etcd.Restored != s.restoring.ID
	}) {
		return nil // it went further already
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

// goBack does it, stage by stage. Each is a function of what hosts are like by then.
func (s *Session) goBack(ctx context.Context, b *bundle.Bundle, r Restoration) error {
	if err := s.runSteps(ctx, append(s.beginningSteps(r), s.endingSteps()...)); err != nil {
		return err
	}
	if err := s.fleet.look(ctx); err != nil {
		return err
	}
	// Etcd and API servers alone: what acts on its own account would act on a state that is not true any more.
	in, err := s.unblocked(ctx)
	if err != nil {
		return err
	}
	var serve []plan.StepID
	for _, h := range s.o.Cluster.With(v1alpha1.ControlPlane) {
		serve = append(serve, plan.StepID{Host: h.Name, Name: controlplane.Step})
	}
	if err := s.runSteps(ctx, closure(in.Steps, serve)); err != nil {
		return err
	}
	if err := s.fleet.look(ctx); err != nil {
		return err
	}
	if err := s.putRight(ctx); err != nil {
		return err
	}
	s.restoring, s.restored = nil, &component.Restored{ID: s.restoring.ID, Backup: r.Backup.Time, At: time.Now()}
	return s.apply(ctx, func(*plan.Plan) error { return nil })
}

// unblocked are all steps of the restored cluster, if nothing blocks any.
func (s *Session) unblocked(ctx context.Context) (plan.Input, error) {
	hosts, _ := s.here()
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

// beginningSteps have hosts remember that a restore is in progress.
func (s *Session) beginningSteps(r Restoration) []plan.Step {
	// it is text
	content, _ := json.Marshal(facts.Restoring{ID: s.restoring.ID, Backup: r.Backup.Name, Digest: r.Backup.Digest,
		Bump: s.restoring.Bump})
	var steps []plan.Step
	for _, h := range s.o.Cluster.CoreHosts() {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: restoreBegins},
			Resources: []resource.Resource{files.NewFile(facts.RestoringFile, string(content)+"\n")}})
	}
	return steps
}

// Interrupted is the name of the backup from which a restore began that is not at its end; empty if there is none.
func (s *Session) Interrupted() string {
	hosts, _ := s.here()
	for _, h := range s.o.Cluster.CoreHosts() {
		if r := hosts[h.Name].Kubernetes.Restoring; r != nil {
			return r.Backup
		}
	}
	return ""
}

// putRight has the API forget what is of the past: nodes of hosts that left the cluster file, which controllers would
// wait for, and how Kubewright's own workloads were. Nodes that somebody else had join stay: their kubelets run, and
// would not register again before they are restarted.
func (s *Session) putRight(ctx context.Context) error {
	nodes, err := s.Nodes(ctx)
	if err != nil {
		return err
	}
	hosts, _ := s.here()
	c := complete(s.o.Cluster, hosts)
	executor := executor(c, hosts)
	api := kubeapi.API{Servers: c.APIServers(executor)}
	var steps []plan.Step
	for _, n := range nodes {
		if h := c.Host(n.Name); h == nil && slices.Contains(s.then, n.Name) || h != nil && !c.IsNode(*h) {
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

// interruptedRestore blocks all else: etcd may be on some hosts what it was, and on others what it is to
// become.
func interruptedRestore(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, h := range c.CoreHosts() {
		if r := hosts[h.Name].Kubernetes.Restoring; r != nil {
			return []plan.Finding{{Blocks: true,
				Message: fmt.Sprintf("a restore of the cluster from the backup %s was interrupted", r.Backup),
				Remedy:  "Run \"kubewright restore\" with it again: it goes on where it stopped"}}
		}
	}
	return nil
}

// stageTries is how often a stage is begun of which something fails: what passes by itself must not leave the cluster
// without an API.
const stageTries = 3

// runSteps plans and runs some steps, which are not all that hosts shall have.
func (s *Session) runSteps(ctx context.Context, steps []plan.Step) error {
	if len(steps) == 0 {
		return nil
	}
	s.keys.take(steps)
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

// closure are some steps, and all that they wait for. They belong to no group: there is nothing left to disrupt.
func closure(all []plan.Step, these []plan.StepID) []plan.Step {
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
