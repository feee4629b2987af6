package keyrotation

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// rootCAName is the name of the ConfigMap from which Pods get the cluster's CAs.
const rootCAName = "kube-root-ca.crt"

// RootCAPublished checks that the controller manager has published the given CAs in all namespaces.
type RootCAPublished struct {
	API kubeapi.API `json:"api"`
	// Certificates holds the CAs as PEM.
	Certificates string `json:"certificates"`
}

// ID is named after the ConfigMap.
func (p RootCAPublished) ID() resource.ID {
	return resource.ID{Kind: "root-ca-published", Name: rootCAName}
}

// Takes allows for 10,000 namespaces at the controller manager's 20 requests a second.
func (p RootCAPublished) Takes() time.Duration { return 10 * time.Minute }

// Check reports the namespaces whose ConfigMap kube-root-ca.crt is missing or lacks one of the CAs. It ignores
// terminating namespaces, in which nothing is published.
func (p RootCAPublished) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	c, err := p.API.Open(ctx, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}

	// List namespaces first. Otherwise a namespace created between the two lists would seem to lack the ConfigMap.
	var namespaces []string
	if err := c.Each(ctx, kube.Ref{APIVersion: "v1", Kind: "Namespace"}, func(u *unstructured.Unstructured) {
		if u.GetDeletionTimestamp() == nil {
			namespaces = append(namespaces, u.GetName())
		}
	}); err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}

	published := map[string]bool{}
	byName := kube.Query{Fields: "metadata.name=" + rootCAName}
	if err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "ConfigMap"}, byName, func(m *corev1.ConfigMap) {
		published[m.Namespace] = bundleHasAll(m.Data["ca.crt"], p.Certificates)
	}); err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}

	unpublished := slices.DeleteFunc(namespaces, func(n string) bool { return published[n] })
	if len(unpublished) == 0 {
		return condition.Condition{}, nil
	}
	why := fmt.Sprintf("the controller manager has not published all CAs in ConfigMap %s in %s %s", rootCAName,
		words.Plural(len(unpublished), "namespace", "namespaces"), words.Join(unpublished, kubeapi.MaxNames))

	// Check whether a webhook or a policy keeps the controller manager from creating the ConfigMap.
	first := kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: unpublished[0], Name: rootCAName}
	if refusal := c.CreationRefusal(ctx, first); refusal != nil {
		why += "; it is rejected by " + refusal.String()
	}
	return condition.New(condition.NotReady, rootCAName, why), nil
}

// Escalation returns advice, because only the controller manager publishes the CA bundle.
func (p RootCAPublished) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: "Check that a controller manager leads, and that no webhook rejects its " +
		`updates of the ConfigMap kube-root-ca.crt; "kubewright status" reports both`}
}
