package operation

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
	"github.com/kubewright/kubewright/internal/resource"
)

// CheckFile refuses a rollback before any of its inputs is loaded. The local cluster file is in dir.
func (r *Rollback) CheckFile(local *v1alpha1.Cluster, dir string) error {
	return r.refuse(irreversible(r.spec, r.latest), unreviewed(r.spec, local), r.changedFiles(dir))
}

// CheckPlan refuses a rollback once its own apply holds the locks and has a plan.
func (r *Rollback) CheckPlan(s *engine.Session, p *plan.Plan) error {
	if now := s.Revisions().Log().Latest(); now.Number != r.Log.Latest().Number {
		return fmt.Errorf(`nothing was rolled back, because %s has changed the cluster; see "kubewright history"`,
			now.Run)
	}
	return r.refuse(r.changedApplications(s.Cluster()), losses(p), blockers(p.Problems))
}

// CheckUndo returns an error if the rollback could not undo the session's apply.
func (r *Rollback) CheckUndo(s *engine.Session, a Apply) error {
	c := s.Cluster()
	hosts, _ := s.FileHosts()
	return r.refuse(irreversible(r.spec, c.Cluster), unreviewed(r.spec, c.Cluster), r.changedFiles(a.Dir),
		r.changedApplications(c), r.versionObstacles(a, hosts))
}

// CheckUnattended is like CheckUndo, for an apply that has not started and is to be rolled back automatically.
func (r *Rollback) CheckUnattended(s *engine.Session, a Apply, p *plan.Plan) error {
	if !r.Current() {
		return errors.New(`the cluster has changed since it was last healthy; run "kubewright rollback" first`)
	}
	hosts, _ := s.FileHosts()
	for _, server := range (upgrade.State{Cluster: s.Cluster(), Hosts: hosts}).Servers() {
		if server.EffectiveMinor != upgrade.Minor(a.Kubernetes) {
			return errors.New("a minor upgrade cannot be rolled back automatically")
		}
		if server.Version != a.Kubernetes && r.Kubernetes() == "" {
			return fmt.Errorf("%s does not record its Kubernetes version", r)
		}
	}
	return cmp.Or(r.CheckUndo(s, a), r.refuse(losses(p)))
}

// RollbackRefusal lists the reasons why a rollback does not start.
type RollbackRefusal struct {
	target  string
	reasons []string
}

func (e *RollbackRefusal) Error() string {
	return "cannot roll back to " + e.target + ":\n  " + strings.Join(words.Truncate(e.reasons, 10), "\n  ")
}

func (r *Rollback) refuse(reasons ...[]string) error {
	if all := slices.Concat(reasons...); len(all) > 0 {
		return &RollbackRefusal{r.String(), all}
	}
	return nil
}

// irreversible describes the differences between two cluster files that a rollback never undoes.
func irreversible(target, current *v1alpha1.Cluster) (reasons []string) {
	parts := func(c *v1alpha1.Cluster) map[string]any {
		hosts := map[string]string{}
		for _, h := range c.Hosts {
			hosts[h.Name] = fmt.Sprint(h.Address, h.InternalAddresses, slices.Sorted(slices.Values(h.Roles)))
		}
		return map[string]any{"the cluster names": c.Name, "the hosts, their roles or their addresses": hosts,
			"the etcd clusters":       fmt.Sprint(c.Etcd.Events.Hosts, c.Etcd.External.Wanted()),
			"the manifests or charts": []any{c.Manifests, c.Charts},
			"the keys or their generations": []any{c.Certificates.Authorities, c.Certificates.ServiceAccounts,
				c.Encryption}}
	}
	before, after := parts(target), parts(current)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if !reflect.DeepEqual(before[name], after[name]) {
			reasons = append(reasons, name+" differ")
		}
	}
	return reasons
}

// unreviewed describes what a stored file would use on this workstation although the local file does not. A
// compromised control plane could have added it. Visible files below the cluster file's directory are accepted.
func unreviewed(stored, local *v1alpha1.Cluster) (reasons []string) {
	uses := func(c *v1alpha1.Cluster) map[string]string {
		fields := clusterfile.CommandsAndVariables(c)
		for _, f := range namedfiles.All(c) {
			path := filepath.Clean(f.Path)
			if f.Field != "ssh.key" && (strings.ContainsAny(path[:1], "/~.") || strings.Contains(path, "/.")) {
				fields["file "+path] = f.Field
			}
		}
		for _, h := range c.Hosts {
			fields["host "+h.Address] = "the address of " + h.Name
		}
		return fields
	}
	known := uses(local)
	for value, field := range uses(stored) {
		if known[value] == "" {
			reasons = append(reasons, field+" needs your review, because the local cluster file lacks its value")
		}
	}
	return slices.Sorted(slices.Values(reasons))
}

