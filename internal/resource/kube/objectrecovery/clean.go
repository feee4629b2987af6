package objectrecovery

import (
	"bytes"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// clean removes from a saved object all that described its former instance, so that it can be created again.
func (s *step) clean(u *unstructured.Unstructured) {
	switch kindOf(s.ref) {
	case podKind:
		cleanPod(u)
	case jobKind:
		cleanJob(u)
	case serviceKind:
		removeAddresses(u, s.takenAddresses)
	case claimKind:
		cleanClaim(u, s.emptyVolume)
	case volumeKind: // it stays reserved for a claim of the same name
		remove(u, []string{"spec", "claimRef"}, "uid", "resourceVersion")
	case secretKind:
		if u.Object["type"] == string(corev1.SecretTypeServiceAccountToken) { // the token controller fills these in
			remove(u, []string{"data"}, corev1.ServiceAccountTokenKey, corev1.ServiceAccountRootCAKey)
			remove(u, annotations, corev1.ServiceAccountUIDKey)
			remove(u, labels, "kubernetes.io/legacy-token-last-used", "kubernetes.io/legacy-token-invalid-since")
		}
	}

	remove(u, []string{"metadata"}, "uid", "resourceVersion", "creationTimestamp", "deletionTimestamp",
		"deletionGracePeriodSeconds", "generation", "managedFields", "ownerReferences")
	delete(u.Object, "status")
	// These finalizers belong to a deletion that was under way, or to the former Job of a Pod.
	u.SetFinalizers(lists.Filter(u.GetFinalizers(), func(f string) bool {
		return f != metav1.FinalizerDeleteDependents && f != metav1.FinalizerOrphanDependents &&
			f != "batch.kubernetes.io/job-tracking"
	}))
}

// Paths of maps in an object.
var (
	annotations = []string{"metadata", "annotations"}
	labels      = []string{"metadata", "labels"}
)

// remove removes keys from the map at a path.
func remove(u *unstructured.Unstructured, path []string, keys ...string) {
	for _, key := range keys {
		unstructured.RemoveNestedField(u.Object, append(slices.Clone(path), key)...)
	}
}

// cleanPod removes what the scheduler, admission control and "kubectl debug" have added to a Pod.
func cleanPod(u *unstructured.Unstructured) {
	remove(u, []string{"spec"}, "ephemeralContainers", "priority", "overhead")

	// The scheduler sets nodeName through a Binding, which leaves no trace in the managed fields.
	pinned := slices.ContainsFunc(u.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		fields, _ := json.Marshal(e.FieldsV1) // it was decoded from JSON
		return bytes.Contains(fields, []byte(`"f:nodeName"`))
	})
	if !pinned {
		remove(u, []string{"spec"}, "nodeName")
	}
}

// cleanJob removes the selector and labels that the API server has generated from a Job's UID.
func cleanJob(u *unstructured.Unstructured) {
	if manual, _, _ := unstructured.NestedBool(u.Object, "spec", "manualSelector"); manual {
		return
	}
	remove(u, []string{"spec"}, "selector")
	for _, path := range [][]string{labels, {"spec", "template", "metadata", "labels"}} {
		remove(u, path, "controller-uid", "batch.kubernetes.io/controller-uid")
	}
}

// cleanClaim lets Kubernetes bind a claim again, to the volume that it names or to a new one.
func cleanClaim(u *unstructured.Unstructured, emptyVolume bool) {
	remove(u, annotations, "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller")
	if emptyVolume {
		remove(u, []string{"spec"}, "volumeName")
	}
	if volumeOf(u) == "" {
		remove(u, annotations, "volume.kubernetes.io/selected-node")
	}
}

// appliedFields returns the managed fields to restore, or nil if server-side apply was never used on the object. With
// them, the next apply by Kubewright, Helm or another tool recognizes the object, and removes the fields that it drops.
func appliedFields(u *unstructured.Unstructured) []metav1.ManagedFieldsEntry {
	entries := lists.Filter(u.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Subresource != "status"
	})
	if !slices.ContainsFunc(entries, func(e metav1.ManagedFieldsEntry) bool {
		return e.Operation == metav1.ManagedFieldsOperationApply
	}) {
		return nil
	}
	return entries
}
