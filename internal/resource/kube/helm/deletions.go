package helm

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
)

// maxLosses is the number of objects that a warning about lost data names.
const maxLosses = 20

// locate returns the valid objects of a manifest; a failed revision may also have objects that the API server rejected.
// Unlike releaseObjects, it fails if the namespace of an object is unknown, because its volumes would be missed.
func (e Entry) locate(ctx context.Context, c *kube.Client, manifest string) ([]object, error) {
	objects, _ := parseObjects(manifest, "the manifest", helmManager)
	for _, o := range objects {
		if err := o.place(ctx, c, e.Namespace); err != nil && !kube.IsUnserved(err) {
			return nil, kubeapi.MarkTransient(fmt.Errorf("looking up %s: %w", o.name(), err))
		}
	}
	return objects, nil
}

// hookManifests returns the hooks of "install", "upgrade" or "delete". Helm deletes the objects of a hook before or
// after it runs the hook.
func (s storedRelease) hookManifests(event string) []string {
	var manifests []string
	for _, h := range s.Hooks {
		if slices.Contains(h.Events, "pre-"+event) || slices.Contains(h.Events, "post-"+event) {
			manifests = append(manifests, h.Manifest)
		}
	}
	return manifests
}

// deletedByUninstall returns the objects that an uninstall deletes. Helm reads the resource policy from each document
// of the manifest, and ignores that of live objects and of the items of a list.
func (e Entry) deletedByUninstall(ctx context.Context, c *kube.Client, stored storedRelease) ([]kube.Ref, error) {
	deleted := slices.DeleteFunc(documents(stored.Manifest), func(document string) bool {
		var fields map[string]any
		_ = yaml.Unmarshal([]byte(document), &fields) // an invalid document has no policy
		policy, _ := lookUp(fields, "metadata", "annotations", policyAnnotation).(string)
		return strings.EqualFold(strings.TrimSpace(policy), "keep")
	})
	objects, err := e.locate(ctx, c, strings.Join(append(deleted, stored.hookManifests("delete")...), "\n---\n"))
	return refsOf(objects), err
}

// deletions lists the objects that a new revision deletes.
type deletions struct {
	// dropped holds the objects that have left the chart.
	dropped []kube.Ref
	// all also holds the objects of hooks, and the claims of StatefulSets that lose replicas.
	all []kube.Ref
}

// deletedByRevision returns the objects that are deleted when the revision next replaces base: objects that have left
// the chart, existing objects of hooks, and the claims of StatefulSets that lose replicas. base is empty for an
// installation.
func (e Entry) deletedByRevision(ctx context.Context, c *kube.Client, verb action, base, next storedRelease) (
	d deletions, err error,
) {
	old, err := e.locate(ctx, c, base.Manifest)
	if err != nil {
		return d, err
	}

	objects, err := e.locate(ctx, c, next.Manifest)
	if err != nil {
		return d, err
	}
	hooks, err := e.locate(ctx, c, strings.Join(next.hookManifests(string(verb)), "\n---\n"))
	if err != nil {
		return d, err
	}

	for _, o := range old {
		if !slices.ContainsFunc(objects, o.sameAs) && upgradeDeletes(ctx, c, o) {
			d.dropped = append(d.dropped, o.ref())
		}
	}

	// Helm deletes the objects of a hook before or after it runs the hook.
	existingHooks := slices.DeleteFunc(refsOf(hooks), func(r kube.Ref) bool {
		_, err := c.Get(ctx, r)
		return kube.IsNotFound(err)
	})
	claims, err := scaledDown(ctx, c, objects)
	d.all = slices.Concat(d.dropped, existingHooks, claims)
	return d, err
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

// deletedByRepair returns the claims that are deleted when the differences are applied.
func deletedByRepair(ctx context.Context, c *kube.Client, differences []difference) ([]kube.Ref, error) {
	var applied []object
	for _, d := range differences {
		if d.differs() {
			applied = append(applied, d.object)
		}
	}
	return scaledDown(ctx, c, applied)
}

func scaledDown(ctx context.Context, c *kube.Client, applied []object) (all []kube.Ref, err error) {
	for _, o := range applied {
		claims, err := volume.ScaledDown(ctx, c, o.Unstructured)
		if err != nil {
			return nil, err
		}
		all = append(all, claims...)
	}
	return all, nil
}

// removedCRDs returns the CustomResourceDefinitions among deleted objects.
func removedCRDs(deleted ...kube.Ref) (crds []resource.Subject) {
	for _, r := range deleted {
		if r.Kind == crdKind {
			crds = append(crds, resource.Subject{Kind: resource.SubjectCRD, Name: r.Name})
		}
	}
	return crds
}

// holdsObjects reports whether deleting an object also deletes the users' objects in it, or of its kind.
func holdsObjects(r kube.Ref) bool { return r.Kind == crdKind || r.Kind == "Namespace" }

// checkPlanned refuses to drop an object that holds others, unless the plan showed it. A plan without a preview shows
// no deletions, and therefore leads to no backup.
func (r Release) checkPlanned(dropped []kube.Ref) error {
	for _, ref := range dropped {
		name := kube.OneLine(ref.String())
		if r.Planned != nil && holdsObjects(ref) &&
			!slices.ContainsFunc(r.Planned, func(c resource.Change) bool { return c.What == name }) {
			return resource.BlockedError{Reason: fmt.Sprintf("chart %s was not upgraded, because that deletes %s with "+
				"all its objects, which the plan could not show. Run \"kubewright apply\" again to review it", r.Name,
				name)}
		}
	}
	return nil
}

// describeLoss names the deleted objects that hold data, or returns "" if there are none.
func describeLoss(deleted []kube.Ref, claims volume.Claims) string {
	var lost []string
	if len(claims) > 0 {
		lost = append(lost, claims.String())
	}
	for _, r := range deleted {
		if holdsObjects(r) {
			lost = append(lost, kube.OneLine(r.String())+" with all its objects")
		}
	}
	return words.Join(lost, maxLosses)
}

// warnOfLoss adds a warning that starts with lead if deleted objects hold data. The advice may be empty.
func (o *observation) warnOfLoss(ctx context.Context, c *kube.Client, deleted []kube.Ref, lead, advice string) error {
	claims, err := volume.Find(ctx, c, deleted)
	if lost := describeLoss(deleted, claims); lost != "" {
		o.warn(lead+lost, advice, claims.Remedy())
	}
	return err
}