// losses describes what a plan removes that another apply cannot bring back.
func losses(p *plan.Plan) (reasons []string) {
	for _, s := range p.Removals() {
		if s.Kind != resource.SubjectAddon {
			reasons = append(reasons, s.String()+" would be removed")
		}
	}
	deletes := func(c resource.Change) bool { return c.Action == resource.Delete }
	for _, s := range p.Steps {
		for _, r := range s.Changes {
			if s.Application != "" && slices.ContainsFunc(r.Changes, deletes) {
				reasons = lists.AppendNew(reasons, "objects of "+s.Application+" would be deleted")
			}
		}
	}
	return reasons
}

// blockers describes the findings that block the whole cluster.
func blockers(findings []plan.Finding) []string {
	return words.Strings(lists.Filter(findings,
		func(f plan.Finding) bool { return f.Blocks && f.Host == "" && f.Application == "" }))
}

// versionObstacles describes why the cluster cannot return to the earlier versions with the bundles of an apply.
func (r *Rollback) versionObstacles(a Apply, hosts map[string]facts.Host) []string {
	spec := *r.spec
	spec.KubernetesVersion = cmp.Or(r.Kubernetes(), a.Kubernetes)
	b, found := lists.Find(a.Bundles, func(b *bundle.Bundle) bool {
		return b.Kubernetes == spec.KubernetesVersion && b.Platform == a.Reference.Platform
	})
	if !found {
		return []string{"the store has no bundle for Kubernetes " + spec.KubernetesVersion}
	}
	state := upgrade.State{Cluster: &cluster.Cluster{Cluster: &spec}, Hosts: hosts, Bundles: a.Bundles}
	_, ofStage := state.Stage(b)
	_, ofVersions := state.CheckVersions(b, nil)
	return blockers(append(ofStage, ofVersions...))
}

func (r *Rollback) changedFiles(dir string) (reasons []string) {
	if r.inputs == nil {
		return nil
	}
	now := fileDigests(r.spec, dir)
	for _, path := range slices.Sorted(maps.Keys(r.inputs.Files)) {
		if now[path] != r.inputs.Files[path] {
			reasons = append(reasons, path+" has changed or is missing; restore it from version control")
		}
	}
	return reasons
}

func (r *Rollback) changedApplications(c *cluster.Cluster) []string {
	if r.inputs != nil && r.inputs.Applications != c.Applications.Digest() {
		return []string{"the files of manifests or charts have changed, or cannot be read"}
	}
	return nil
}

// Warnings names the inputs that the rollback uses as they are now, without knowing whether they have changed.
func (r *Rollback) Warnings() (warnings []string) {
	public, secret := inputFiles(r.spec)
	public = append(public,
		lists.Map(namedfiles.OfApplications(r.spec), func(f namedfiles.File) string { return f.Path })...)
	if r.inputs == nil && len(public) > 0 {
		warnings = append(warnings,
			r.String()+" has no digests, so these files may have changed: "+words.List(public, 10))
	}
	for _, field := range slices.Sorted(maps.Values(clusterfile.CommandsAndVariables(r.spec))) {
		if !strings.Contains(field, "rollout.") && field != "decryption.command" {
			secret = append(secret, field)
		}
	}
	if len(secret) > 0 {
		warnings = append(warnings, "secrets are not rolled back: "+words.List(secret, 10))
	}
	return warnings
}

// inputFiles returns the paths in a cluster file, except for SSH keys, manifests and charts. An entry of files is
// public if every user of a host can read it.
func inputFiles(spec *v1alpha1.Cluster) (public, secret []string) {
	readable := map[string]bool{}
	for _, pool := range spec.Scopes {
		for _, f := range pool.Files {
			readable[f.Source] = cluster.File{File: f}.Permissions()&0o004 != 0
		}
	}
	publicField := regexp.MustCompile(`\.(ca|certificate|policy|corefile|manifest|packageManagers\..*)$`)
	applications := namedfiles.OfApplications(spec)
	for _, f := range namedfiles.All(spec) {
		if readable[f.Path] || publicField.MatchString(f.Field) {
			public = lists.AppendNew(public, f.Path)
		} else if f.Field != "ssh.key" && !slices.Contains(applications, f) {
			secret = lists.AppendNew(secret, f.Path)
		}
	}
	return public, secret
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

// readInputs returns the inputs to record if the apply succeeds, or nil without a bundle.
func (a Apply) readInputs(c *cluster.Cluster) *history.Inputs {
	if a.Reference == nil {
		return nil
	}
	return &history.Inputs{Kubernetes: a.Kubernetes, Files: fileDigests(c.Cluster, a.Dir),
		Applications: c.Applications.Digest()}
}
