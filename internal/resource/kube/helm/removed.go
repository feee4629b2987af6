package helm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
)

// uninstallTimeout limits the wait for each of a removed release's hooks.
const uninstallTimeout = 5 * time.Minute

// Removed uninstalls the recorded releases that the cluster file no longer lists.
type Removed struct {
	Runner
	// Keep maps the name of each release in the cluster file to its namespace. An empty namespace matches all.
	Keep map[string]string `json:"keep,omitempty"`
	// Unreadable names the entries that could not be read. Nothing is uninstalled then, because one of them may be
	// meant to replace a release.
	Unreadable []string `json:"unreadable,omitempty"`
	// Planned holds the changes that the plan showed. Unless it is nil, no other release is uninstalled.
	Planned []resource.Change `json:"planned,omitzero"`
	// Spare is the bundle's helm, which is installed for the duration of Apply if the host has none. It is nil if the
	// bundle has no helm. BundleCommand then is the command that adds it.
	Spare         *files.Program `json:"spare,omitempty"`
	BundleCommand string         `json:"bundleCommand,omitempty"`
}

// ID is the same for all clusters.
func (Removed) ID() resource.ID { return resource.ID{Kind: "releases", Name: "removed"} }

// Bound returns a copy that uninstalls only the releases among the planned changes.
func (r Removed) Bound(planned []resource.Change) resource.Resource {
	r.Planned = append([]resource.Change{}, planned...)
	return r
}

// unplanned reports whether a plan was made that does not uninstall a release.
func (r Removed) unplanned(e Entry) bool {
	return r.Planned != nil &&
		!slices.ContainsFunc(r.Planned, func(c resource.Change) bool { return c.What == e.changeName() })
}

// changeName identifies the uninstall of a release in a plan.
func (e Entry) changeName() string { return "release " + e.path() }

// keeps reports whether the cluster file lists a release.
func (r Removed) keeps(e Entry) bool {
	namespace, listed := r.Keep[e.Name]
	return listed && (namespace == "" || namespace == e.Namespace)
}

// orphan is a release to uninstall, with the content of its latest revision.
type orphan struct {
	Entry
	stored storedRelease
}

// leftovers sorts the known releases that the cluster file no longer lists.
type leftovers struct {
	// orphans starts with the newest releases, because they may depend on older ones.
	orphans []orphan
	// ended lists the releases that a user has uninstalled or taken over. Only their records are deleted.
	ended []Entry
	// held explains why each of the other releases stays.
	held []heldRelease
}

type heldRelease struct{ warning, remedy string }

// leftovers finds the known releases that the cluster file no longer lists, and sorts them into three groups: orphans
// are to be uninstalled, ended releases only need their ownership record deleted, and held releases must stay. It omits
// an uninstall that the plan did not show.
func (r Removed) leftovers(ctx context.Context, env *resource.Env, c *kube.Client) (result leftovers, err error) {
	known, err := r.knownReleases(ctx, env, c)
	if err != nil {
		return result, err
	}

	for _, e := range slices.DeleteFunc(known, r.keeps) {
		warning := "release " + e.path() + " is no longer in the cluster file, but is not uninstalled"
		switch state, err := r.readState(ctx, c, e); {
		case err != nil:
			return result, err
		case !state.history.latest().managed(): // a user has uninstalled the release or taken it over
			if len(state.record.Revisions) > 0 {
				result.ended = append(result.ended, e)
			}
		case state.proof == unproven: // it has revisions that Kubewright did not record
			result.held = append(result.held, heldRelease{warning: warning, remedy: "Cause: " + state.refusal()})
		case len(r.Unreadable) > 0: // an unreadable entry of the cluster file may be meant to replace this release
			result.held = append(result.held, heldRelease{warning: warning,
				remedy: "First correct the entries that cannot be read: " + words.Join(r.Unreadable, kubeapi.MaxNames)})
		case r.unplanned(e): // the plan did not show this uninstall
		default:
			stored, err := readStored(ctx, c, state.history.latest())
			if err != nil {
				return result, err
			}
			result.orphans = append(result.orphans, orphan{Entry: e, stored: stored})
		}
	}

	// The newest releases go first, because they may depend on older ones.
	slices.SortStableFunc(result.orphans, func(a, b orphan) int {
		return b.stored.Info.FirstDeployed.Compare(a.stored.Info.FirstDeployed.Time)
	})
	return result, nil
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
	unlisted, err := r.leftovers(ctx, env, c)
	if err != nil {
		return resource.Observed{}, err
	}

	var o observation
	for _, e := range unlisted.ended {
		o.changes = append(o.changes, resource.Change{What: "ownership record of release " + e.path(), Old: "written",
			Why: "the release was uninstalled or handed over, or is unreadable"})
	}

	for _, held := range unlisted.held { // these releases must stay installed
		o.warn(held.warning, held.remedy)
	}

	var names []string
	for _, release := range unlisted.orphans {
		if err := o.addUninstall(ctx, c, release, r.Keep[release.Name]); err != nil {
			return resource.Observed{}, err
		}
		names = append(names, release.path())
	}

	// An uninstall needs either the bundle's helm (r.Spare) or the host's.
	if len(names) > 0 && r.Spare == nil && !r.installed(env) {
		o = observation{blocked: fmt.Sprintf("cannot uninstall %s, because the bundle does not contain helm. Add it "+
			"with %s", words.Join(names, kubeapi.MaxNames), r.BundleCommand)}
	}
	return o.observed(resource.Present), nil
}

