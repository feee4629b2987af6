package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Report checks what would be lost by draining all nodes, and which webhooks the drains would interrupt. Its
// result is a list of sentences without final periods.
type Report struct {
	API kubeapi.API `json:"api"`
	// Nodes lists the nodes whose drains are checked for outages. Unreachable is as in Drain.
	Nodes       []string `json:"nodes,omitempty"`
	Unreachable []string `json:"unreachable,omitempty"`
}

// ID is the same on every host.
func (Report) ID() resource.ID { return resource.ID{Kind: "drains", Name: "cluster"} }

// Look examines Pods, volumes and admission webhooks.
func (r Report) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	found, err := lostPods(ctx, c)
	if err != nil {
		return nil, err
	}
	immovable, err := immovablePods(ctx, c)
	if err != nil {
		return nil, err
	}
	found = append(append(found, immovable...), r.outageWarnings(ctx, c)...)
	for _, kind := range []string{"ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"} {
		list, err := c.List(ctx, kube.Ref{APIVersion: "admissionregistration.k8s.io/v1", Kind: kind}, "")
		if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("reading webhooks: %w", err))
		}
		for _, u := range list {
			hooks, _, _ := unstructured.NestedSlice(u.Object, "webhooks")
			for _, item := range hooks {
				hook, _ := item.(map[string]any)
				why, err := webhookRisk(ctx, c, hook)
				if err != nil {
					return nil, err
				}
				if why != "" {
					found = append(found, fmt.Sprintf("webhook %v of %s %s %s", hook["name"], kind, u.GetName(), why))
				}
			}
		}
	}
	return found, nil
}

// lostPods returns warnings about the Pods and data that are lost when nodes are drained.
func lostPods(ctx context.Context, c *kube.Client) ([]string, error) {
	var alone, emptyDir []string
	err := c.EachPod(ctx, "", func(pod *corev1.Pod) {
		switch {
		case staysOnNode(pod):
		case metav1.GetControllerOfNoCopy(pod) == nil:
			alone = append(alone, kube.NameOf(pod))
		case hasEmptyDir(pod):
			emptyDir = append(emptyDir, kube.NameOf(pod))
		}
	})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading Pods: %w", err))
	}
	found := []string{}
	if len(alone) > 0 {
		found = append(found,
			"Pods without a controller are lost when their nodes are drained: "+words.Join(alone, kubeapi.MaxNames))
	}
	if len(emptyDir) > 0 {
		found = append(found,
			"data in emptyDir volumes is lost when nodes are drained; affected Pods: "+words.Join(emptyDir, kubeapi.MaxNames))
	}
	return found, nil
}

// webhookRisk explains how an admission webhook could prevent evicted Pods from being replaced: it must admit new Pods,
// but is unavailable while its only Pod is evicted. The result is empty for most webhooks.
func webhookRisk(ctx context.Context, c *kube.Client, hook map[string]any) (string, error) {
	namespace, _, _ := unstructured.NestedString(hook, "clientConfig", "service", "namespace")
	name, there, _ := unstructured.NestedString(hook, "clientConfig", "service", "name")
	if !there || hook["failurePolicy"] == "Ignore" || !interceptsPodCreation(hook) {
		return "", nil
	}
	parts, err := c.List(ctx, kube.Ref{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice", Namespace: namespace},
		"kubernetes.io/service-name="+name)
	if err != nil {
		return "", kubeapi.MarkTransient(fmt.Errorf("listing the endpoints of Service %s/%s: %w", namespace, name, err))
	}
	ready := map[string]bool{}
	for _, s := range parts {
		endpoints, _, _ := unstructured.NestedSlice(s.Object, "endpoints")
		for _, item := range endpoints {
			e, _ := item.(map[string]any)
			if is, said, _ := unstructured.NestedBool(e, "conditions", "ready"); is || !said {
				pod, _, _ := unstructured.NestedString(e, "targetRef", "name")
				ready[pod] = true
			}
		}
	}
	service := namespace + "/" + name
	switch len(ready) {
	case 0:
		return "must admit new Pods, but no Pod of its Service " + service + " is ready", nil
	case 1:
		return "must admit new Pods, but its Service " + service +
			" has only one Pod; once that Pod is evicted, no new Pods can be created", nil
	}
	return "", nil
}

// interceptsPodCreation reports whether a webhook is called for new Pods.
func interceptsPodCreation(hook map[string]any) bool {
	rules, _, _ := unstructured.NestedSlice(hook, "rules")
	return slices.ContainsFunc(rules, func(item any) bool {
		rule, _ := item.(map[string]any)
		has := func(field string, values ...string) bool {
			list, _, _ := unstructured.NestedStringSlice(rule, field)
			return slices.ContainsFunc(list, func(v string) bool { return slices.Contains(values, v) })
		}
		return has("apiGroups", "", "*") && has("operations", "CREATE", "*") && has("resources", "pods", "*", "*/*")
	})
}
