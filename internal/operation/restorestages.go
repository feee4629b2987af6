package operation

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// restoreStage is a stage of a restore. Each can be repeated, so an interrupted restore starts again from the first.
type restoreStage int

const (
	// fetchBackup copies the backup to the control-plane and etcd hosts, and touches nothing that is running. The user
	// confirms the restore after it, so no stage follows by itself.
	fetchBackup restoreStage = iota
	stopCluster
	// startAPI starts only etcd and the API servers. Controllers would act on obsolete state.
	startAPI
	pruneStaleState
	// startRest hands over to an ordinary apply.
	startRest
)

// stageRetries lets each stage of a restore fail twice, so that a transient failure does not leave the cluster without
// an API.
const stageRetries = 2

// restoration is the operation that restores a backup.
type restoration struct {
	component.Restore
	stage restoreStage
	apply Apply
	allow condition.Allowed
	// taken is the time of the backup, and hostsThen names the hosts that the cluster had at that time.
	taken     time.Time
	hostsThen []string
	// removed lists the control-plane and etcd hosts that left the cluster without a reset. They were unreachable
	// then, and may have come back with their old data.
	removed []facts.InventoryHost
}

func (r restoration) at(stage restoreStage) restoration {
	r.stage = stage
	return r
}

// Needs includes the hosts that were removed from the cluster file, because they may still have etcd members.
func (r restoration) Needs() engine.Needs {
	needs := engine.Needs{Leaving: true, ClusterID: r.apply.restore.clusterID, Nodes: r.stage == pruneStaleState}
	if r.stage == fetchBackup || r.stage == startAPI {
		needs.Details = r.observe
	}
	if r.stage <= stopCluster {
		for _, h := range r.removed {
			needs.Former = append(needs.Former, h.Name)
		}
	}
	return needs
}

// Next returns the steps of the current stage of the restore, and names the stage that follows.
func (r restoration) Next(v engine.Snapshot) (engine.Round, error) {
	round := engine.Round{Partial: engine.Partial{Retries: stageRetries}, Then: r.at(r.stage + 1)}
	switch r.stage {
	case fetchBackup:
		whole, err := r.restoredCluster(v) // find blockers now, not after everything has been stopped
		if err != nil {
			return engine.Round{}, err
		}
		round.Steps = append(withheldFileChecks(whole.Steps), r.fetchSteps(v)...)
		round.Then = nil // the user confirms the restore before the next stage
		round.Explain = func(err error) error {
			return fmt.Errorf("cannot restore the backup; nothing was changed: %w", err)
		}

	case stopCluster:
		marks := r.markSteps(v)
		stops := r.stopSteps(v)
		// Record the unfinished restore on the hosts before anything stops. Without that record, nothing would keep an
		// apply away from the half-stopped cluster.
		for i := range stops {
			for _, mark := range marks {
				stops[i].Requires = append(stops[i].Requires, plan.After(mark.StepID))
			}
		}
		round.Steps = append(marks, stops...)

	case startAPI:
		whole, err := r.restoredCluster(v)
		if err != nil {
			return engine.Round{}, err
		}

		// Run only the steps that the API servers need. Controllers would act on obsolete state.
		var apiServerSteps []plan.StepID
		for _, h := range v.Cluster.With(v1alpha1.ControlPlane) {
			if s := plan.Find(whole.Steps, h.Name, controlplane.Step); s != nil {
				apiServerSteps = append(apiServerSteps, s.StepID)
			} else if _, reachable := v.Hosts[h.Name]; reachable {
				return engine.Round{},
					fmt.Errorf("internal error, please report it: %s has no control plane step", h.Name)
			}
		}

		round.Steps = withPrerequisites(whole.Steps, apiServerSteps)

	case pruneStaleState:
		round.Steps = r.pruneSteps(v)

	case startRest:
		finalApply := r.apply
		finalApply.restore.stage = finishingRestore
		finalApply.restore.finishing = &component.Restored{ID: r.ID, Backup: r.taken, At: v.Time}
		round.Then = finalApply
	}
	return round, nil
}

// restoredCluster returns all steps of the cluster that starts from the backup, or an error if any finding blocks them.
func (r restoration) restoredCluster(v engine.Snapshot) (engine.Round, error) {
	apply := r.apply
	apply.restore.stage = startingFromBackup
	apply.restore.starting = &r.Restore
	round, err := apply.Next(v)

	// A restore leaves manifests and charts as they are in the backup.
	round.Findings = slices.DeleteFunc(round.Findings, func(f plan.Finding) bool { return f.Application != "" })
	for i, f := range round.Findings {
		if r.allow.Has(f.Reason) { // the user has accepted this risk
			round.Findings[i] = f.Override()
		}
		// A worker without a bundle must not prevent the restore. The final apply reports it again.
		onCoreHost := slices.ContainsFunc(v.Cluster.CoreHosts(), func(h v1alpha1.Host) bool { return h.Name == f.Host })
		if f.Reason == condition.NoBundle && !onCoreHost {
			round.Findings[i].Severity = plan.Risky
		}
		if round.Findings[i].Blocks() {
			return engine.Round{}, errors.New(f.String())
		}
	}
	return round, err
}

// fetchSteps returns steps that copy the backup to the hosts that do not have its data yet. Control planes need it too,
// to compare it with the current objects.
func (r restoration) fetchSteps(v engine.Snapshot) (steps []plan.Step) {
	for _, h := range v.Cluster.CoreHosts() {
		if v.Hosts[h.Name].Kubernetes.Etcd.Restored != r.ID {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "backup"},
				Resources: []resource.Resource{r.Backup}})
		}
	}
	return steps
}