// addUninstall adds an uninstall, with the data that it deletes and leaves. The argument movesTo is the release's new
// namespace, if it has one.
func (o *observation) addUninstall(ctx context.Context, c *kube.Client, release orphan, movesTo string) error {
	deleted, err := release.deletedByUninstall(ctx, c, release.stored)
	if err != nil {
		return err
	}
	claims, err := volume.Find(ctx, c, deleted)
	if err != nil {
		return err
	}
	keptClaims, err := release.claimsExcept(ctx, c, claims)
	if err != nil {
		return err
	}

	change := resource.Change{What: release.changeName(),
		Old: kube.OneLine(release.stored.Chart.Metadata.title()),
		New: string(uninstalled), Why: "no longer in the cluster file", Action: resource.Delete,
		Removes: append(removedCRDs(deleted...), resource.Subject{Kind: resource.SubjectChart, Name: release.Name})}
	if movesTo != "" {
		change.Why = "its namespace changes, so it is installed anew in " + movesTo
	}
	warning := fmt.Sprintf("%s will be uninstalled (%s)", change.What, change.Why)
	if lost := describeLoss(deleted, claims); lost != "" {
		warning += "; this deletes " + lost
	}

	if len(keptClaims) > 0 {
		warning += "; this leaves " + words.Join(words.Strings(keptClaims), maxLosses)
		if release.stored.hasDeleteHooks() {
			warning += " (volumes are set to Retain, because the release's hooks may delete claims)"
		}
	}
	o.changes = append(o.changes, change)
	o.warn(warning, "To keep a release, restore its entry in the cluster file", claims.Remedy())
	return nil
}

// claimsExcept returns the PersistentVolumeClaims of the release's objects, without those in except.
func (o orphan) claimsExcept(ctx context.Context, c *kube.Client, except volume.Claims) (refs []kube.Ref, err error) {
	objects, err := o.locate(ctx, c, o.stored.Manifest)
	if err != nil {
		return nil, err
	}

	for _, located := range objects {
		claims, err := volume.ClaimsOf(ctx, c, located.Unstructured)
		if err != nil {
			return nil, err
		}
		for _, ref := range claims {
			if !slices.ContainsFunc(except, func(c volume.Claim) bool { return c.Ref() == ref }) {
				refs = append(refs, ref)
			}
		}
	}
	return refs, nil
}

// hasDeleteHooks reports whether an uninstall runs hooks, whose Jobs often delete the claims of StatefulSets.
func (s storedRelease) hasDeleteHooks() bool { return len(s.hookManifests("delete")) > 0 }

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
	unlisted, err := r.leftovers(ctx, env, c)
	if err != nil {
		return err
	}

	// These releases were uninstalled or taken over by a user, so only their ownership records are deleted.
	for _, e := range unlisted.ended {
		if err := r.forget(ctx, c, e); err != nil {
			return err
		}
	}

	// r.Spare is the bundle's helm. A host without helm gets it for the duration of this call.
	if r.Spare != nil {
		// This also removes the copy that an interrupted run has left.
		defer func() { err = errors.Join(err, r.Spare.Undo(ctx, env, resource.Observed{State: resource.Absent})) }()
		if len(unlisted.orphans) > 0 && !r.installed(env) {
			if err := resource.Ensure(ctx, env, *r.Spare); err != nil {
				return err
			}
			r.Program = r.Spare.Path
		}
	}

	for _, o := range unlisted.orphans {
		if err := r.uninstall(ctx, env, c, o.Entry); err != nil {
			return fmt.Errorf("release %s: %w", o.path(), err)
		}
	}
	return nil
}

// uninstall runs "helm uninstall" for a release and deletes its ownership record. It first sets the volumes of the
// claims that may be deleted to Retain.
func (r Removed) uninstall(ctx context.Context, env *resource.Env, c *kube.Client, e Entry) error {
	state, err := r.awaitIdle(ctx, env, c, e)
	if err != nil {
		return err
	}
	if len(state.history) == 0 { // only the ownership record is left
		return r.forget(ctx, c, e)
	}
	if why := state.refusal(); why != "" {
		return resource.BlockedError{Reason: why}
	}
	// Record inherited or adopted revisions, because helm is allowed to read only recorded ones.
	if err := state.save(ctx, c); err != nil {
		return err
	}

	stored, err := readStored(ctx, c, state.history.latest())
	if err != nil {
		return err
	}
	manifest, err := withoutUnserved(ctx, c, stored.Manifest)
	if err != nil {
		return err
	}

	deleted, err := e.deletedByUninstall(ctx, c, stored)
	if err != nil {
		return err
	}

	if stored.hasDeleteHooks() { // a hook may delete any of the release's claims
		claims, err := orphan{Entry: e, stored: stored}.claimsExcept(ctx, c, nil)
		if err != nil {
			return err
		}
		deleted = append(deleted, claims...)
	}

	if err := volume.Retain(ctx, env, c, deleted); err != nil {
		return err
	}
	cmd := command{verb: "uninstall", release: state, limit: uninstallTimeout + extraTime,
		flags:    []string{"--timeout=" + uninstallTimeout.String()},
		redactor: stored.redactor().sparing(e.Name, e.Namespace)}
	// Tell other hosts that helm is about to run, and store the manifest without the unserved kinds, which Helm would
	// refuse to uninstall.
	claim := r.claim(env.Kernel.Now().Add(cmd.limit))
	if err := state.editRevision(ctx, c, state.history.latest(), edit{labels: claim, manifest: &manifest}); err != nil {
		return err
	}

	env.ReportProgress("helm uninstall " + e.Name)
	if _, err := r.run(ctx, env, c, cmd); err != nil {
		return fmt.Errorf("%w. For details, run: helm --namespace %s uninstall %s --debug", err, e.Namespace, e.Name)
	}
	return r.forget(ctx, c, e)
}
