package objectrecovery

import (
	"context"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

func volumeRef(name string) kube.Ref { return kube.Ref{APIVersion: "v1", Kind: volumeKind, Name: name} }

// volumeOf returns the name of a claim's volume, or "" if it has none.
func volumeOf(claim *unstructured.Unstructured) string {
	name, _, _ := unstructured.NestedString(claim.Object, "spec", "volumeName")
	return name
}

// readVolume looks up the volume that a claim had in the backup.
func (o observer) readVolume(ctx context.Context, c *candidate) (err error) {
	name := volumeOf(c.saved)
	if name == "" {
		return nil
	}
	if c.volume, err = o.live.Read[corev1.PersistentVolume](ctx, volumeRef(name)); !kube.IsNotFound(err) {
		return err
	}

	saved, err := o.backup.Read[corev1.PersistentVolume](ctx, volumeRef(name))
	c.volumeWasRetained = err == nil && saved.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
	return ignoreNotFound(err)
}

// decideVolume decides which volume a claim gets.
func (s *step) decideVolume(allowEmpty bool) {
	name := volumeOf(s.saved)
	if name == "" { // the claim had no data
		return
	}

	switch obstacle := s.volumeObstacle(); {
	case s.skip == Exists && obstacle == "" && volumeOf(s.live) != name:
		s.message = "does not use its former volume " + name + "; to get that back, delete the claim and its " +
			"workload, and recover them"
	case s.skip != "":
	case obstacle == "":
		s.message = "gets its volume " + name + " back"
	case allowEmpty:
		s.emptyVolume = true
		s.message = "gets a new, EMPTY volume, because " + obstacle
	default:
		s.skip = VolumeLost
		s.message = obstacle
	}
}

// volumeObstacle returns the reason why a claim cannot be bound to its former volume, or "".
func (c *candidate) volumeObstacle() string {
	name := volumeOf(c.saved)
	if c.volume == nil && c.volumeWasRetained {
		// Creating it unasked is not safe: another volume may use its storage by now.
		return "its volume was deleted; if the storage still has the data, first recover persistentvolume/" + name
	}
	if c.volume == nil {
		return "its volume " + name + " was deleted"
	}

	holder := c.volume.Spec.ClaimRef
	// Kubernetes acts on the reclaim policy once the claim with that UID is gone, and gives up in the phase Failed.
	reclaimed := holder != nil && holder.UID != "" && c.volume.Status.Phase != corev1.VolumeFailed &&
		c.volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain
	switch {
	case holder != nil && (holder.Namespace != c.ref.Namespace || holder.Name != c.ref.Name):
		return "its volume " + name + " now belongs to the claim " + holder.Namespace + "/" + holder.Name
	case c.volume.DeletionTimestamp != nil || reclaimed:
		return "its volume " + name + " is being deleted"
	}
	return ""
}

// reserveVolume makes a claim's former volume available to that claim only. It returns an obstacle instead if the
// volume has changed since the preview.
func (r *Recovery) reserveVolume(ctx context.Context, s *step) (obstacle string, err error) {
	// If a workload has created the claim meanwhile, the volume must stay as it is.
	if _, err := r.live.GetMetadata(ctx, s.ref); !kube.IsNotFound(err) {
		return claimAppeared, err
	}
	s.volume, err = r.live.Read[corev1.PersistentVolume](ctx, volumeRef(volumeOf(s.saved)))
	if ignoreNotFound(err) != nil {
		return "", err
	}
	if obstacle := s.volumeObstacle(); obstacle != "" {
		return obstacle, nil
	}

	return "", r.patch(ctx, volumeRef(s.volume.Name), map[string]any{
		"metadata": map[string]any{"resourceVersion": s.volume.ResourceVersion},
		"spec": map[string]any{"claimRef": map[string]any{"apiVersion": "v1", "kind": claimKind,
			"namespace": s.ref.Namespace, "name": s.ref.Name, "uid": nil, "resourceVersion": nil}},
	})
}

const claimAppeared = "another claim with its name was created after the preview"

// createsClaim reports whether the object is a StatefulSet that creates the named claim if it is missing.
func (c *candidate) createsClaim(name string) bool {
	if !c.is(statefulSetKind) {
		return false
	}
	templates, _, _ := unstructured.NestedFieldNoCopy(c.saved.Object, "spec", "volumeClaimTemplates")
	list, _ := templates.([]any)
	for _, item := range list {
		template, _ := item.(map[string]any)
		prefix, _, _ := unstructured.NestedString(template, "metadata", "name")
		ordinal, matches := strings.CutPrefix(name, prefix+"-"+c.ref.Name+"-")
		if _, err := strconv.ParseUint(ordinal, 10, 31); matches && err == nil {
			return true
		}
	}
	return false
}

// protectClaims makes each object depend on the claims that it, or an object that it owns, would create with empty
// volumes. It skips the objects for which such a claim cannot be recovered.
func protectClaims(steps []*step) {
	byUID := map[types.UID]*step{}
	for _, s := range steps {
		byUID[s.saved.GetUID()] = s
	}
	sets := lists.Filter(steps, func(s *step) bool { return s.is(statefulSetKind) })

	for _, claim := range lists.Filter(steps, func(s *step) bool { return s.is(claimKind) }) {
		creators := append(lists.Filter(sets, func(s *step) bool { return s.createsClaim(claim.ref.Name) }), claim)
		for i := 0; i < len(creators); i++ { // the list grows
			for _, reference := range creators[i].saved.GetOwnerReferences() {
				if owner := byUID[reference.UID]; owner != nil {
					creators = lists.AppendNew(creators, owner)
				}
			}
		}

		for _, s := range creators {
			switch {
			case s.skip != "" || rank(s.ref) <= rank(claim.ref): // the kinds that precede claims create none
			case claim.skip.IsObstacle():
				s.skip = NeedsVolume
				s.message = "would create an empty claim " + claim.ref.Name
			case claim.skip == "":
				s.claims = append(s.claims, claim)
			}
		}
	}
}
