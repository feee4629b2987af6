package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/ui/words"
)

// renderTime limits a dry run of helm.
const renderTime = time.Minute

// generated is the placeholder for content that differs in each rendering.
const generated = "(generated)"

// preview describes the effect of an installation or an upgrade on the objects.
type preview struct {
	release string
	changes []resource.Change
	// rejected describes the changes that the API server would reject.
	rejected []string
	// lost names the deleted objects that hold data.
	lost []string
	// err is the reason why there is no preview.
	err error
}

// preview renders the chart with a dry run of helm, and compares the result with the cluster. It renders twice to
// recognize generated content, which would make each plan differ from the last.
func (r Release) preview(ctx context.Context, env *resource.Env, c *kube.Client, a action, want desired,
	stored record) preview {
	p := r.previewOnce(ctx, env, c, a, want, stored)
	if p.err != nil || len(p.changes) == 0 {
		return p
	}
	second := r.previewOnce(ctx, env, c, a, want, stored)
	if second.err != nil {
		return second
	}
	p.changes = stableChanges(p.changes, second.changes)
	return p
}

func (r Release) previewOnce(ctx context.Context, env *resource.Env, c *kube.Client, a action, want desired,
	stored record) preview {
	p, hide := preview{release: r.Name}, r.redactor(want, stored)
	var objects, old []object
	if objects, p.err = r.render(ctx, env, c, r.command(a, want, hide)); p.err != nil {
		return p
	}
	if old, p.err = releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest); p.err != nil {
		return p
	}
	for _, d := range compareEach(objects, func(o object) difference { return compareObject(ctx, c, o) }) {
		if d.err != nil && !d.webhookIsDown() {
			p.rejected = append(p.rejected, d.failed(d.err, hide))
		}
		p.changes = append(p.changes, d.changes(hide)...)
	}
	for _, o := range old {
		if slices.ContainsFunc(objects, o.sameAs) || !upgradeDeletes(ctx, c, o) {
			continue
		}
		p.changes = append(p.changes, resource.Change{What: o.name(), Old: "present", New: "absent",
			Why: "no longer in the chart", Action: resource.Delete})
		if loss := lossOf(o); loss != "" {
			p.lost = append(p.lost, loss)
		}
	}
	return p
}

// upgradeDeletes reports whether an upgrade may delete an object that has left the chart. Unlike an uninstall, it takes
// the resource policy from the live object, and accepts only the exact word.
func upgradeDeletes(ctx context.Context, c *kube.Client, o object) bool {
	live, err := c.Get(ctx, o.ref())
	if err != nil {
		return !kube.IsNotFound(err)
	}
	return live.GetAnnotations()[policyAnnotation] != "keep"
}

// render returns the objects that a helm command would apply.
func (r Release) render(ctx context.Context, env *resource.Env, c *kube.Client, cmd command) ([]object, error) {
	cmd.flags, cmd.limit = append(cmd.flags, "--dry-run=server", "--output=json"), renderTime
	out, err := r.run(ctx, env, c, cmd)
	if err != nil {
		return nil, err
	}
	var rendered record
	if json.Unmarshal([]byte(out), &rendered) != nil {
		return nil, errors.New("the output of helm is not valid JSON")
	}
	return releaseObjects(ctx, c, r.Namespace, r.Name, rendered.Manifest)
}

// stableChanges returns the changes of two renderings, with a placeholder wherever they differ.
func stableChanges(first, second []resource.Change) []resource.Change {
	var stable []resource.Change
	unmatched := false
	for _, c := range first {
		switch i := slices.IndexFunc(second, func(other resource.Change) bool { return other.What == c.What }); {
		case i < 0:
			unmatched = true
		case reflect.DeepEqual(c, second[i]):
			stable = append(stable, c)
		default:
			stable = append(stable, resource.Change{What: c.What, Old: resource.Hidden, New: generated,
				Disturbs: c.Disturbs})
		}
	}
	if unmatched {
		stable = append(stable, resource.Change{What: "objects or fields with random names", New: generated})
	}
	return stable
}

// lacksKind reports whether the preview failed because the API server does not serve a kind.
func (p preview) lacksKind() bool {
	return p.err != nil && strings.Contains(p.err.Error(), "no matches for kind")
}

// addRisk warns that an upgrade without a preview may delete the objects of the stored manifest that hold data.
func (o *observation) addRisk(release string, objects []object) {
	var losses []string
	for _, each := range objects {
		if loss := lossOf(each); loss != "" && !each.kept() {
			losses = append(losses, loss)
		}
	}
	if len(losses) > 0 {
		o.warning = fmt.Sprintf("the upgrade of chart %s cannot be previewed, and deletes these objects if they have "+
			"left the chart: %s", release, words.Join(losses, maxLosses))
		o.remedy = protectData
	}
}

const protectData = "Back up the data first, or annotate these objects with " + policyAnnotation + "=keep"

// addPreview adds a preview to the plan. Its failures never block, because hooks and the entries that are applied
// earlier may remove their cause.
func (o *observation) addPreview(p preview) {
	o.changes = append(o.changes, p.changes...)
	var warnings []string
	switch {
	case p.lacksKind():
		o.note = cmp.Or(o.note, "the objects cannot be previewed, because a CustomResourceDefinition is not installed")
	case p.err != nil:
		warnings = append(warnings, fmt.Sprintf("the dry run of chart %s failed: %v", p.release, p.err))
	case len(p.rejected) > 0:
		warnings = append(warnings, fmt.Sprintf("the dry run of chart %s failed for %s", p.release,
			strings.Join(words.Truncate(p.rejected, kubeapi.MaxNames), "; ")))
	}
	if len(warnings) > 0 {
		o.remedy = "Correct the chart or its values, unless an earlier step or a hook removes the cause"
	}
	if len(p.lost) > 0 {
		warnings = append(warnings, fmt.Sprintf("the upgrade of chart %s deletes %s", p.release,
			words.Join(p.lost, maxLosses)))
		o.remedy = cmp.Or(o.remedy, protectData)
	}
	o.warning = strings.Join(warnings, "; ")
}
