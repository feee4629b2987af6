// Package helm installs, upgrades and uninstalls Helm releases by running the bundle's helm. It reads the Secrets in
// which Helm stores releases directly, so that it can compare a release with the cluster without rendering its chart.
// It acts only on revisions that match their ownership record, and retains the volumes of the claims that it deletes.
package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
)

// maxChanges is the number of a release's changes that a plan lists.
const maxChanges = 200

// Release is a Helm release of a chart with given values. It is upgraded if the chart or the values change. Otherwise
// its objects are repaired from the stored manifest, so that generated passwords and certificates stay the same.
type Release struct {
	Runner
	Name      string `json:"name"`
	Namespace string `json:"namespace"`
	// Archive is the packaged chart.
	Archive []byte `json:"archive"`
	// Values holds all values as a JSON object. It may contain secrets.
	Values json.RawMessage `json:"values,omitempty"`
	// Timeout limits the wait for each hook.
	Timeout time.Duration `json:"timeout"`
	// Others lists the other charts in the cluster file.
	Others []string `json:"others,omitempty"`
	// Planned holds the changes that the plan showed, or is nil if there was no plan.
	Planned []resource.Change `json:"planned,omitzero"`
}

// Bound returns a copy that deletes a CustomResourceDefinition or a Namespace only if the plan showed it.
func (r Release) Bound(planned []resource.Change) resource.Resource {
	r.Planned = append([]resource.Change{}, planned...)
	return r
}

// ID is named after the namespace and the release: "default/web".
func (r Release) ID() resource.ID {
	return resource.ID{Kind: "release", Name: r.Namespace + "/" + r.Name}
}

func (r Release) entry() Entry { return Entry{Name: r.Name, Namespace: r.Namespace} }

// desired is the parsed content of a Release.
type desired struct {
	chart  *chart
	values map[string]any
	crds   []object
	// digest would let a reader verify guesses of a password, so it is stored only on the release's Secrets.
	digest string
}

func (r Release) parse() (want desired, err error) {
	if len(r.Values) > 0 && json.Unmarshal(r.Values, &want.values) != nil {
		return want, errors.New("the values are not a map")
	}
	want.values = kubeyaml.Merge(want.values, nil) // no values and empty values are the same
	if want.chart, err = readChart(r.Archive); err != nil {
		return want, err
	}
	want.digest = labelDigest(append([]byte(want.chart.digest), asJSON(want.values)...))
	want.crds, err = parseCRDs(want.chart.enabledCRDs(want.values), r.Name)
	return want, err
}

// redactor returns a redactor for the desired and the stored values.
func (r Release) redactor(want desired, stored storedRelease) redactor {
	values := append([]map[string]any{want.values, stored.Values}, stored.otherValues...)
	return newRedactor(want.chart.defaults, values...).sparing(r.Name, r.Namespace)
}

// Observe compares the release with the chart and the values, and its objects with the stored manifest. It records the
// changes as a list of resource.Change.
func (r Release) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	want, err := r.parse()
	if err != nil {
		return resource.Observed{State: resource.Present, Blocked: "invalid chart: " + kube.OneLine(err.Error())}, nil
	}

	c, err := r.Open(ctx, env)
	if r.NotCreatedYet(err) {
		return observation{changes: inputChanges(want, storedRelease{})}.observed(resource.Absent), nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	release, err := r.readState(ctx, c, r.entry())
	if err != nil {
		return resource.Observed{}, err
	}
	next := decide(release, want.digest)
	if next.action == refuse {
		return resource.Observed{State: resource.Present, Blocked: next.why}, nil
	}

	state := resource.Absent
	if len(release.history) > 0 {
		state = resource.Present
	}
	stored, err := readBase(ctx, c, release.history)
	if err != nil {
		return resource.Observed{}, err
	}

	var o observation
	o.addOwnership(release)
	if next.action == repair {
		err = r.observeDrift(ctx, c, &o, release.history.latest(), want, stored)
	} else {
		o.changes = append(o.changes, releaseChanges(release.history, next, want, stored)...)
		cmd := r.command(release, next.action, want, r.redactor(want, stored))
		err = r.observeRevision(ctx, env, c, &o, cmd, want, stored)
	}
	return o.observed(state), cmp.Or(err, ctx.Err())
}

