package kubeapi

import (
	"context"
	"encoding/base64"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// mostHolderPods limits the size of the result.
const mostHolderPods = 1000

// HoldersReport finds the objects that may still depend on an old CA or service account key. Its result is a Holders.
type HoldersReport struct {
	API API `json:"api"`
	// KeyID is the ID of the current service account key. If it is empty, Secrets are not checked.
	KeyID string `json:"keyID,omitempty"`
	// OldCAs and NewCA are digests of certificates (DER). If OldCAs is empty, CA bundles are not checked.
	OldCAs []string `json:"oldCAs,omitempty"`
	NewCA  string   `json:"newCA,omitempty"`
	// Before is the time from which containers start with the new credentials. If it is zero, Pods are not checked.
	Before time.Time `json:"before,omitzero"`
}

// Holders lists the dependent objects, in the order in which the API returns them.
type Holders struct {
	// Nodes holds the names of all nodes.
	Nodes []string `json:"nodes,omitempty"`
	// Pods lists up to 1,000 running Pods ("namespace/name") that have a service account volume and a container that
	// started before HoldersReport.Before.
	Pods []string `json:"pods,omitempty"`
	// Bundles lists the objects ("APIService x") whose caBundle contains an old CA but not the new one.
	Bundles []string `json:"bundles,omitempty"`
	// Secrets lists the Secrets ("namespace/name") with a service account token signed by another key.
	Secrets []string `json:"secrets,omitempty"`
}

// ID is the same on every host.
func (r HoldersReport) ID() resource.ID { return resource.ID{Kind: "holders", Name: "cluster"} }

// Look lists the objects page by page.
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
	return h, markTransient(err)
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

// startedBefore reports whether a running container or sidecar of the Pod started before the given time.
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
		bundle, _ := base64.StdEncoding.DecodeString(text) // the API accepts only valid base64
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

// mapsAt returns the items of a list field without copying them.
func mapsAt(object map[string]any, fields ...string) []map[string]any {
	value, _, _ := unstructured.NestedFieldNoCopy(object, fields...)
	list, _ := value.([]any)
	items := make([]map[string]any, len(list))
	for i, item := range list {
		items[i], _ = item.(map[string]any)
	}
	return items
}
