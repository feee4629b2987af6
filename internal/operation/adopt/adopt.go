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
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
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

// Next returns the round of the stage, or a refusal if the cluster cannot be adopted. The next stage in order follows,
// unless a case below sets Then.
func (s Stage) Next(snapshot engine.Snapshot) (round engine.Round, err error) {
	if err := Refusal(append(s.adoption.Obstacles(snapshot), s.adoption.mismatches(snapshot)...)); err != nil {
		return round, err
	}
	apply := applyRound{Snapshot: snapshot, bundle: s.adoption.Bundle}
	if s.usesApply() {
		if apply.Round, err = s.applyRound(snapshot); err != nil {
			return round, err
		}
	}

	round = engine.Round{Findings: apply.blockers(), Then: s.adoption.at(s.stage + 1)}
	switch s.stage {
	case preview:
		round = apply.preview()
	case archive:
		round.Steps = archiveSteps(snapshot)
	case claim:
		round.Steps = apply.claimSteps()
	case backUp:
		round.Steps = append(apply.trialSteps(), apply.backupSteps()...)
		round.Then = nil // Save ends here
	case certify:
		round.Steps = apply.certificateSteps()
	case commit:
		round.Steps = advanceAll(snapshot, facts.AdoptionCommitted)
		round.Minor = true
	case prepare:
		round.Steps = apply.preparationSteps()
	case enqueue:
		round.Steps = advanceAll(snapshot, facts.AdoptionWaiting)
		round.Minor = true
	case choose:
		return s.adoption.choose(snapshot)
	case changeHost:
		round = apply.hostRound(*snapshot.Cluster.Host(s.host))
		round.Then = s.adoption.at(choose)
	case applyRest:
		apply.Then = round.Then
		return apply.Round, nil
	case transferOwnership:
		round.Steps, err = apply.ownershipSteps()
	case closeRecords:
		round.Steps = workersFirst(snapshot, plan.Step{StepID: plan.StepID{Name: "adoption finished"},
			Resources: []resource.Resource{takeover.Closed{}}})
		round.Then = nil
	}
	return round, cmp.Or(err, apply.err())
}

// choose returns a round that leads to the first unfinished stage: the preparations, the takeover of the next host, or
// the final apply.
func (a Adoption) choose(v engine.Snapshot) (engine.Round, error) {
	round := engine.Round{Partial: engine.Partial{Minor: true}} // the round only updates records
	switch remaining := remainingHosts(v); {
	case len(hostsBefore(v, facts.AdoptionWaiting)) > 0: // the preparations, which start with certify, are unfinished
		round.Then = a.at(certify)
	case len(remaining) == 0:
		round.Steps = advanceAll(v, facts.AdoptionFinishing)
		round.Then = a.at(applyRest)
	default:
		name := remaining[0].Name
		state := v.Hosts[name].Kubernetes
		// Runtime is empty until Kubewright has set one up. ForeignRuntime and ForeignMinor describe the former one.
		untouched := state.Adoption == facts.AdoptionWaiting && state.Runtime == ""
		responds := state.Kubelet && state.ForeignMinor != "" // only a responding runtime reports its version
		if untouched && !responds {
			return round, fmt.Errorf(
				"%s was not taken over, because its kubelet or container runtime does not respond; "+
					"see \"systemctl status kubelet %s\" on the host", name,
				facts.RuntimeNamed(state.ForeignRuntime).Unit)
		}
		round.Steps = []plan.Step{advance(name, facts.AdoptionChanging)}
		round.Then = Stage{adoption: a, stage: changeHost, host: name}
	}
	return round, nil
}

// applyRound returns the round of an ordinary apply, without the findings that are wrong for an adoption. It fails if
// the round has changes that cannot be made host by host.
func (s Stage) applyRound(v engine.Snapshot) (engine.Round, error) {
	claimed := s.asClaimed(v)
	round, err := s.adoption.Apply.Next(claimed)
	if err != nil {
		return round, err
	}

	// Drop the finding that an adoption is unfinished, and the warnings about an upgrade. The warning about a patch
	// upgrade promises that Pods keep running and that apply can roll back, and an adoption guarantees neither.
	_, upgradeFindings := upgrade.State{Cluster: v.Cluster, Hosts: claimed.Hosts}.Stage(s.adoption.Bundle)
	round.Findings = slices.DeleteFunc(round.Findings, func(f plan.Finding) bool {
		return f.Reason == condition.AdoptionUnfinished || (!f.Blocks() && slices.Contains(upgradeFindings, f))
	})

	// Apply API objects with the default credentials, because kubeadm writes super-admin.conf only on its first host.
	for _, step := range round.Steps {
		for i, each := range step.Resources {
			if object, isObject := each.(kubeapi.Object); isObject {
				object.Kubeconfig = ""
				step.Resources[i] = object
			}
		}
	}
	return round, Refusal(otherChanges(v, round.Steps))
}

// asClaimed returns the snapshot as it will be once the claim stage has marked the hosts as members of the cluster.
// Given the real snapshot, apply would refuse the hosts as occupied, and skip the checks that protect an existing
// cluster.
func (s Stage) asClaimed(v engine.Snapshot) engine.Snapshot {
	v.Hosts = maps.Clone(v.Hosts)
	for name, f := range v.Hosts {
		if f.Identity.Cluster == "" {
			f.Identity.Cluster = v.ID
			f.Identity.ClusterName = v.Cluster.Name
			f.Listeners = nil // otherwise the ports of kubeadm's components would count as conflicts
			// Formed keeps apply from bootstrapping a new etcd cluster.
			f.Kubernetes.Formed = f.Kubernetes.Etcd.Data || component.HasAPIServer(f)
		}
		if s.stage == preview {
			// The preview shows all changes, including the settings that apply postpones until this last stage.
			f.Kubernetes.Adoption = facts.AdoptionFinishing
		}
		v.Hosts[name] = f
	}
	return v
}
