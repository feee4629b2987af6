package patches

import (
	"errors"
	"fmt"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// newTyped returns an empty API value of a kind. It returns nil for the kinds that get a JSON merge patch, as custom
// resources do in kubectl, and that only the API server validates.
func newTyped(kind string) any {
	return map[string]any{
		"Deployment": &appsv1.Deployment{}, "DaemonSet": &appsv1.DaemonSet{},
		"Service": &corev1.Service{}, "ServiceAccount": &corev1.ServiceAccount{}, "ConfigMap": &corev1.ConfigMap{},
		"Namespace": &corev1.Namespace{}, "PodDisruptionBudget": &policyv1.PodDisruptionBudget{},
		"Role": &rbacv1.Role{}, "RoleBinding": &rbacv1.RoleBinding{},
		"ClusterRole": &rbacv1.ClusterRole{}, "ClusterRoleBinding": &rbacv1.ClusterRoleBinding{},
	}[kind]
}

// patched returns an object after a patch, or an error if the result is invalid or not allowed.
func patched(kind string, original []byte, p v1alpha1.Patch) (object []byte, err error) {
	defer func() {
		if recover() != nil { // the libraries panic on some input, such as a map in place of a container's name
			object = nil
			err = errors.New("the patch does not fit the object's structure")
		}
	}()
	if object, err = merge(kind, original, p.Patch); err != nil {
		return nil, err
	}

	for i, operation := range p.JSONPatch {
		if object, err = applyOperation(object, operation); err != nil {
			return nil, fmt.Errorf("jsonPatch[%d]: %w", i, err)
		}
	}

	if err := checkResult(kind, original, object); err != nil {
		return nil, err
	}

	for _, pointer := range p.Ignore {
		if err := checkIgnored(object, pointer); err != nil {
			return nil, fmt.Errorf("cannot ignore %s: %w", pointer, err)
		}
	}
	return object, nil
}

func merge(kind string, object []byte, patch map[string]any) ([]byte, error) {
	if len(patch) == 0 {
		return object, nil
	}
	text, err := json.Marshal(patch)
	if err != nil {
		return nil, err
	}
	if typed := newTyped(kind); typed != nil {
		return strategicpatch.StrategicMergePatch(object, text, typed)
	}
	return jsonpatch.MergePatch(object, text)
}

func applyOperation(object []byte, operation map[string]any) ([]byte, error) {
	text, err := json.Marshal([]any{operation})
	if err != nil {
		return nil, err
	}
	patch, err := jsonpatch.DecodePatch(text)
	if err != nil {
		return nil, err
	}
	return patch.Apply(object)
}

func decode(object []byte) (fields map[string]any) {
	_ = json.Unmarshal(object, &fields) // anything but an object lacks the reserved fields, and is refused for that
	return fields
}
