// Package keyrotation contains the resources, probes and reports that move a running cluster to new CAs, service
// account keys and encryption keys, and that find what still depends on the old ones.
package keyrotation

import (
	"context"
	"encoding/base64"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// maxHolderPods limits the size of the result.
const maxHolderPods = 1000

// HoldersReport finds the objects that may still depend on an old CA or service account key. Its result is a Holders.
type HoldersReport struct {
	API kubeapi.API `json:"api"`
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

// Look returns the names of all nodes, and the Pods, CA bundles and Secrets that may depend on an old CA or key. It
// skips each search whose criterion is not set.
func (r HoldersReport) Look(ctx context.Context, env *resource.Env) (Holders, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return Holders{}, err
	}

	var holders Holders
	err = c.EachNode(ctx, "", func(n *corev1.Node) { holders.Nodes = append(holders.Nodes, n.Name) })
	if err == nil && !r.Before.IsZero() {
		holders.Pods, err = r.pods(ctx, c)
	}
	if err == nil && len(r.OldCAs) > 0 {
		holders.Bundles, err = r.bundles(ctx, c)
	}
	if err == nil && r.KeyID != "" {
		var old []*corev1.Secret
		old, err = oldTokenSecrets(ctx, c, r.KeyID)
		for _, s := range old {
			holders.Secrets = append(holders.Secrets, kube.NameOf(s))
		}
	}
	return holders, kubeapi.MarkTransient(err)
}

// pods returns up to maxHolderPods running Pods that may have read old credentials from a service account volume,
// because one of their containers started before r.Before.
func (r HoldersReport) pods(ctx context.Context, c *kube.Client) ([]string, error) {
	ctx, stopListing := context.WithCancel(ctx)
	defer stopListing()

	var pods []string
	err := c.EachPod(ctx, "status.phase=Running", func(pod *corev1.Pod) {
		_, static := pod.Annotations[corev1.MirrorPodAnnotationKey]
		if !static && hasTokenVolume(pod) && startedBefore(pod, r.Before) {
			pods = append(pods, kube.NameOf(pod))
			if len(pods) == maxHolderPods {
				stopListing()
			}
		}
	})
	if len(pods) >= maxHolderPods {
		return pods[:maxHolderPods], nil // ignore the error from canceling the list
	}
	return pods, err
}

func hasTokenVolume(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Projected != nil && slices.ContainsFunc(v.Projected.Sources,
			func(s corev1.VolumeProjection) bool { return s.ServiceAccountToken != nil })
	})
}

// startedBefore reports whether a running container or sidecar of the Pod started before the given time.
func startedBefore(pod *corev1.Pod, before time.Time) bool {
	for _, s := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		if r := s.State.Running; r != nil && !r.StartedAt.IsZero() && r.StartedAt.Time.Before(before) {
			return true
		}
	}
	return false
}

// bundles returns the webhook configurations, APIServices and CustomResourceDefinitions that have a caBundle with an
// old CA but without the new one.
func (r HoldersReport) bundles(ctx context.Context, c *kube.Client) ([]string, error) {
	hasOldBundle := func(object map[string]any, fields ...string) bool {
		text, _, _ := unstructured.NestedString(object, append(fields, "caBundle")...)
		bundle, _ := base64.StdEncoding.DecodeString(text) // the API accepts only valid base64
		return bundleHasAny(string(bundle), r.OldCAs...) && !bundleHasAny(string(bundle), r.NewCA)
	}

	webhookHasOldBundle := func(webhook map[string]any) bool { return hasOldBundle(webhook, "clientConfig") }
	var names []string
	for _, kind := range []kube.Ref{
		{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingWebhookConfiguration"},
		{APIVersion: "admissionregistration.k8s.io/v1", Kind: "MutatingWebhookConfiguration"},
		{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"},
		{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition"},
	} {
		if err := c.Each(ctx, kind, func(u *unstructured.Unstructured) {
			if slices.ContainsFunc(mapsAt(u.Object, "webhooks"), webhookHasOldBundle) ||
				hasOldBundle(u.Object, "spec") ||
				hasOldBundle(u.Object, "spec", "conversion", "webhook", "clientConfig") {
				names = append(names, kind.Kind+" "+u.GetName())
			}
		}); err != nil {
			return nil, err
		}
	}
	return names, nil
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
