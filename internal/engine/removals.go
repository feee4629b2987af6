package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// This file holds the safeguards that precede removals: deletion protection and a backup. Both follow from the first
// plan of an operation, which is enough because later plans cannot add destructive changes.

// Backup describes how to back up the cluster before a host, a release or a CustomResourceDefinition is removed.
type Backup struct {
	// Attempts holds steps on different hosts, each with one resource that takes a backup. They run in order until one
	// succeeds.
	Attempts []plan.Step
	// Unavailable is the reason why there are no attempts, or empty if the operation takes no backups.
	Unavailable string
	// Off is true if the cluster is not meant to have backups. Otherwise, a removal without one needs --allow.
	Off bool
}

// ProtectedError reports removals that need the cluster's name as confirmation.
type ProtectedError struct{ Removals []resource.Subject }

func (e *ProtectedError) Error() string {
	return "deletionProtection is on: removing " + joinSubjects(e.Removals) + " needs the cluster name as confirmation"
}

func joinSubjects(subjects []resource.Subject) string {
	return words.Join(words.Strings(subjects), 10)
}

// protection returns the removals in a plan that need confirmation, or nil. A cluster file can turn the protection on
// for its own run, but can turn it off only for later runs.
func (r *plannedRound) protection(p *plan.Plan) *ProtectedError {
	requested := r.Cluster != nil && r.Cluster.DeletionProtection != nil && *r.Cluster.DeletionProtection
	if !r.Stored.DeletionProtection && !requested {
		return nil
	}
	if removals := p.Removals(r.Removes...); len(removals) > 0 {
		return &ProtectedError{removals}
	}
	return nil
}

// needingBackup returns the removals in a plan that a backup must precede.
func (r *plannedRound) needingBackup(p *plan.Plan) []resource.Subject {
	if r.plan.BlockedHosts()[""] != "" {
		return nil
	}
	return slices.DeleteFunc(p.Removals(), resource.Subject.Reproducible)
}

// withSafeguards returns the plan with findings that announce the safeguards. They are not steps, so a saved plan stays
// valid when etcd's health changes.
func (r *plannedRound) withSafeguards(p *plan.Plan, allow condition.Allowed) *plan.Plan {
	shown := *p
	announce := func(message string) {
		shown.Problems = append(slices.Clip(shown.Problems), plan.Finding{Severity: plan.Risky, Message: message})
	}
	if protected := r.protection(p); protected != nil {
		shown.Protected = true
		announce(protected.Error())
	}

	switch removals := r.needingBackup(p); {
	case len(removals) == 0: // no backup is needed
	case len(r.Backup.Attempts) > 0:
		announce("a backup of etcd will be taken before removing " + joinSubjects(removals))
	case r.lacksRequiredBackup(removals):
		refusal := r.noBackupRefusal(removals)
		if allow.Has(refusal.Reason) {
			refusal = refusal.Override()
		}
		shown.Problems = append(slices.Clip(shown.Problems), refusal)
	case r.Backup.Unavailable != "":
		announce("no backup will be taken before removing " + joinSubjects(removals) + ": " + r.Backup.Unavailable)
	}
	return &shown
}

// lacksRequiredBackup reports whether removals need a backup that cannot even be attempted.
func (r *plannedRound) lacksRequiredBackup(removals []resource.Subject) bool {
	impossible := len(r.Backup.Attempts) == 0 && r.Backup.Unavailable != ""
	return impossible && !r.Backup.Off && !r.onlyUnreachableHosts(removals)
}

// noBackupRefusal returns the finding that blocks removals for which no backup can be attempted.
func (r *plannedRound) noBackupRefusal(removals []resource.Subject) plan.Finding {
	return plan.Finding{Severity: plan.Error, Reason: condition.BackupFailed,
		Message: "no backup can be taken before removing " + joinSubjects(removals) + ": " + r.Backup.Unavailable,
		Remedy:  "Undo the removal in the cluster file until \"kubewright backup now\" works",
		Loss:    "what is removed can be recovered only from an earlier backup"}
}

// safeguard obtains the confirmation and takes the backup that the first plan of an operation needs.
func (x *execution) safeguard(ctx context.Context, r *plannedRound, shown *plan.Plan) error {
	removals := r.needingBackup(shown)
	if r.lacksRequiredBackup(removals) && !x.loop.Allow.Has(condition.BackupFailed) {
		return fmt.Errorf("nothing was changed, because %s", r.noBackupRefusal(removals))
	}

	if protected := r.protection(shown); protected != nil {
		if x.loop.ConfirmRemovals == nil {
			return protected
		}
		if err := x.loop.ConfirmRemovals(protected); err != nil {
			return err
		}
	}

	if len(removals) == 0 || len(r.Backup.Attempts) == 0 {
		return nil
	}

	switch err := x.backUp(ctx, r.Backup.Attempts); {
	case err == nil, errors.Is(err, ErrInterrupted):
		return err
	case x.loop.Allow.Has(condition.BackupFailed),
		r.onlyUnreachableHosts(removals): // replacing a dead host is a repair, and must stay possible
		x.event(event.Event{Kind: event.Warning, Message: "continuing without a backup: " + err.Error()})
		return nil
	default:
		return fmt.Errorf("nothing was changed, because the backup before removing %s failed: %w\n"+
			"To continue without a backup, run \"kubewright apply --allow BackupFailed\"",
			joinSubjects(removals), err)
	}
}

// onlyUnreachableHosts reports whether every removal is that of an unreachable host. It is true if there is none.
func (v *Snapshot) onlyUnreachableHosts(removals []resource.Subject) bool {
	for _, s := range removals {
		reachable := func(l facts.Leaver) bool { return l.Name == s.Name && l.Host != nil }
		if s.Kind != resource.SubjectHost || slices.ContainsFunc(v.Leaving, reachable) {
			return false
		}
	}
	return true
}

// backUp takes a backup of etcd. Each attempt is a step that takes the backup on one host, and they run in order until
// one succeeds. Such a step always has work, so its plan is built by hand instead of by observing the host.
func (x *execution) backUp(ctx context.Context, attempts []plan.Step) error {
	separate := execution{loop: x.loop}
	separate.loop.Recorder = nil // a backup does not change the cluster
	var failures []string
	for _, s := range attempts {
		createBackup := plan.ResourceChange{Resource: s.Resources[0].ID(), Action: plan.Create}
		change := plan.StepChange{Step: s, ID: s.StepID, Changes: []plan.ResourceChange{createBackup}}
		p := &plan.Plan{Hosts: []string{s.Host}, Graph: []plan.Step{s}, Steps: []plan.StepChange{change}}
		result, err := separate.runRound(ctx, p)
		if err != nil {
			return err
		}
		if err = partialError(p, result, nil); err == nil {
			return nil
		}
		failures = append(failures, err.Error())
	}
	return errors.New(strings.Join(failures, "; "))
}