// restoreBegins names the step that records on a host that a restore is in progress. All other changes to the cluster
// are blocked until the restore has finished.
const restoreBegins = "restore begins"

// markSteps returns steps that record on the hosts that a restore is in progress.
func (r restoration) markSteps(v engine.Snapshot) []plan.Step {
	// Marshaling these plain values cannot fail.
	content, _ := json.Marshal(facts.Restoring{ID: r.ID, Backup: r.Backup.Name, Digest: r.Backup.Digest,
		Bump: r.Bump})
	var steps []plan.Step
	for _, h := range v.Cluster.CoreHosts() {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: restoreBegins},
			Resources: []resource.Resource{files.NewFile(facts.RestoringFile, string(content)+"\n")}})
	}
	return steps
}

// stopSteps returns steps that stop the control planes and then the etcd members that do not have the restored data
// yet.
func (r restoration) stopSteps(v engine.Snapshot) []plan.Step {
	c := v.Cluster
	hosts := v.Hosts
	allFacts := maps.Clone(component.Context{Hosts: hosts, Leaving: v.Leaving}.AllFacts())
	// Include the removed hosts that have come back, if they are still the same machines of this cluster.
	for _, h := range r.removed {
		if f, ok := v.Former[h.Name]; ok && f.Identity.Machine == h.Machine && f.Identity.Cluster == v.ID {
			allFacts[h.Name] = f
		}
	}

	// Once all members have the restored data, the control planes in the cluster file may keep running. A former
	// control plane that was unreachable during an earlier attempt must still be stopped.
	keepsRunning := map[string]bool{}
	lacksRestoredData := func(h v1alpha1.Host) bool { return hosts[h.Name].Kubernetes.Etcd.Restored != r.ID }
	if !slices.ContainsFunc(c.EtcdHosts(), lacksRestoredData) {
		for _, h := range c.With(v1alpha1.ControlPlane) {
			keepsRunning[h.Name] = true
		}
	}

	var controlPlaneStops, memberStops []plan.Step
	for _, name := range slices.Sorted(maps.Keys(allFacts)) {
		k := allFacts[name].Kubernetes
		if _, hasAPIServer := k.Manifests["kube-apiserver.yaml"]; hasAPIServer && !keepsRunning[name] {
			controlPlaneStops = append(controlPlaneStops, plan.Step{StepID: plan.StepID{Host: name,
				Name: "control plane ends"},
				Resources: []resource.Resource{
					staticpod.Stopped{Names: []string{"kube-controller-manager", "kube-scheduler",
						"kube-apiserver"},
						Dir: staticpod.Dir, AtOnce: true},
				}})
		}

		if etcd.HasMember(c.MainEtcd(), allFacts[name]) && k.Etcd.Restored != r.ID {
			memberStops = append(memberStops, plan.Step{StepID: plan.StepID{Host: name,
				Name: facts.MainEtcd + etcd.Ends},
				Resources: []resource.Resource{
					staticpod.Stopped{Names: []string{facts.MainEtcd}, Dir: staticpod.Dir,
						AtOnce: true},
					files.SetAside{Path: c.Etcd.DataDir + "/member"},
				}})
		}
	}

	for i := range memberStops {
		for _, p := range controlPlaneStops {
			memberStops[i].Requires = append(memberStops[i].Requires, plan.After(p.StepID))
		}
	}
	return append(controlPlaneStops, memberStops...)
}

// pruneSteps returns steps that delete obsolete Nodes, which controllers would otherwise wait for, and reset the status
// of Kubewright's own workloads. Nodes that were joined by other means are kept: their kubelets are running and would
// not register again until restarted.
func (r restoration) pruneSteps(v engine.Snapshot) []plan.Step {
	c := v.Cluster
	executor := component.Executor(c, v.Hosts)
	api := kubeapi.API{Servers: c.APIServers(executor)}
	var steps []plan.Step
	for _, n := range v.Nodes {
		h := c.Host(n.Name)
		removedSinceBackup := h == nil && slices.Contains(r.hostsThen, n.Name)
		noLongerNode := h != nil && !c.IsNode(*h)
		if removedSinceBackup || noLongerNode {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: executor, Name: "node " + n.Name + " is no more"},
				Resources: []resource.Resource{drain.NodeAbsent{API: api, Name: n.Name}}})
		}
	}

	resetStatus := plan.Step{StepID: plan.StepID{Host: executor, Name: "status of workloads"}}
	for _, w := range all.Declared().Rollouts(c, api) {
		resetStatus.Resources = append(resetStatus.Resources, workload.RolloutUnseen{Of: w})
	}
	return append(steps, resetStatus)
}

// withPrerequisites returns the steps with the IDs in targets, and all steps that they depend on. It removes their
// disruption limits, because during a restore nothing is running that could be disrupted.
func withPrerequisites(steps []plan.Step, targets []plan.StepID) []plan.Step {
	wanted := plan.NewGraph(steps).WithPrerequisites(targets...)
	var list []plan.Step
	for _, s := range steps {
		if wanted[s.StepID] {
			s.Group = ""
			s.Outages = nil
			s.Inherited.Outages = nil
			list = append(list, s)
		}
	}
	return list
}
