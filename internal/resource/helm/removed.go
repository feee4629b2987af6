package helm

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/ui/words"
)

const (
	// uninstallTimeout limits the wait for each of a removed release's hooks.
	uninstallTimeout = 5 * time.Minute
	// maxLosses is the number of objects that a warning about lost data names.
	maxLosses = 20
	claimKind = "PersistentVolumeClaim"
)

// Removed uninstalls Kubewright's releases that the cluster file no longer lists.
type Removed struct {
	Runner
	// Keep maps the name of each release in the cluster file to its namespace. An empty namespace matches all.
	Keep map[string]string `json:"keep,omitempty"`
	// Spare is the bundle's helm, which is installed for the duration of Apply if the host has none. It is nil if the
	// bundle has no helm. BundleCommand then is the command that adds it.
	Spare         *files.Program `json:"spare,omitempty"`
	BundleCommand string         `json:"bundleCommand,omitempty"`
}

// ID is the same for all clusters.
func (Removed) ID() resource.ID { return resource.ID{Kind: "releases", Name: "removed"} }

// keeps reports whether the cluster file lists a release.
func (r Removed) keeps(latest revision) bool {
	namespace, listed := r.Keep[latest.release()]
	return listed && (namespace == "" || namespace == latest.Namespace)
}

// orphan is a release to uninstall.
type orphan struct {
	latest revision
	record
}

// orphans returns the releases to uninstall. The newest come first, because they may depend on older ones.
func (r Removed) orphans(ctx context.Context, c *kube.Client) ([]orphan, error) {
	releases, err := managedReleases(ctx, c)
	if err != nil {
		return nil, err
	}
	var all []orphan
	for _, labeled := range slices.DeleteFunc(releases, r.keeps) {
		h, err := readHistory(ctx, c, labeled.Namespace, labeled.release())
		if err != nil {
			return nil, err
		}
		if o := (orphan{latest: h.latest()}); o.latest.managed() { // a later revision may have another owner
			if o.record, err = readRecord(ctx, c, o.latest); err != nil {
				return nil, err
			}
			all = append(all, o)
		}
	}
	slices.SortStableFunc(all, func(a, b orphan) int { return b.Info.FirstDeployed.Compare(a.Info.FirstDeployed.Time) })
	return all, nil
}

// Observe finds the releases to uninstall, and warns about their data. It records the changes as a list of
// resource.Change. A cluster without such releases costs one request, and a new cluster none.
func (r Removed) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if r.New {
		return resource.Observed{State: resource.Absent}, nil
	}
	c, err := r.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	orphans, err := r.orphans(ctx, c)
	if err != nil || len(orphans) == 0 {
		return resource.Observed{State: resource.Present}, err
	}
	o := observation{remedy: "Back up any data first, or restore the entry in the cluster file"}
	var warnings, names []string
	for _, each := range orphans {
		name := each.latest.Namespace + "/" + each.latest.release()
		change := resource.Change{What: "release " + name, Old: kube.OneLine(each.Chart.Metadata.title()),
			New: string(uninstalled), Why: "no longer in the cluster file", Action: resource.Delete,
			Removes: []resource.Subject{{Kind: resource.SubjectChart, Name: each.latest.release()}}}
		if to := r.Keep[each.latest.release()]; to != "" {
			change.Why = "its namespace changes, so it is installed anew in " + to
		}
		effects, err := each.effects(ctx, c)
		if err != nil {
			return resource.Observed{}, err
		}
		o.changes, names = append(o.changes, change), append(names, name)
		warnings = append(warnings, fmt.Sprintf("release %s will be uninstalled (%s)%s", name, change.Why, effects))
	}
	o.warning = strings.Join(warnings, "; ")
	if r.Spare == nil && !r.installed(env) {
		o = observation{blocked: fmt.Sprintf("cannot uninstall %s, because the bundle does not contain helm. Add it "+
			"with %s", words.Join(names, kubeapi.MaxNames), r.BundleCommand)}
	}
	return o.observed(resource.Present), nil
}

// effects describes the data that an uninstall deletes or leaves, as a suffix for a warning.
func (o orphan) effects(ctx context.Context, c *kube.Client) (string, error) {
	// A failed revision may contain objects that the API server rejected. They must not prevent the uninstall.
	objects, _ := releaseObjects(ctx, c, o.latest.Namespace, o.latest.release(), o.Manifest)
	var lost, left []string
	for _, each := range objects {
		claims, err := claimsOf(ctx, c, each)
		if err != nil {
			return "", kubeapi.MarkTransient(fmt.Errorf("listing the volume claims of %s: %w", each.name(), err))
		}
		namespaceGoes := slices.ContainsFunc(objects, func(n object) bool {
			return n.ref() == kube.NamespaceRef(each.GetNamespace()) && !n.kept()
		})
		switch {
		case namespaceGoes || !each.kept() && (each.GetKind() == claimKind || deletesClaims(each)):
			lost = append(lost, claims...)
		case len(claims) > 0:
			left = append(left, claims...)
		case !each.kept() && lossOf(each) != "":
			lost = append(lost, lossOf(each))
		}
	}
	var text string
	if len(lost) > 0 {
		text += "; this deletes " + words.Join(lost, maxLosses)
	}
	if len(left) > 0 {
		text += "; this leaves " + words.Join(left, maxLosses)
	}
	return text, nil
}

