package testpod

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

const (
	// Label marks test Pods, so that other checks and users' policies can tell them apart. Nothing is deleted by it.
	Label = "kubewright.dev/test-pod"

	containerName = "test"
	// lifetimeSeconds is the time after which Kubernetes removes the Pod of a command that was killed. It
	// covers the slowest start of both a server and its client.
	lifetimeSeconds int64 = 240
)

func podRef(name string) kube.Ref { return kube.PodRef(metav1.NamespaceSystem, name) }

func ownerRef(name string) kube.Ref { return systemRef("batch/v1", "Job", name) }

func deploymentRef(name string) kube.Ref { return systemRef("apps/v1", "Deployment", name) }

func serviceRef(name string) kube.Ref { return systemRef("v1", "Service", name) }

func systemRef(apiVersion, kind, name string) kube.Ref {
	return kube.Ref{APIVersion: apiVersion, Kind: kind, Namespace: metav1.NamespaceSystem, Name: name}
}

// create creates the Pod directly, because the controller manager may just be electing a leader.
func (s Start) create(ctx context.Context, c *kube.Client) error {
	if s.Trial == nil {
		return s.createExpiring(ctx, c, object(podRef(s.Name), s.podSpec()))
	}
	objects, err := s.trialObjects(ctx, c)
	if err != nil {
		return err
	}
	return s.createExpiring(ctx, c, objects...)
}

// createExpiring creates objects that Kubernetes deletes after lifetimeSeconds, even if this program is killed. The
// objects have no time to live of their own, so it gives them a Job as their owner. The Job starts no Pod, fails at its
// deadline, and is then deleted at once, together with the objects.
func (s Start) createExpiring(ctx context.Context, c *kube.Client, objects ...*unstructured.Unstructured) error {
	owner := object(ownerRef(s.Name), map[string]any{"parallelism": int64(0), "completions": int64(1),
		"activeDeadlineSeconds": lifetimeSeconds, "ttlSecondsAfterFinished": int64(0),
		"template": map[string]any{"spec": s.podSpec()}})
	const dryRun = false
	owner, err := c.Apply(ctx, owner, dryRun)
	if err != nil {
		return err
	}

	for _, o := range objects {
		if err := applyOwned(ctx, c, owner, o); err != nil {
			return err
		}
	}
	return nil
}

func applyOwned(ctx context.Context, c *kube.Client, owner, o *unstructured.Unstructured) error {
	o.SetOwnerReferences([]metav1.OwnerReference{
		{APIVersion: owner.GetAPIVersion(), Kind: owner.GetKind(), Name: owner.GetName(), UID: owner.GetUID()}})
	const dryRun = false
	_, err := c.Apply(ctx, o, dryRun)
	return err
}

// rejected returns the result of a report that could not create its objects, or the error if the API does not work.
func rejected(subject string, err error) (Started, error) {
	rejection := kube.Rejection(err)
	if rejection.Reason == condition.NotChecked {
		if kube.IsTransient(err) {
			return Started{}, err
		}
		rejection.Reason = condition.Denied
	}
	return Started{Failure: rejection.Prefixed("the API rejects " + subject + ": ")}, nil
}

// podSpec meets the restricted Pod Security Standard. It requests no resources and has no priority, so that it fits on
// a busy node and never displaces another Pod. It gets no token, which would give a worker whatever the default service
// account of kube-system may do.
func (s Start) podSpec() map[string]any {
	return map[string]any{
		"nodeName": s.Node, "restartPolicy": "Never", "enableServiceLinks": false,
		"automountServiceAccountToken":  false,
		"terminationGracePeriodSeconds": int64(1),
		"tolerations":                   []any{map[string]any{"operator": "Exists"}},
		"securityContext": map[string]any{"runAsNonRoot": true, "runAsUser": int64(65535),
			"seccompProfile": map[string]any{"type": "RuntimeDefault"}},
		"containers": []any{map[string]any{
			"name": containerName, "image": s.Image, "imagePullPolicy": "IfNotPresent",
			"securityContext": map[string]any{"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
				"capabilities": map[string]any{"drop": []any{"ALL"}}},
		}},
	}
}

// labelsOf returns the labels of the objects of the named test.
func labelsOf(name string) map[string]string {
	return map[string]string{Label: "true", kube.TestLabel: name}
}

func object(r kube.Ref, spec map[string]any) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": r.APIVersion, "kind": r.Kind, "spec": spec,
		"metadata": map[string]any{"namespace": r.Namespace, "name": r.Name}}}
	o.SetLabels(labelsOf(r.Name))
	return o
}
