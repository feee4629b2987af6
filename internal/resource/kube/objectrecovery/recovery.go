// Package objectrecovery creates deleted API objects again from a backup. Prepare reads the backup and the live
// cluster, pure functions decide what happens to each object, Fetch copies the objects out of the backup, and Run
// creates them.
//
// It needs a client for an API server that serves the backup, and knows nothing about backup files. It holds the
// content of only a few objects at a time, so that its memory does not grow with the size of a namespace.
package objectrecovery

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// Request selects what to recover.
type Request struct {
	// Kind is a resource type as kubectl accepts it: "deployment", "certificates.cert-manager.io". A namespace is
	// recovered with its contents, and another object with its dependents.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Namespace is ignored for a cluster-scoped kind. If it is empty, it is "default".
	Namespace string `json:"namespace,omitempty"`
	// RoleBindings includes role bindings, which may have been deleted to end someone's access.
	RoleBindings bool `json:"roleBindings,omitempty"`
	// EmptyVolumes includes the claims whose volumes are gone. They get new, empty volumes.
	EmptyVolumes bool `json:"emptyVolumes,omitempty"`
}

func (r Request) String() string {
	if r.Namespace != "" {
		return r.Kind + "/" + r.Name + " in " + r.Namespace
	}
	return r.Kind + "/" + r.Name
}

// Object is an object in a Report.
type Object struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace,omitempty"`
	// Name is empty if all objects of the kind are meant.
	Name string `json:"name,omitempty"`
	// Reason is set if the object is skipped.
	Reason Reason `json:"reason,omitempty"`
	// Message has details, such as the volume of a claim or the API server's error.
	Message string `json:"message,omitempty"`
}

// Reason tells why an object is skipped.
type Reason string

// The reasons, from the most to the least important.
const (
	Unreadable   Reason = "Unreadable"   // the backup's API server cannot list the kind
	KindMissing  Reason = "KindMissing"  // the live cluster does not serve the kind
	VolumeLost   Reason = "VolumeLost"   // a claim cannot get its volume back
	NeedsVolume  Reason = "NeedsVolume"  // the object would replace such a claim with an empty one
	Terminating  Reason = "Terminating"  // the live object is still being deleted
	RoleBinding  Reason = "RoleBinding"  // a role binding that was not asked for
	Credential   Reason = "Credential"   // the binding of a kubeconfig, which may have been revoked
	RevokedToken Reason = "RevokedToken" // the Secret would make a revoked token valid again
	Finished     Reason = "Finished"     // a Job or Pod that would run a second time
	Deleted      Reason = "Deleted"      // the object was being deleted when the backup was taken
	Superseded   Reason = "Superseded"   // an earlier revision of an installed Helm release
	Exists       Reason = "Exists"       // the live cluster has the object
	Controlled   Reason = "Controlled"   // the object's controller creates it
	Generated    Reason = "Generated"    // Kubernetes or Kubewright maintains the object
)

// Reasons returns all reasons, from the most to the least important.
func Reasons() []Reason {
	return []Reason{Unreadable, KindMissing, VolumeLost, NeedsVolume, Terminating, RoleBinding, Credential,
		RevokedToken, Finished, Deleted, Superseded, Exists, Controlled, Generated}
}

// IsObstacle reports whether an object that is skipped for this reason should have been recovered.
func (r Reason) IsObstacle() bool {
	return slices.Contains([]Reason{Unreadable, KindMissing, VolumeLost, NeedsVolume, Terminating}, r)
}

// Report lists objects by outcome. In a preview, Recovered lists the objects that are going to be created.
type Report struct {
	Recovered []Object `json:"recovered"`
	Skipped   []Object `json:"skipped"`
	Failed    []Object `json:"failed"`
}

// Complete reports whether no object has failed or met an obstacle.
func (r Report) Complete() bool {
	return len(r.Failed) == 0 && !slices.ContainsFunc(r.Skipped, func(o Object) bool { return o.Reason.IsObstacle() })
}

// Recovery is a prepared recovery. It creates only the objects that its preview lists.
type Recovery struct {
	live   *kube.Client
	proofs []ownershipProof
	steps  []*step
}

// Prepare decides what to recover, and changes nothing.
func Prepare(ctx context.Context, backup, live *kube.Client, request Request) (*Recovery, error) {
	found, err := observer{backup, live}.observe(ctx, request)
	if err != nil {
		return nil, err
	}
	return &Recovery{live: live, steps: decide(request, found)}, nil
}

// Report returns the preview before Run, and the outcome afterwards.
func (r *Recovery) Report() Report {
	report := Report{Recovered: []Object{}, Skipped: []Object{}, Failed: []Object{}} // JSON has lists, not null
	for _, s := range r.steps {
		o := Object{APIVersion: s.ref.APIVersion, Kind: s.ref.Kind, Namespace: s.ref.Namespace, Name: s.ref.Name,
			Reason: s.skip, Message: kube.OneLine(s.message)}
		switch {
		case s.skip != "":
			report.Skipped = append(report.Skipped, o)
		case s.failure != "":
			o.Message = kube.OneLine(s.failure)
			report.Failed = append(report.Failed, o)
		default:
			report.Recovered = append(report.Recovered, o)
		}
	}
	return report
}