// observeDrift adds the effects of a repair to o: the CRDs and objects that differ from the cluster, and a warning if
// the repair deletes data.
func (r Release) observeDrift(ctx context.Context, c *kube.Client, o *observation, latest revision, want desired,
	stored storedRelease) error {
	objects, err := releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest)
	if err != nil {
		return err
	}
	differences := append(r.crdDrift(ctx, c, want.crds), findDrift(ctx, c, objects, latest.modified())...)
	if err := o.addDifferences(differences, r.redactor(want, stored)); err != nil {
		return err
	}
	deleted, err := deletedByRepair(ctx, c, differences)
	if err != nil {
		return err
	}
	return o.warnOfLoss(ctx, c, deleted, "the repair of chart "+r.Name+" deletes ", "")
}

// observeRevision adds the effects of an installation or an upgrade to o. It previews them with a dry run of cmd if it
// can, and otherwise warns about all data that the upgrade could delete.
func (r Release) observeRevision(ctx context.Context, env *resource.Env, c *kube.Client, o *observation, cmd command,
	want desired, stored storedRelease) error {
	if err := o.addDifferences(r.crdDrift(ctx, c, want.crds), cmd.redactor); err != nil {
		return err
	}

	const advice = "To keep an object that leaves the chart, annotate it with " + policyAnnotation + "=keep"
	subject := "the " + cmd.verb + " of chart " + r.Name
	latest := cmd.release.history.latest()
	if !latest.status().unfinished() && r.installed(env) { // Helm refuses a dry run while a revision is unfinished
		p := r.preview(ctx, env, c, cmd, stored)
		o.addPreview(p)
		if p.err == nil {
			return o.warnOfLoss(ctx, c, p.deleted, subject+" deletes ", advice)
		}
	}
	// If Kubewright already attempted a revision with this chart and these values, an earlier plan has warned about it.
	if latest.Labels[digestLabel] == want.digest && !latest.manual() {
		return nil
	}

	// Without a preview, assume the worst case: a new revision that has no objects.
	worst, err := r.entry().deletedByRevision(ctx, c, upgrade, stored, storedRelease{})
	if err != nil {
		return err
	}
	return o.warnOfLoss(ctx, c, worst.all,
		subject+" cannot be previewed, and deletes these objects if they have left the chart: ", advice)
}

// observation collects what Observe reports.
type observation struct {
	changes            []resource.Change
	warnings, remedies []string
	note, blocked      string
}

// warn adds a warning. Each remedy starts a line, because it may end with a command.
func (o *observation) warn(warning string, remedies ...string) {
	o.warnings = append(o.warnings, warning)
	for _, remedy := range remedies {
		if remedy != "" && !slices.Contains(o.remedies, remedy) {
			o.remedies = append(o.remedies, remedy)
		}
	}
}

// addOwnership adds the record that a release inherits, and the Secrets that are ignored.
func (o *observation) addOwnership(s *releaseState) {
	if s.proof == inherited {
		o.changes = append(o.changes, resource.Change{What: "ownership record", New: "written",
			Why: "the stored cluster file declares the release"})
	}
	if len(s.ignored) > 0 {
		o.warn(fmt.Sprintf("release %s has Secrets that are ignored, because they are unreadable or copies: %s",
			s.path(), words.Join(s.ignored, kubeapi.MaxNames)),
			fmt.Sprintf("Helm cannot store revisions under their names. To delete them:\n  kubectl --namespace %s "+
				"delete secret %s", s.Namespace, strings.Join(s.ignored[:min(len(s.ignored), kubeapi.MaxNames)], " ")))
	}
}

// observed returns the observation as a resource.Observed. Of the changes beyond maxChanges, it lists the deletions and
// only counts the others.
func (o observation) observed(state resource.State) resource.Observed {
	if len(o.changes) > maxChanges {
		deletions := slices.DeleteFunc(slices.Clone(o.changes[maxChanges:]), func(c resource.Change) bool {
			return c.Action != resource.Delete
		})
		more := len(o.changes) - maxChanges - len(deletions)
		o.changes = append(o.changes[:maxChanges], deletions...)
		if more > 0 {
			o.changes = append(o.changes, resource.Change{What: words.Count(more, "more change")})
		}
	}
	return resource.Observed{State: state, Note: o.note, Warning: strings.Join(o.warnings, "; "),
		Remedy: strings.Join(o.remedies, "\n"), Blocked: o.blocked}.WithDetails(o.changes)
}

