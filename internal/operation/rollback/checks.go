package rollback

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// CheckFile refuses a rollback before any of its inputs is loaded. The local cluster file is in dir.
func (r *Target) CheckFile(local *v1alpha1.Cluster, dir string) error {
	return r.refuse(r.irreversible(r.Latest), r.unreviewed(local, dir), r.changedFiles(dir))
}

// CheckPlan refuses a rollback once its own apply holds the locks and has a plan.
func (r *Target) CheckPlan(a Change, log history.Log, p *plan.Plan) error {
	if now := log.Latest(); now.Number != r.Log.Latest().Number {
		return fmt.Errorf(`nothing was rolled back, because %s has changed the cluster; see "kubewright history"`,
			now.Run)
	}
	return r.refuse(r.changedApplications(a.Cluster), r.unverifiedChanges(a.Cluster, p), r.changedRuntimes(a),
		losses(p), blockers(p.Problems))
}

// CheckWithoutPlan refuses a rollback for all reasons that are known without its plan. The facts, bundles and
// applications are those of another apply.
func (r *Target) CheckWithoutPlan(local *v1alpha1.Cluster, a Change) error {
	return r.refuse(r.obstacles(r.Latest, local, a))
}

// CheckUndo returns an error if the rollback could not undo a failed apply.
func (r *Target) CheckUndo(a Change) error {
	if r.Current() || r.isAppliedBy(a) {
		return errors.New("the cluster already has the last healthy file")
	}
	return r.refuse(r.obstacles(a.Cluster.Cluster, a.Cluster.Cluster, a))
}

// isAppliedBy reports whether an apply has the same file and Kubernetes version as the rollback.
func (r *Target) isAppliedBy(a Change) bool {
	return bytes.Equal(r.File, a.File) && (r.Kubernetes() == "" || r.Kubernetes() == a.Bundle.Kubernetes)
}

// obstacles describes why a cluster that has the file latest cannot be rolled back with the file local.
func (r *Target) obstacles(latest, local *v1alpha1.Cluster, a Change) []string {
	return slices.Concat(r.irreversible(latest), r.unreviewed(local, a.Dir), r.changedFiles(a.Dir),
		r.changedApplications(a.Cluster), r.changedRuntimes(a), r.versionObstacles(a))
}

// CheckUnattended returns an error unless an automatic rollback could undo an apply that has not started. Besides the
// conditions of CheckUndo, the cluster must be unchanged since it was last healthy, and the plan must need no
// overrides and remove nothing that an apply cannot bring back.
func (r *Target) CheckUnattended(apply Change, p *plan.Plan) error {
	spec := apply.Cluster.Cluster
	if !r.Current() {
		const changed = "the cluster has changed since it was last healthy"
		// Suggest a rollback only if a later run applied another file or version, and a rollback could undo that.
		if r.Superseded() && r.CheckWithoutPlan(spec, apply) == nil {
			return errors.New(changed + `; run "kubewright rollback" first`)
		}
		return errors.New(changed)
	}
	if apply.UpgradesMinor() {
		return errors.New("a minor upgrade cannot be rolled back automatically")
	}
	if r.replacesBundle(apply) {
		return fmt.Errorf("a rollback could not undo this run, because the store no longer has bundle %s",
			r.Log.BundleRevisions())
	}

	overrides := lists.Map(p.Overridden(), func(f plan.Finding) string { return "the change needs " + f.Reason.Flag() })
	// Once the apply has run, its cluster file is both the local and the current one.
	err := r.refuse(r.obstacles(spec, spec, apply), r.unverifiedChanges(apply.Cluster, p), r.replacedRuntimes(spec),
		losses(p), overrides)
	if err != nil {
		return err
	}
	if r.isAppliedBy(apply) && slices.ContainsFunc(p.Steps, changesCluster) {
		return fmt.Errorf("a rollback could not undo this run, because the cluster file is the same as in %s, the "+
			"last healthy one", r)
	}
	return nil
}

// replacesBundle reports whether an apply installs another revision of the bundle that a rollback would use too.
func (r *Target) replacesBundle(apply Change) bool {
	installed := r.Log.BundleRevisions()
	return installed.Known() && r.Kubernetes() == apply.Bundle.Kubernetes && apply.Bundle.Revision != installed.Newest
}

// changesCluster reports whether a step changes more than Kubewright's own records.
func changesCluster(s plan.StepChange) bool {
	return len(s.Changes) > 0 && !stepname.IsBookkeeping(s.Name)
}

// replacedRuntimes returns a refusal that names the hosts to which the next file gives another container runtime, or
// nil. A rollback cannot undo that without deleting the new runtime's data.
func (r *Target) replacedRuntimes(next *v1alpha1.Cluster) []string {
	former := map[string]string{}
	for _, h := range r.Spec.Hosts {
		former[h.Name] = r.Spec.RuntimeOf(h).Name
	}

	var hosts []string
	for _, h := range next.Hosts {
		if runtime, found := former[h.Name]; found && runtime != next.RuntimeOf(h).Name {
			hosts = append(hosts, h.Name)
		}
	}
	if hosts == nil {
		return nil
	}
	return []string{"the container runtime of " + hostrange.Format(hosts) + " would change"}
}

