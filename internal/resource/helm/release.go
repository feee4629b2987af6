// Package helm installs, upgrades and uninstalls Helm releases by running the bundle's helm. It reads the Secrets in
// which Helm stores releases directly, so that it can compare a release with the cluster without rendering its chart.
package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/ui/words"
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
}

// ID is named after the namespace and the release: "default/web".
func (r Release) ID() resource.ID {
	return resource.ID{Kind: "release", Name: r.Namespace + "/" + r.Name}
}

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
	want.values = overlay(want.values, nil) // no values and empty values are the same
	if want.chart, err = readChart(r.Archive); err != nil {
		return want, err
	}
	want.digest = labelDigest(append([]byte(want.chart.digest), asJSON(want.values)...))
	want.crds, err = parseCRDs(want.chart.enabledCRDs(want.values), r.Name)
	return want, err
}

// redactor returns a redactor for the desired and the stored values.
func (r Release) redactor(want desired, stored record) redactor {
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
		return observation{changes: inputChanges(want, record{})}.observed(resource.Absent), nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	h, err := readHistory(ctx, c, r.Namespace, r.Name)
	if err != nil {
		return resource.Observed{}, err
	}
	d, state := decide(h, want.digest), resource.Absent
	if d.action == refuse {
		return resource.Observed{State: resource.Present, Blocked: d.why}, nil
	}
	if len(h) > 0 {
		state = resource.Present
	}
	stored, err := readBase(ctx, c, h)
	if err != nil {
		return resource.Observed{}, err
	}
	var o observation
	differences := r.crdDrift(ctx, c, want.crds)
	if d.action == repair {
		objects, err := releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest)
		if err != nil {
			return resource.Observed{}, err
		}
		differences = append(differences, findDrift(ctx, c, objects, h.latest().modified())...)
	} else {
		o.changes = releaseChanges(h, d, want, stored)
	}
	if err := o.addDifferences(differences, r.redactor(want, stored)); err != nil {
		return resource.Observed{}, err
	}
	// Helm refuses a dry run while a revision is unfinished.
	unpreviewed := h.latest().status().unfinished()
	if d.action != repair && !unpreviewed && r.installed(env) {
		p := r.preview(ctx, env, c, d.action, want, stored)
		o.addPreview(p)
		unpreviewed = p.lacksKind()
	}
	if unpreviewed && h.latest().Labels[digestLabel] != want.digest { // otherwise an earlier plan covered this upgrade
		objects, _ := releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest) // invalid objects hold no data
		o.addRisk(r.Name, objects)
	}
	return o.observed(state), ctx.Err()
}

// observation collects what Observe reports.
type observation struct {
	changes                        []resource.Change
	note, warning, remedy, blocked string
}

func (o observation) observed(state resource.State) resource.Observed {
	if len(o.changes) > maxChanges {
		// Deletions are always listed.
		deletions := slices.DeleteFunc(slices.Clone(o.changes[maxChanges:]), func(c resource.Change) bool {
			return c.New != "absent" && c.New != string(uninstalled)
		})
		more := len(o.changes) - maxChanges - len(deletions)
		if o.changes = append(o.changes[:maxChanges], deletions...); more > 0 {
			o.changes = append(o.changes, resource.Change{What: words.Count(more, "more change")})
		}
	}
	return resource.Observed{State: state, Note: o.note, Warning: o.warning, Remedy: o.remedy,
		Blocked: o.blocked}.WithDetails(o.changes)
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
func releaseChanges(h history, d decision, want desired, stored record) []resource.Change {
	changes, latest := inputChanges(want, stored), h.latest()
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
func inputChanges(want desired, stored record) []resource.Change {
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
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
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
	h, err := r.awaitIdle(ctx, env, c, r.Namespace, r.Name)
	if err != nil {
		return err
	}
	d := decide(h, want.digest)
	if d.action == refuse {
		return resource.BlockedError{Reason: d.why}
	}
	if len(h) == 0 {
		if err := r.checkMoved(ctx, c); err != nil {
			return err
		}
	}
	if err := r.applyCRDs(ctx, env, c, want.crds); err != nil {
		return err
	}
	if d.action == repair {
		return r.repair(ctx, env, c, h.latest(), want)
	}
	return r.deploy(ctx, env, c, h, d.action, want)
}

// checkMoved returns an error if the release still exists in its previous namespace.
func (r Release) checkMoved(ctx context.Context, c *kube.Client) error {
	releases, err := managedReleases(ctx, c)
	if i := slices.IndexFunc(releases, func(other revision) bool { return other.release() == r.Name }); i >= 0 {
		return fmt.Errorf("the release was not installed, because it has not been uninstalled from namespace %s yet",
			releases[i].Namespace)
	}
	return err
}

// repair applies the objects that differ from the stored manifest, as Helm's field manager.
func (r Release) repair(ctx context.Context, env *resource.Env, c *kube.Client, latest revision, want desired) error {
	stored, err := readRecord(ctx, c, latest)
	if err != nil {
		return err
	}
	objects, err := releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest)
	if err != nil {
		return err
	}
	return applyDifferences(ctx, env, c, findDrift(ctx, c, objects, latest.modified()), r.Namespace,
		r.redactor(want, stored))
}