// addDifferences adds the objects that need a repair. It returns an error if the state of one is unknown.
func (o *observation) addDifferences(differences []difference, hide redactor) error {
	var skipped []string
	for _, d := range differences {
		switch {
		case d.err == nil:
			o.changes = append(o.changes, d.changes(hide)...)
		case d.webhookIsDown():
			skipped = append(skipped, d.name())
		case kube.IsInvalid(d.err) || kube.IsSchemaViolation(d.err) || kube.RefusalOf(d.err) != nil:
			o.blocked = cmp.Or(o.blocked, "the API server rejects "+d.failed(d.err, hide)+
				". Correct the chart, or change the object with kubectl")
		default:
			return requestError("comparing", d.object, d.err, hide)
		}
	}

	if len(skipped) > 0 {
		o.note = "not compared, because a webhook does not respond: " + words.Join(skipped, kubeapi.MaxNames)
	}
	return nil
}

// releaseChanges describes an installation or an upgrade without rendering the chart. The argument stored is the
// result of readBase.
func releaseChanges(h history, d decision, want desired, stored storedRelease) []resource.Change {
	changes := inputChanges(want, stored)
	latest := h.latest()
	switch {
	case d.why != "" && latest.status() != deployed:
		return slices.Insert(changes, 0, resource.Change{What: "status", Old: kube.OneLine(string(latest.status())),
			New: string(deployed), Why: d.why})
	case d.why != "" || len(changes) == 0:
		return slices.Insert(changes, 0, resource.Change{What: "revision", Old: strconv.Itoa(latest.number()),
			New: strconv.Itoa(latest.number() + 1), Why: cmp.Or(d.why, "the chart's files have changed")})
	}
	return changes
}

// inputChanges names the chart if its name or version changes, and the values that change.
func inputChanges(want desired, stored storedRelease) []resource.Change {
	var changes []resource.Change
	if was := stored.Chart.Metadata.title(); was != want.chart.title() {
		changes = append(changes, resource.Change{What: "chart", Old: kube.OneLine(was),
			New: kube.OneLine(want.chart.title())})
	}
	return append(changes, valueChanges("values", stored.Values, want.values)...)
}

// Diff lists the changes of the chart, the values and the objects.
func (r Release) Diff(o resource.Observed) []resource.Change {
	changes := resource.DetailsOf[[]resource.Change](o)
	if len(changes) == 0 && o.State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	return changes
}

// Apply applies the chart's CRDs, and then installs, upgrades or repairs the release. It never uninstalls or rolls
// back.
func (r Release) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	want, err := r.parse()
	if err != nil {
		return err
	}

	c, err := r.Open(ctx, env)
	if err != nil {
		return err
	}
	release, err := r.awaitIdle(ctx, env, c, r.entry())
	if err != nil {
		return err
	}
	next := decide(release, want.digest)
	if next.action == refuse {
		return resource.BlockedError{Reason: next.why}
	}

	// A release without history may be moving here from another namespace.
	if len(release.history) == 0 {
		if err := r.checkMoved(ctx, env, c); err != nil {
			return err
		}
	}

	// Record inherited or adopted revisions before anything changes.
	if err := release.save(ctx, c); err != nil {
		return err
	}
	if err := r.applyCRDs(ctx, env, c, want.crds); err != nil {
		return err
	}
	if next.action == repair {
		return r.repair(ctx, env, c, release.history.latest(), want)
	}
	return r.deploy(ctx, env, c, release, next.action, want)
}

// checkMoved returns an error if Kubewright still manages a release of this name in any namespace. It is called before
// a first installation, so such a release is in the namespace from which this one is moving.
func (r Release) checkMoved(ctx context.Context, env *resource.Env, c *kube.Client) error {
	known, err := r.knownReleases(ctx, env, c)
	if err != nil {
		return err
	}

	for _, e := range slices.DeleteFunc(known, func(e Entry) bool { return e.Name != r.Name }) {
		h, _, err := readHistory(ctx, c, e)
		if err != nil {
			return err
		}
		if h.latest().managed() {
			return fmt.Errorf("the release was not installed, because it has not been uninstalled from namespace %s yet",
				e.Namespace)
		}
	}
	return nil
}

// repair applies the objects that differ from the stored manifest, as Helm's field manager.
func (r Release) repair(ctx context.Context, env *resource.Env, c *kube.Client, latest revision, want desired) error {
	stored, err := readStored(ctx, c, latest)
	if err != nil {
		return err
	}
	objects, err := releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest)
	if err != nil {
		return err
	}

	differences := findDrift(ctx, c, objects, latest.modified())
	deleted, err := deletedByRepair(ctx, c, differences)
	if err != nil {
		return err
	}
	if err := volume.Retain(ctx, env, c, deleted); err != nil {
		return err
	}
	return applyDifferences(ctx, env, c, differences, r.Namespace, r.redactor(want, stored))
}