// CheckProtection returns an error if the rollback of a plan may remove an add-on, and would need the cluster's name.
func (r *Target) CheckProtection(c *v1alpha1.Cluster, p *plan.Plan) error {
	if !r.Log.DeletionProtection && !isProtected(c) {
		return nil
	}
	for _, s := range p.Steps {
		for _, change := range s.Changes {
			if change.Resource.Kind == (objectset.Recorded{}).ID().Kind { // a component gains objects
				return fmt.Errorf("deletionProtection is on, and a rollback would remove what the step %q adds; "+
					"to allow that, pass --yes --cluster %s", s.Name, c.Name)
			}
		}
	}
	return nil
}

// Refusal lists the reasons why a rollback does not start.
type Refusal struct {
	target  string
	reasons []string
}

func (e *Refusal) Error() string {
	return "cannot roll back to " + e.target + ":\n  " + strings.Join(words.Truncate(e.reasons, 10), "\n  ")
}

func (r *Target) refuse(reasons ...[]string) error {
	if all := slices.Concat(reasons...); len(all) > 0 {
		return &Refusal{r.String(), all}
	}
	return nil
}

// irreversible describes the differences from the current cluster file that a rollback never undoes.
func (r *Target) irreversible(current *v1alpha1.Cluster) (reasons []string) {
	fixedParts := func(c *v1alpha1.Cluster) map[string]any {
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

	inTarget := fixedParts(r.Spec)
	inCurrent := fixedParts(current)
	for _, name := range slices.Sorted(maps.Keys(inTarget)) {
		if !reflect.DeepEqual(inTarget[name], inCurrent[name]) {
			reasons = append(reasons, name+" differ")
		}
	}
	return reasons
}

// changedRuntimes returns a refusal that names the hosts that have finished a change of runtime, or nil. A rollback
// would delete the new runtime's data, which may include the user's by now. It uses the hosts' facts and not the
// history, because an apply that failed on one host may have changed the runtime of others.
func (r *Target) changedRuntimes(apply Change) []string {
	var changed []string
	for _, h := range r.Spec.Hosts {
		f := apply.Hosts[h.Name]
		current := f.Kubernetes.Runtime
		differs := current != "" && current != r.Spec.RuntimeOf(h).Name
		// A Docker that the user installed is never removed.
		keepsData := current == v1alpha1.Docker && f.Docker.External
		changeFinished := !f.HasFormerRuntime()
		if differs && !keepsData && changeFinished {
			changed = append(changed, h.Name)
		}
	}

	if changed == nil {
		return nil
	}
	return []string{"the container runtime of " + hostrange.Format(changed) +
		" has changed, and its images, containers and volumes would be deleted"}
}

// unknownRuntimes warns about the unreachable and skipped hosts to which a later revision gave another runtime. They
// do not block the rollback: if one returns during the run, the engine refuses the unannounced change of its runtime.
func (r *Target) unknownRuntimes(apply Change) []string {
	unobserved := map[string]string{} // the runtime to return to, for each host without facts
	for _, h := range r.Spec.Hosts {
		if _, observed := apply.Hosts[h.Name]; !observed {
			unobserved[h.Name] = r.Spec.RuntimeOf(h).Name
		}
	}

	var hosts []string
	for _, later := range r.Later {
		for _, h := range later.Hosts {
			if former, found := unobserved[h.Name]; found && later.RuntimeOf(h).Name != former {
				hosts = append(hosts, h.Name)
				delete(unobserved, h.Name) // name each host once
			}
		}
	}

	if hosts == nil {
		return nil
	}
	return []string{"the container runtime of " + hostrange.Format(hosts) + " may have changed, and is not rolled " +
		"back. A later apply of this file would delete the new runtime's images, containers and volumes there; " +
		`run "kubewright plan" first`}
}

// losses describes what a plan removes that another apply cannot bring back.
func losses(p *plan.Plan) (reasons []string) {
	for _, s := range p.Removals() {
		if s.Kind != resource.SubjectAddon { // an apply can install an add-on again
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
		func(f plan.Finding) bool { return f.Blocks() && f.Host == "" && f.Application == "" }))
}

// versionObstacles describes why the cluster cannot return to the earlier versions with the bundles of an apply.
func (r *Target) versionObstacles(apply Change) []string {
	if r.Kubernetes() == "" && changesVersion(apply) {
		return []string{"it does not record its Kubernetes version"}
	}

	spec := *r.Spec
	spec.KubernetesVersion = cmp.Or(r.Kubernetes(), apply.Bundle.Kubernetes)
	earlierBundle, found := lists.Find(apply.Bundles, func(b *bundle.Bundle) bool {
		return b.Kubernetes == spec.KubernetesVersion && b.Platform == apply.Bundle.Platform
	})
	if !found {
		return []string{"the store has no bundle for Kubernetes " + spec.KubernetesVersion}
	}

	// Run the version checks of an upgrade as if the earlier file were being applied.
	apply.Cluster = &cluster.Cluster{Cluster: &spec}
	_, stageFindings := apply.Stage(earlierBundle)
	apply.RollingBack = true
	_, versionFindings := apply.CheckVersions(earlierBundle, r.Log)
	return blockers(append(stageFindings, versionFindings...))
}

// changesVersion reports whether a reachable API server or kubelet lacks the Kubernetes version of an apply.
func changesVersion(a Change) bool {
	versions := lists.Map(a.Servers(), func(s upgrade.Server) string { return s.Version })
	for _, h := range a.Hosts {
		versions = append(versions, h.Kubernetes.KubeletVersion)
	}
	return slices.ContainsFunc(versions, func(v string) bool { return v != "" && v != a.Bundle.Kubernetes })
}
