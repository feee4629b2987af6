package rollback

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
)

func (r *Target) changedFiles(dir string) (reasons []string) {
	if r.Inputs == nil {
		return nil
	}
	now := fileDigests(r.Spec, dir)
	for _, path := range slices.Sorted(maps.Keys(r.Inputs.Files)) {
		if now[path] != r.Inputs.Files[path] {
			reasons = append(reasons, path+" has changed or is missing; restore it from version control")
		}
	}
	return reasons
}

func (r *Target) changedApplications(c *cluster.Cluster) []string {
	if r.Inputs != nil && r.compareApplications(c) == application.Changed {
		return []string{"the files of manifests or charts have changed, or cannot be read"}
	}
	return nil
}

// compareApplications compares the manifests and charts with the digest in r.Inputs, which must not be nil.
func (r *Target) compareApplications(c *cluster.Cluster) application.Comparison {
	public, _ := withoutSecrets(c.Applications)
	return public.Compare(r.Inputs.Applications)
}

// hasUnverifiableApplications reports whether the revision's digest cannot tell if manifests or charts have changed.
func (r *Target) hasUnverifiableApplications(c *cluster.Cluster) bool {
	return r.Inputs != nil && r.compareApplications(c) == application.Unverifiable
}

// unverifiedChanges describes the manifests and charts that a plan changes, unless their files are known to be those
// of the revision. A rollback must neither install newer files, nor claim to undo an apply that installed them.
func (r *Target) unverifiedChanges(c *cluster.Cluster, p *plan.Plan) (reasons []string) {
	if !r.hasUnverifiableApplications(c) {
		return nil
	}
	declared := slices.Concat(
		lists.Map(c.Applications.Manifests, func(m application.Manifest) string { return m.Name }),
		lists.Map(c.Applications.Charts, func(c application.Chart) string { return c.Name }))
	for _, s := range p.Steps {
		if len(s.Changes) > 0 && slices.Contains(declared, s.Application) {
			reasons = lists.AppendNew(reasons,
				s.Application+" would change, and its files cannot be checked against an earlier Kubewright's digest")
		}
	}
	return reasons
}

// Warnings returns a message for each thing that the rollback keeps although it may have changed since the revision:
// the runtimes of unreachable hosts, files without digests, the Kubernetes version, and secrets.
func (r *Target) Warnings(apply Change) []string {
	warnings := r.unknownRuntimes(apply)
	publicFiles, _ := inputFiles(r.Spec)
	publicFiles = append(publicFiles,
		lists.Map(namedfiles.OfApplications(r.Spec), func(f namedfiles.File) string { return f.Path })...)
	if r.Inputs == nil && len(publicFiles) > 0 {
		warnings = append(warnings,
			r.String()+" has no digests, so these files may have changed: "+words.List(publicFiles, 10))
	}
	if r.hasUnverifiableApplications(apply.Cluster) {
		warnings = append(warnings, "cannot check whether the files of manifests or charts have changed, because an "+
			"earlier Kubewright recorded "+r.String())
	}

	if r.Kubernetes() == "" && r.Latest != nil && r.Latest.KubernetesVersion != "" {
		warnings = append(warnings, r.String()+" does not record its Kubernetes version; to return to an earlier one, "+
			"pass --kubernetes")
	}
	if secrets := r.secrets(apply); len(secrets) > 0 {
		warnings = append(warnings, "secrets and values files are not rolled back: "+words.List(secrets, 10))
	}
	return warnings
}

// secrets names the inputs that have no digests, so that a change of them goes unnoticed.
func (r *Target) secrets(a Change) []string {
	_, names := inputFiles(r.Spec)
	for _, field := range slices.Sorted(maps.Values(clusterfile.SecretSources(r.Spec))) {
		if field != "decryption.command" {
			names = append(names, field)
		}
	}
	_, ofApplications := withoutSecrets(a.Cluster.Applications)
	return append(names, ofApplications...)
}

// HasSecrets reports whether the file has inputs that may have changed unnoticed.
func (r *Target) HasSecrets(a Change) bool { return len(r.secrets(a)) > 0 }

// inputFiles returns the paths in a cluster file, except for SSH keys, manifests and charts. It separates the public
// files, whose digests the history may record, from those that may hold secrets. The source of an entry in the field
// "files" is public if its mode lets every user of a host read it.
func inputFiles(spec *v1alpha1.Cluster) (public, secret []string) {
	worldReadable := map[string]bool{}
	for _, pool := range spec.Scopes {
		for _, f := range pool.Files {
			worldReadable[f.Source] = cluster.File{File: f}.Permissions()&0o004 != 0
		}
	}

	publicField := regexp.MustCompile(`\.(ca|certificate|policy|corefile|manifest|packageManagers\..*)$`)
	applications := namedfiles.OfApplications(spec)
	for _, f := range uploads(spec) {
		isReadableCopy := worldReadable[f.Path] && strings.HasSuffix(f.Field, ".source")
		if isReadableCopy || publicField.MatchString(f.Field) {
			public = lists.AppendNew(public, f.Path)
		} else if !slices.Contains(applications, f) {
			secret = lists.AppendNew(secret, f.Path)
		}
	}

	// A file in both lists is secret: one file can hold both a certificate and its key.
	return slices.DeleteFunc(public, func(path string) bool { return slices.Contains(secret, path) }), secret
}

// fileDigests returns the digests of the public files that can be read, or nil.
func fileDigests(spec *v1alpha1.Cluster, dir string) map[string]string {
	digests := map[string]string{}
	public, _ := inputFiles(spec)
	for _, path := range public {
		if content, err := limited.ReadFile(cluster.Resolve(dir, path), cluster.MaxFile); err == nil {
			digests[path] = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
		}
	}
	if len(digests) == 0 {
		return nil // as in a stored log, which would otherwise be written again
	}
	return digests
}

// ReadInputs returns the inputs to record if an apply succeeds, or nil without a bundle.
func ReadInputs(c *cluster.Cluster, dir string, b *bundle.Bundle) *history.Inputs {
	if b == nil {
		return nil
	}
	public, _ := withoutSecrets(c.Applications)
	return &history.Inputs{Kubernetes: b.Kubernetes, Files: fileDigests(c.Cluster, dir), Applications: public.Digest()}
}

// withoutSecrets drops Secrets, encrypted objects and chart values, and names their files. A digest of them would let
// a reader of the history verify guesses of a password.
func withoutSecrets(all application.Set) (public application.Set, secret []string) {
	for _, m := range all.Manifests {
		kept := application.Manifest{Manifest: m.Manifest, Err: m.Err}
		for _, o := range m.Objects {
			var object struct{ Kind string }
			if json.Unmarshal(o.JSON, &object) != nil || object.Kind == "Secret" || o.EncryptedSum != nil {
				secret = lists.AppendNew(secret, o.File)
			} else {
				kept.Objects = append(kept.Objects, o)
			}
		}
		public.Manifests = append(public.Manifests, kept)
	}

	for _, c := range all.Charts {
		public.Charts = append(public.Charts,
			application.Chart{Chart: c.Chart, Archive: c.Archive, FromDirectory: c.FromDirectory})
		secret = lists.AppendNew(secret, c.ValuesFiles...)
	}
	return public, secret
}
