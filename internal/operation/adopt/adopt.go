// Package adopt takes over a running kubeadm cluster. Its stages select and reorder the steps of an ordinary apply, and
// each host records how far it has come, so every stage can be repeated. The package performs no I/O.
package adopt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/takeover"
)

// Adoption creates the operations that adopt a cluster: Preview, then Save unless Committed, then TakeOver.
type Adoption struct {
	// Apply is the operation that makes the cluster match the cluster file, with the software of Bundle.
	Apply  engine.Operation
	Bundle *bundle.Bundle
}

// Preview returns an operation whose plan shows all changes. It must not be run.
func (a Adoption) Preview() engine.Operation { return a.at(preview) }

// Save returns the operation that claims the hosts, and takes and tests a backup. It restarts nothing.
func (a Adoption) Save() engine.Operation { return a.at(archive) }

// TakeOver returns the operation that finishes the adoption, from wherever it has stopped after Save.
func (a Adoption) TakeOver() engine.Operation { return a.at(choose) }

// stage identifies a Stage. Unless its round names another, the next constant follows.
type stage int

const (
	preview stage = iota
	archive
	claim
	backUp

	certify
	commit // Abort works until this stage
	prepare
	enqueue
	choose
	changeHost
	applyRest
	transferOwnership
	closeRecords
)

// Stage is the operation for one stage of an adoption.
type Stage struct {
	adoption Adoption
	stage    stage
	// host is set for changeHost.
	host string
}

func (a Adoption) at(s stage) Stage { return Stage{adoption: a, stage: s} }

func (s Stage) String() string { return fmt.Sprintf("adoption stage %d %s", s.stage, s.host) }

// usesApply reports whether the stage derives its steps from those of an apply.
func (s Stage) usesApply() bool {
	return !slices.Contains([]stage{archive, commit, enqueue, choose, closeRecords}, s.stage)
}

// Needs implements engine.Operation.
func (s Stage) Needs() engine.Needs {
	needs := engine.Needs{Leaving: true}
	if details := s.adoption.Apply.Needs().Details; s.usesApply() {
		needs.Details = func(ctx context.Context, session *engine.Session, v engine.Snapshot, _ bool) (any, error) {
			return details(ctx, session, s.asClaimed(v), s.stage != preview)
		}
	}
	return needs
}

// Next implements engine.Operation.
func (s Stage) Next(v engine.Snapshot) (r engine.Round, err error) {
	if err := Refusal(append(s.adoption.Obstacles(v), s.adoption.mismatches(v)...)); err != nil {
		return r, err
	}
	w := applyRound{Snapshot: v, bundle: s.adoption.Bundle}
	if s.usesApply() {
		if w.Round, err = s.applyRound(v); err != nil {
			return r, err
		}
	}

	r = engine.Round{Findings: w.blockers(), Then: s.adoption.at(s.stage + 1)}
	switch s.stage {
	case preview:
		r = w.preview()
	case archive:
		r.Steps = archiveSteps(v)
	case claim:
		r.Steps = w.claimSteps()
	case backUp:
		r.Steps = append(w.trialSteps(), w.backupSteps()...)
		r.Then = nil
	case certify:
		r.Steps = w.certificateSteps()
	case commit:
		r.Steps = advanceAll(v, facts.AdoptionCommitted)
		r.Minor = true
	case prepare:
		r.Steps = w.preparationSteps()
	case enqueue:
		r.Steps = advanceAll(v, facts.AdoptionWaiting)
		r.Minor = true
	case choose:
		return s.adoption.choose(v)
	case changeHost:
		r = w.hostRound(*v.Cluster.Host(s.host))
		r.Then = s.adoption.at(choose)
	case applyRest:
		w.Then = r.Then
		return w.Round, nil
	case transferOwnership:
		r.Steps, err = w.ownershipSteps()
	case closeRecords:
		r.Steps = workersFirst(v, plan.Step{StepID: plan.StepID{Name: "adoption finished"},
			Resources: []resource.Resource{takeover.Closed{}}})
		r.Then = nil
	}
	return r, cmp.Or(err, w.err())
}

// choose returns a round that leads to the first unfinished stage.
func (a Adoption) choose(v engine.Snapshot) (engine.Round, error) {
	r := engine.Round{Partial: engine.Partial{Minor: true}}
	switch left := remainingHosts(v); {
	case len(hostsBefore(v, facts.AdoptionWaiting)) > 0:
		r.Then = a.at(certify)
	case len(left) == 0:
		r.Steps = advanceAll(v, facts.AdoptionFinishing)
		r.Then = a.at(applyRest)
	default:
		name := left[0].Name
		k := v.Hosts[name].Kubernetes
		if k.Adoption == facts.AdoptionWaiting && k.Runtime == "" && (!k.Kubelet || k.ForeignMinor == "") {
			return r, fmt.Errorf("%s was not taken over, because its kubelet or container runtime does not respond; "+
				"see \"systemctl status kubelet %s\" on the host", name, facts.RuntimeNamed(k.ForeignRuntime).Unit)
		}
		r.Steps = []plan.Step{advance(name, facts.AdoptionChanging)}
		r.Then = Stage{a, changeHost, name}
	}
	return r, nil
}

// applyRound returns the round of an ordinary apply, without the findings that are wrong for an adoption.
func (s Stage) applyRound(v engine.Snapshot) (engine.Round, error) {
	claimed := s.asClaimed(v)
	r, err := s.adoption.Apply.Next(claimed)
	if err != nil {
		return r, err
	}

	// The warning about a patch upgrade promises that Pods keep running, and that apply can roll back.
	_, ofUpgrade := upgrade.State{Cluster: v.Cluster, Hosts: claimed.Hosts}.Stage(s.adoption.Bundle)
	r.Findings = slices.DeleteFunc(r.Findings, func(f plan.Finding) bool {
		return f.Reason == condition.AdoptionUnfinished || (!f.Blocks && slices.Contains(ofUpgrade, f))
	})

	for _, step := range r.Steps {
		for i, each := range step.Resources {
			if o, isObject := each.(kubeapi.Object); isObject {
				o.Kubeconfig = "" // kubeadm writes super-admin.conf only on its first host
				step.Resources[i] = o
			}
		}
	}
	return r, Refusal(otherChanges(v, r.Steps))
}

// asClaimed returns the snapshot as it will be after the claim. Without that, apply would refuse the hosts as occupied,
// and skip the checks that protect an existing cluster.
func (s Stage) asClaimed(v engine.Snapshot) engine.Snapshot {
	v.Hosts = maps.Clone(v.Hosts)
	for name, f := range v.Hosts {
		if f.Identity.Cluster == "" {
			f.Identity.Cluster = v.ID
			f.Identity.ClusterName = v.Cluster.Name
			f.Listeners = nil
			f.Kubernetes.Formed = f.Kubernetes.Etcd.Data || component.HasAPIServer(f)
		}
		if s.stage == preview {
			f.Kubernetes.Adoption = facts.AdoptionFinishing // no setting is postponed
		}
		v.Hosts[name] = f
	}
	return v
}
