package helm

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// parseCRDs returns the objects in the files of crds directories. Kubewright applies them itself, because Helm never
// upgrades them. They are never deleted.
func parseCRDs(files []crdFile, release string) ([]object, error) {
	var all []object
	for _, f := range files {
		objects, err := parseObjects(f.text, kube.OneLine(f.path), kube.FieldManager)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			o.SetLabels(with(o.GetLabels(), map[string]string{ChartLabel: release}))
			if !slices.ContainsFunc(all, o.sameAs) { // subcharts may repeat a definition
				all = append(all, o)
			}
		}
	}
	return all, nil
}

// crdDrift compares the chart's CRDs with the cluster. It omits those that have another owner.
func (r Release) crdDrift(ctx context.Context, c *kube.Client, crds []object) []difference {
	for _, o := range crds {
		_ = o.place(ctx, c, r.Namespace) // the comparison reports the same error
	}
	return slices.DeleteFunc(findDrift(ctx, c, crds, time.Time{}), func(d difference) bool {
		return d.Live != nil && r.ownedByOther(d.Live)
	})
}

// ownedByOther reports whether a CRD belongs to an add-on, a manifest, another chart in the cluster file, or the
// templates of a release. Two owners would overwrite each other in every run.
func (r Release) ownedByOther(live *unstructured.Unstructured) bool {
	for key, value := range live.GetLabels() {
		if (key == ChartLabel && slices.Contains(r.Others, value)) ||
			(key != ChartLabel && strings.HasPrefix(key, "kubewright.dev/")) {
			return true
		}
	}
	return live.GetAnnotations()[releaseAnnotation] != ""
}

// applyCRDs applies the CRDs that differ, and waits until they are established.
func (r Release) applyCRDs(ctx context.Context, env *resource.Env, c *kube.Client, crds []object) error {
	differences := r.crdDrift(ctx, c, crds)
	var hideNothing redactor // CRD files are not templates, so they contain none of the release's values
	if err := applyDifferences(ctx, env, c, differences, r.Namespace, hideNothing); err != nil {
		return err
	}

	// applyDifferences has skipped the objects that could not be compared, so report those now.
	var applied []kube.Ref
	for _, d := range differences {
		if d.err != nil && !d.webhookIsDown() {
			return requestError("comparing", d.object, d.err, hideNothing)
		}
		if d.GetKind() == crdKind {
			applied = append(applied, d.ref())
		}
	}

	why, err := resource.Poll(ctx, env, 200*time.Millisecond, establishTime, func(ctx context.Context) (string, error) {
		ready, err := workload.CheckReady(ctx, env, c, applied)
		return ready.Why.Message, kubeapi.MarkTransient(err)
	})
	if why != "" {
		return errors.New(why)
	}
	return err
}
