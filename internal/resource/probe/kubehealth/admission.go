package kubehealth

import (
	"context"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// AdmissionReport makes server-side dry runs of creating Pods. Its result is a list of RejectedPod.
//
// It tries a sample Pod in default, in kube-system, and in one namespace of each webhook that can block Pods. It also
// tries the Pod of each of the Workloads.
type AdmissionReport struct {
	API kubeapi.API `json:"api"`
	// Workloads lists the Deployments and DaemonSets that Kubewright manages.
	Workloads []kube.Ref `json:"workloads,omitempty"`
}

// RejectedPod describes a Pod that the API did not accept.
type RejectedPod struct {
	Namespace string `json:"namespace"`
	// Workload is the owner of the Pod's template: "DaemonSet kube-system/kube-proxy". It is empty for the sample Pod.
	Workload string `json:"workload,omitempty"`
	condition.Condition
}

const (
	// dryRunName is the name of the Pods that are tried, as webhooks and audit logs see it.
	dryRunName = "kubewright-status-dry-run"
	// maxSampleNamespaces is the number of namespaces in which the sample Pod is tried.
	maxSampleNamespaces = 10
)

// ID is the same on every host.
func (AdmissionReport) ID() resource.ID { return resource.ID{Kind: "pod-admission", Name: "cluster"} }

// Look returns the Pods that the API rejects in a dry run. It makes all dry runs at the same time, since each may wait
// for a webhook that hangs.
func (r AdmissionReport) Look(ctx context.Context, env *resource.Env) ([]RejectedPod, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]RejectedPod, error) {
		trials, err := r.trials(ctx, c)
		if err != nil {
			return nil, err
		}
		rejections := make([]*condition.Condition, len(trials))
		var running sync.WaitGroup
		for i, t := range trials {
			running.Go(func() { rejections[i] = dryRun(ctx, c, t.pod) })
		}

		running.Wait()
		rejected := []RejectedPod{}
		for i, t := range trials {
			if rejections[i] != nil {
				rejected = append(rejected,
					RejectedPod{Namespace: t.namespace, Workload: t.workload, Condition: *rejections[i]})
			}
		}
		return rejected, nil
	})
}

// trial is a Pod for a dry run.
type trial struct {
	namespace, workload string
	pod                 map[string]any
}

// trials returns the Pods to create in a dry run: a sample Pod in each sample namespace, and the Pod of each workload.
func (r AdmissionReport) trials(ctx context.Context, c *kube.Client) ([]trial, error) {
	namespaces, err := sampleNamespaces(ctx, c)
	if err != nil {
		return nil, err
	}
	var trials []trial
	for _, namespace := range namespaces {
		trials = append(trials, trial{namespace: namespace, pod: podIn(namespace, sampleTemplate())})
	}

	for _, ref := range r.Workloads {
		workload, err := c.Get(ctx, ref)
		if kube.IsNotFound(err) { // the workload's rollout probe reports this
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", ref, err)
		}
		if template, found, _ := unstructured.NestedMap(workload.Object, "spec", "template"); found {
			trials = append(trials,
				trial{namespace: ref.Namespace, workload: ref.String(), pod: podIn(ref.Namespace, template)})
		}
	}
	return trials, nil
}

// sampleNamespaces returns the namespaces in which the sample Pod is created in a dry run: default, kube-system and,
// for each webhook that can block new Pods, the first namespace that its selector matches. It returns at most
// maxSampleNamespaces names.
func sampleNamespaces(ctx context.Context, c *kube.Client) ([]string, error) {
	hooks, err := admissionWebhooks(ctx, c)
	if err != nil {
		return nil, err
	}

	names := []string{metav1.NamespaceDefault, metav1.NamespaceSystem}
	for _, h := range hooks {
		selector := h.namespaces()
		canBlockPods := h.failsClosed() && h.hasRuleFor(CreatePods)
		if len(names) == maxSampleNamespaces || !canBlockPods {
			continue
		}
		if selector.Empty() {
			continue // it matches the namespace default, which is already listed
		}
		q := kube.Query{Labels: selector.String(), Fields: "status.phase=Active"}
		n, err := c.First[corev1.Namespace](ctx, kube.Ref{APIVersion: "v1", Kind: "Namespace"}, q)
		if err != nil {
			return nil, fmt.Errorf("listing the namespaces of webhook %s: %w", h.Name, err)
		}
		if n != nil && !slices.Contains(names, n.Name) {
			names = append(names, n.Name)
		}
	}
	return names, nil
}

// podIn turns a Pod template into a Pod. It modifies the template.
func podIn(namespace string, template map[string]any) map[string]any {
	pod := unstructured.Unstructured{Object: template}
	pod.SetAPIVersion("v1")
	pod.SetKind("Pod")
	pod.SetNamespace(namespace)
	pod.SetName(dryRunName)
	return pod.Object
}

// sampleTemplate returns a Pod template that meets the restricted Pod Security Standard and sets resource requests and
// limits, so that built-in admission plugins accept it. If one of them denied the Pod, the API server would never call
// the validating webhooks that the dry run is meant to test. The image is never pulled.
func sampleTemplate() map[string]any {
	amounts := map[string]any{"cpu": "100m", "memory": "128Mi"}
	return map[string]any{"spec": map[string]any{
		"securityContext": map[string]any{
			"runAsNonRoot": true, "seccompProfile": map[string]any{"type": "RuntimeDefault"},
		},
		"containers": []any{map[string]any{
			"name": "pause", "image": "registry.k8s.io/pause:3.10",
			"resources": map[string]any{"requests": amounts, "limits": amounts},
			"securityContext": map[string]any{
				"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
				"capabilities": map[string]any{"drop": []any{"ALL"}},
			},
		}},
	}}
}
