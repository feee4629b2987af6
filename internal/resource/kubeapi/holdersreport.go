package kubeapi

import (
	"context"
	"encoding/base64"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// mostHolderPods keeps the answer small.
const mostHolderPods = 1000

// HoldersReport looks for what may still depend on an old CA or service account key. It finds Holders.
type HoldersReport struct {
	API API `json:"api"`
	// KeyID is that of the current service account key. Without it, no Secrets are looked for.
	KeyID string `json:"keyID,omitempty"`
	// OldCAs and NewCA are digests of certificates (DER). Without OldCAs, no bundles are looked for.
	OldCAs []string `json:"oldCAs,omitempty"`
	NewCA  string   `json:"newCA,omitempty"`
	// Before is since when containers start with what is new. Without it, no Pods are looked for.
	Before time.Time `json:"before,omitzero"`
}

// Holders are in the order in which the API lists them.
type Holders struct {
	// Nodes are the names of all.
	Nodes []string `json:"nodes,omitempty"`
	// Pods ("namespace/name") run with a service account volume and a container that started earlier; at most 1,000.
	Pods []string `json:"pods,omitempty"`
	// Bundles ("APIService x") have a caBundle with an old CA and without the new one.
	Bundles []string `json:"bundles,omitempty"`
	// Secrets ("namespace/name") hold a service account token of another key.
	Secrets []string `json:"secrets,omitempty"`
}

// ID is the same everywhere.
func (r HoldersReport) ID() resource.ID { return resource.ID{Kind: "holders", Name: "cluster"} }

// Look reads the API page by page.
func (r HoldersReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.open(ctx, env)
	if err != nil {
		return nil, err
	}
	var h Holders
	err = c.Each(ctx, nodeRef(""), func(u *unstructured.Unstructured) { h.Nodes = append(h.Nodes, u.GetName()) })
	if err == nil && !r.Before.IsZero() {
		h.Pods, err = r.pods(ctx, c)
	}
	if err == nil && len(r.OldCAs) > 0 {
		h.Bundles, err = r.bundles(ctx, c)
	}
	if err == nil && r.KeyID != "" {
		var old []*unstructured.Unstructured
		old, err = oldTokenSecrets(ctx, c, r.KeyID)
		for _, u := range old {
			h.Secrets = append(h.Secrets, u.GetNamespace()+"/"+u.GetName())
		}
	}
	return h, passing(err)
}

func (r HoldersReport) pods(ctx context.Context, c *kube.Client) ([]string, error) {
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	var pods []string
	err := c.EachWith(ctx, kube.Ref{APIVersion: "v1", Kind: "Pod"}, "status.phase=Running",
		func(u *unstructured.Unstructured) {
			_, static := u.GetAnnotations()["kubernetes.io/config.mirror"]
			if !static && hasTokenVolume(u) && startedBefore(u, r.Before) {
				if pods = append(pods, u.GetNamespace()+"/"+u.GetName()); len(pods) == mostHolderPods {
					enough()
				}
			}
		})
	if len(pods) >= mostHolderPods {
		return pods[:mostHolderPods], nil
	}
	return pods, err
}

func hasTokenVolume(pod *unstructured.Unstructured) bool {
	for _, volume := range mapsAt(pod.Object, "spec", "volumes") {
		for _, source := range mapsAt(volume, "projected", "sources") {
			if source["serviceAccountToken"] != nil {
				return true
			}
		}
	}
	return false
}

// startedBefore looks at containers that run, sidecars among them.
func startedBefore(pod *unstructured.Unstructured, before time.Time) bool {
	for _, list := range []string{"containerStatuses", "initContainerStatuses"} {
		for _, status := range mapsAt(pod.Object, "status", list) {
			text, _, _ := unstructured.NestedString(status, "state", "running", "startedAt")
			if at, err := time.Parse(time.RFC3339, text); err == nil && at.Before(before) {
				return true
			}
		}
	}
	return false
}

func (r HoldersReport) bundles(ctx context.Context, c *kube.Client) ([]string, error) {
	old := func(in map[string]any, fields ...string) bool {
		text, _, _ := unstructured.NestedString(in, append(fields, "caBundle")...)
		bundle, _ := base64.StdEncoding.DecodeString(text) // the API takes nothing else
		return bundleHasAny(string(bundle), r.OldCAs...) && !bundleHasAny(string(bundle), r.NewCA)
	}
	oldWebhook := func(webhook map[string]any) bool { return old(webhook, "clientConfig") }
	var found []string
	for _, kind := range []kube.Ref{
		{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingWebhookConfiguration"},
		{APIVersion: "admissionregistration.k8s.io/v1", Kind: "MutatingWebhookConfiguration"},
		{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"},
		{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition"},
	} {
		if err := c.Each(ctx, kind, func(u *unstructured.Unstructured) {
			if slices.ContainsFunc(mapsAt(u.Object, "webhooks"), oldWebhook) || old(u.Object, "spec") ||
				old(u.Object, "spec", "conversion", "webhook", "clientConfig") {
				found = append(found, kind.Kind+" "+u.GetName())
			}
		}); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// mapsAt are the items of a list in an object. They are not copied.
func mapsAt(object map[string]any, fields ...string) []map[string]any {
	value, _, _ := unstructured.NestedFieldNoCopy(object, fields...)
	list, _ := value.([]any)
	items := make([]map[string]any, len(list))
	for i, item := range list {
		items[i], _ = item.(map[string]any)
	}
	return items
}
