// Package rollback decides whether a cluster can return to an earlier cluster file. It reads local files, but must not
// contact hosts.
package rollback

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/upgrade"
)

// Target is an earlier cluster file to return to. Apply does the work.
type Target struct {
	File []byte
	// Revision is 0 if the history no longer has the last healthy file.
	Revision int
	// Healthy is true if File is the last healthy one.
	Healthy bool
	// Log is the history from which the file was chosen.
	Log history.Log
	// Spec is the parsed File, and Latest the file of the latest revision.
	Spec, Latest *v1alpha1.Cluster
	// Later holds the distinct files of the revisions after this one, as far as they can still be read.
	Later []*v1alpha1.Cluster
	// Inputs is nil if none were recorded.
	Inputs *history.Inputs
	// Servers lists the API servers that the reachable control planes have now.
	Servers []upgrade.Server
}

func (r *Target) String() string {
	if r.Revision == 0 {
		return "the last healthy file"
	}
	return fmt.Sprint("revision ", r.Revision)
}

// ReadLater reads and parses the distinct cluster files of the revisions after the target, and stores them in Later.
// It omits a file that is lost or invalid, which must not block the rollback.
func (r *Target) ReadLater(read func(name string) ([]byte, error)) {
	tried := map[string]bool{}
	for _, later := range r.Log.Revisions {
		if later.Number <= r.Revision || tried[later.File] {
			continue
		}
		tried[later.File] = true
		content, err := read(later.File)
		if err != nil {
			continue
		}
		if spec, err := v1alpha1.Parse(later.File, content); err == nil {
			r.Later = append(r.Later, spec)
		}
	}
}

// Current reports whether no run has changed the cluster since the revision.
func (r *Target) Current() bool { return r.Revision == r.Log.Latest().Number }

// Superseded reports whether a later run applied another file, or another Kubernetes version.
func (r *Target) Superseded() bool {
	name := history.FileName(r.File)
	otherFile := func(later history.Revision) bool { return later.Number > r.Revision && later.File != name }
	return slices.ContainsFunc(r.Log.Revisions, otherFile) ||
		(r.Kubernetes() != "" && slices.ContainsFunc(r.Servers, func(s upgrade.Server) bool {
			return s.Version != r.Kubernetes()
		}))
}

// LiftsHolds reports whether the file may pass hosts that stay broken. If no other file has followed, it may be what
// broke them: they could have been skipped when it became the last healthy one.
func (r *Target) LiftsHolds() bool { return r.Healthy && r.Superseded() }

// Kubernetes returns the version to return to, or "" if it is unknown.
func (r *Target) Kubernetes() string {
	if r.Inputs != nil {
		return r.Inputs.Kubernetes
	}
	return r.Spec.KubernetesVersion
}

// Change is an apply that may have to be undone.
type Change struct {
	upgrade.State
	// File is the content of the cluster file in Dir.
	File   []byte
	Dir    string
	Bundle *bundle.Bundle
}

// UpgradesMinor reports whether an API server still runs as another minor version than that of the apply.
func (a Change) UpgradesMinor() bool {
	return a.Bundle != nil && slices.ContainsFunc(a.Servers(),
		func(s upgrade.Server) bool { return s.EffectiveMinor != upgrade.Minor(a.Bundle.Kubernetes) })
}