// lossOf describes the data that is lost with an object, or returns "" if it holds none.
func lossOf(o object) string {
	switch o.GetKind() {
	case claimKind, "PersistentVolume":
		return o.name()
	case crdKind, "Namespace":
		return o.name() + " with all its objects"
	}
	if deletesClaims(o) {
		return o.name() + " with its volume claims"
	}
	return ""
}

// deletesClaims reports whether an object is a StatefulSet whose volume claims are deleted with it.
func deletesClaims(o object) bool {
	return lookUp(o.Object, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted") == "Delete"
}

// claimsOf names the object if it is a volume claim, and the existing claims of a StatefulSet.
func claimsOf(ctx context.Context, c *kube.Client, o object) ([]string, error) {
	if o.GetKind() == claimKind {
		return []string{o.name()}, nil
	}
	templates, _ := lookUp(o.Object, "spec", "volumeClaimTemplates").([]any)
	if o.GetKind() != "StatefulSet" || len(templates) == 0 {
		return nil, nil
	}
	of := kube.Ref{APIVersion: "v1", Kind: claimKind, Namespace: o.GetNamespace()}
	claims, err := c.ListMetadata(ctx, of, kube.Query{})
	var names []string
	for _, t := range templates {
		prefix := fmt.Sprintf("%v-%s-", lookUp(t, "metadata", "name"), o.GetName())
		pattern := regexp.MustCompile("^" + regexp.QuoteMeta(prefix) + `\d+$`)
		for _, claim := range claims {
			if of.Name = claim.Name; pattern.MatchString(claim.Name) {
				names = append(names, of.String())
			}
		}
	}
	return names, err
}

// Diff lists the releases to uninstall.
func (Removed) Diff(o resource.Observed) []resource.Change {
	return resource.DetailsOf[[]resource.Change](o)
}

// Apply uninstalls the releases. It stops at the first failure, because that release may need the remaining ones.
func (r Removed) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) (err error) {
	c, err := r.Open(ctx, env)
	if err != nil {
		return err
	}
	orphans, err := r.orphans(ctx, c)
	if err != nil {
		return err
	}
	if r.Spare != nil {
		// This also removes the copy that an interrupted run has left.
		defer func() { err = errors.Join(err, r.Spare.Undo(ctx, env, resource.Observed{State: resource.Absent})) }()
		if !r.installed(env) {
			if err := resource.Ensure(ctx, env, *r.Spare); err != nil {
				return err
			}
			r.Program = r.Spare.Path
		}
	}
	for _, o := range orphans {
		if err := r.uninstall(ctx, env, c, o.latest.Namespace, o.latest.release()); err != nil {
			return fmt.Errorf("release %s/%s: %w", o.latest.Namespace, o.latest.release(), err)
		}
	}
	return nil
}

func (r Removed) uninstall(ctx context.Context, env *resource.Env, c *kube.Client, namespace, name string) error {
	h, err := r.awaitIdle(ctx, env, c, namespace, name)
	if err != nil || len(h) == 0 {
		return err
	}
	if why := refusal(h.latest()); why != "" {
		return resource.BlockedError{Reason: why}
	}
	stored, err := readRecord(ctx, c, h.latest())
	if err != nil {
		return err
	}
	manifest, err := withoutUnserved(ctx, c, stored.Manifest)
	if err != nil {
		return err
	}
	cmd := command{verb: "uninstall", namespace: namespace, release: name, limit: uninstallTimeout + extraTime,
		flags: []string{"--timeout=" + uninstallTimeout.String()}, redactor: stored.redactor().sparing(name, namespace)}
	claim := r.claim(env.Kernel.Now().Add(cmd.limit))
	if err := editRevision(ctx, c, h.latest(), edit{labels: claim, manifest: &manifest}); err != nil {
		return err
	}
	env.ReportProgress("helm uninstall " + name)
	if _, err := r.run(ctx, env, c, cmd); err != nil {
		return fmt.Errorf("%w. For details, run: helm --namespace %s uninstall %s --debug", err, namespace, name)
	}
	return nil
}
