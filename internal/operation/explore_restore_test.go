package operation

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// The backup has two Nodes that are not hosts of the model.
const (
	staleNode   = "old"     // its host was removed after the backup
	foreignNode = "foreign" // it was joined by other means
)

// restoredState holds what a restore has done to the cluster.
type restoredState struct {
	// attempts counts the restore commands, and id is that of the restore whose data etcd serves.
	attempts int
	id       string
	// unfinished is true from the first Pod that a restore stops until it starts a controller.
	unfinished  bool
	otherNodes  []string
	statusReset map[resource.ID]bool
}

type restoreCommand struct{}

func (c restoreCommand) try(w *clusterModel) {
	err := c.run(w)
	w.heal()
	if w.restored.unfinished {
		before := w.started
		if err := w.apply(); err == nil || w.started > before {
			w.violation("apply is not blocked by the unfinished restore: %v", err)
		}
	}
	if err != nil {
		err = c.run(w)
	}

	for _, h := range w.input.Cluster.EtcdHosts() {
		if by := w.machines[h.Name].restoredBy; err == nil && (by == "" || by != w.restored.id) {
			w.violation("the restore reports success, but %s has the data of restore %q", h.Name, by)
		}
	}
	w.converge(err)
}

// run does what Restore.Run does, without a backup file.
func (restoreCommand) run(w *clusterModel) error {
	core := w.input.Cluster.CoreHosts()
	if slices.ContainsFunc(core, func(h v1alpha1.Host) bool { return w.lost(h.Name) }) {
		return errors.New("a restore needs all control-plane and etcd hosts")
	}
	then := facts.Inventory{Hosts: []facts.InventoryHost{{Name: staleNode}}}
	for name := range w.existing {
		then.Hosts = append(then.Hosts, facts.InventoryHost{Name: name})
	}

	content, err := json.Marshal(then)
	if err := errors.Join(err, w.lock(core)); err != nil {
		return err
	}
	opened := openedBackup{Archive: &backup.Archive{Info: backup.Info{Name: "nightly", ClusterID: modelClusterID},
		Files: map[string]backup.File{protocol.InventoryFile: {Content: content}}}}
	w.restored.attempts++

	op, _ := Restore{Apply: w.applyOperation()}.begin(w.snapshot(engine.Needs{Leaving: true}), opened,
		fmt.Sprint("restore-", w.restored.attempts))
	if err := w.run(op); err != nil {
		return err
	}
	w.gather()
	return w.run(op.at(stopCluster))
}

// checkRestoreChanges enforces that a restore changes nothing that runs before the user has confirmed it, and that no
// API server outlives the old data.
func (a *action) checkRestoreChanges(op restoration, r resource.Resource) {
	_, fetches := r.(etcdmember.BackupFetched)
	if op.stage == fetchBackup && !fetches && r.ID() != otherWork(a.step).ID() {
		a.violation("%s changes %s before the confirmation", a.step, r.ID())
	}
	switch r.(type) {
	case staticpod.Stopped:
		a.restored.unfinished = true
	case files.SetAside:
		for name, m := range a.machines {
			servesBackup := a.restored.id == op.ID && a.input.Cluster.Host(name) != nil
			if a.withinReach(name) && component.HasAPIServer(m.facts) && !servesBackup {
				a.violation("%s sets data aside while %s has an API server", a.step, name)
			}
		}
	}
}

// withinReach reports whether a restore is responsible for a host. It cannot stop a former host that does not answer.
func (w *clusterModel) withinReach(host string) bool {
	return w.input.Cluster.Host(host) != nil || !w.lost(host)
}

func (a *action) setAside(etcd string) {
	if a.m.facts.Kubernetes.Manifests[etcd+".yaml"] != "" {
		a.violation("%s sets the data of a running member aside", a.step)
	}
	if op, recovers := a.round.op.(recovery); recovers && op.in.Host.Name == a.step.Host {
		a.violation("%s sets the data of the surviving member aside", a.step)
	}
	delete(a.m.data, etcd)
	delete(a.m.corrupt, etcd)
	a.m.restoredBy = ""
}

// startRestoredMember makes the cluster serve the state of the backup.
func (a *action) startRestoredMember() {
	id := a.m.restoredBy
	if a.restored.id == id {
		return
	}

	for name, m := range a.machines {
		if a.withinReach(name) && m.facts.Kubernetes.Manifests["etcd.yaml"] != "" && m.restoredBy != id {
			a.violation("%s starts a restored member while the member on %s has the old data", a.step, name)
		}
	}

	a.members[facts.MainEtcd] = nil
	a.restored.id = id
	a.restored.otherNodes = []string{staleNode, foreignNode}
	a.restored.statusReset = map[resource.ID]bool{}
}

// checkPruned enforces that controllers start only after the obsolete state of a backup is gone.
func (a *action) checkPruned(pod string) {
	r := &a.restored
	if r.id != "" && (slices.Contains(r.otherNodes, staleNode) || len(r.statusReset) == 0) {
		a.violation("%s starts %s before the obsolete state is pruned", a.step, pod)
	}
	r.unfinished = false
}

// A restore that cannot record that it has begun must stop nothing, because a later apply would not be blocked.
func TestRestoreStopsNothingBeforeItIsRecorded(t *testing.T) {
	newCommandScenario(t, exploredCommands()["restore on one host"]).explore(t, trial{faults: []injection{
		{kind: stepFails, host: "cp1", subject: restoreBegins},
		{kind: stepFails, host: "cp1", subject: facts.MainEtcd + etcd.Ends}}})
}

func TestResumedRestoreStopsAFormerHostThatCameBack(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["restore onto other hosts"])
	lost := injection{kind: hostIsLost, host: "cp3"}
	starts := slices.Compact(slices.Sorted(slices.Values(s.explore(t, trial{faults: []injection{lost}}).starts)))
	resumed := 0
	for moments := range slices.Chunk(starts, int(max(*oneIn, 1))) {
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, s, trial{faults: []injection{lost, {kind: runIsKilled, at: moments[0] + time.Nanosecond}}})
			if (restoreCommand{}).run(w) == nil || w.machines["cp1"].facts.Kubernetes.Restoring == nil {
				return
			}
			resumed++
			w.heal()
			w.converge(restoreCommand{}.run(w))
			if m := w.machines["cp3"]; component.HasAPIServer(m.facts) || m.data[facts.MainEtcd] {
				w.violation("cp3 still has its API server or its old etcd member")
			}
		})
	}

	if resumed == 0 {
		t.Error("no restore was resumed")
	}
}

func TestNewRestoreStopsAFormerHostThatCameBack(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["restore onto other hosts"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{faults: []injection{{kind: hostIsLost, host: "cp3"}}})
		w.converge(restoreCommand{}.run(w)) // removes cp3 without a reset
		w.converge(restoreCommand{}.run(w)) // must not need cp3
		w.heal()
		w.converge(restoreCommand{}.run(w))
		if m := w.machines["cp3"]; component.HasAPIServer(m.facts) || m.data[facts.MainEtcd] {
			w.violation("cp3 still has its API server or its old etcd member")
		}
	})
}
