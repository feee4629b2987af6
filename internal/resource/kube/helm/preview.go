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

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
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
	// deleted lists all objects that would be deleted.
	deleted []kube.Ref
	// err is the reason why there is no preview.
	err error
}

// preview renders the chart with a dry run of helm, and compares the result with the cluster. It renders twice to
// recognize generated content, which would make each plan differ from the last.
func (r Release) preview(ctx context.Context, env *resource.Env, c *kube.Client, cmd command,
	stored storedRelease) preview {
	p := r.previewOnce(ctx, env, c, cmd, stored)
	if p.err != nil || len(p.changes) == 0 {
		return p
	}
	second := r.previewOnce(ctx, env, c, cmd, stored)
	if second.err != nil {
		return second
	}
	p.changes = stableChanges(p.changes, second.changes)
	return p
}

// previewOnce renders the chart with one dry run, and returns the changes to live objects and the deletions. stored is
// the revision that an upgrade replaces. A failure is returned in the field err.
func (r Release) previewOnce(ctx context.Context, env *resource.Env, c *kube.Client, cmd command,
	stored storedRelease) preview {
	p := preview{release: r.Name}
	hide := cmd.redactor
	var next storedRelease
	next, p.err = r.render(ctx, env, c, cmd)
	if p.err != nil {
		return p
	}

	var objects []object
	objects, p.err = releaseObjects(ctx, c, r.Namespace, r.Name, next.Manifest)
	if p.err != nil {
		return p
	}

	for _, d := range compareEach(objects, func(o object) difference { return compareObject(ctx, c, o) }) {
		if d.err != nil && !d.webhookIsDown() {
			p.rejected = append(p.rejected, d.failed(d.err, hide))
		}
		p.changes = append(p.changes, d.changes(hide)...)
	}

	deleted, err := r.entry().deletedByRevision(ctx, c, action(cmd.verb), stored, next)
	for _, ref := range deleted.dropped {
		p.changes = append(p.changes, resource.Change{What: kube.OneLine(ref.String()), Old: "present", New: "absent",
			Why: "no longer in the chart", Action: resource.Delete, Removes: removedCRDs(ref)})
	}

	p.deleted = deleted.all
	p.err = err
	return p
}

// render returns the revision that a helm command would create.
func (r Release) render(ctx context.Context, env *resource.Env, c *kube.Client, cmd command) (storedRelease, error) {
	cmd.flags = append(slices.Clip(cmd.flags), "--dry-run=server", "--output=json")
	cmd.limit = renderTime
	var rendered storedRelease
	out, err := r.run(ctx, env, c, cmd)
	if err == nil && json.Unmarshal([]byte(out), &rendered) != nil {
		err = errors.New("the output of helm is not valid JSON")
	}
	return rendered, err
}

// stableChanges merges the changes from two dry runs of a chart into a list that is the same in every plan. Where the
// runs differ, the chart generates content, such as a random password, and the result has a placeholder instead.
func stableChanges(first, second []resource.Change) []resource.Change {
	var stable []resource.Change
	unmatched := false
	for _, c := range first {
		switch i := slices.IndexFunc(second, func(other resource.Change) bool { return other.What == c.What }); {
		case i < 0: // the name itself is generated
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

// addPreview adds a preview to the plan. Its failures never block, because hooks and the entries that are applied
// earlier may remove their cause.
func (o *observation) addPreview(p preview) {
	o.changes = append(o.changes, p.changes...)
	const correct = "Correct the chart or its values, unless an earlier step or a hook removes the cause"
	switch {
	case p.lacksKind():
		o.note = cmp.Or(o.note, "the objects cannot be previewed, because a CustomResourceDefinition is not installed")
	case p.err != nil:
		o.warn(fmt.Sprintf("the dry run of chart %s failed: %v", p.release, p.err), correct)
	case len(p.rejected) > 0:
		o.warn(fmt.Sprintf("the dry run of chart %s failed for %s", p.release,
			strings.Join(words.Truncate(p.rejected, kubeapi.MaxNames), "; ")), correct)
	}
}
