package kubehealth

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// Request names a kind of write without which Pods cannot be scheduled, started or reached.
type Request string

// The values of Request. Each completes the phrase "the webhook blocks".
const (
	CreatePods           Request = "new Pods"
	CreateReplicaSets    Request = "new ReplicaSets"
	BindPods             Request = "the scheduling of Pods"
	CreateTokens         Request = "the ServiceAccount tokens of Pods"
	UpdatePodStatus      Request = "status updates of Pods"
	UpdateEndpointSlices Request = "updates of EndpointSlices"
	RenewLeaderLeases    Request = "leader Leases"
	RenewNodeLeases      Request = "the heartbeats of nodes"
)

// requestAttributes describes a Request as webhook rules see it.
type requestAttributes struct {
	request                                 Request
	operation, group, resource, subresource string
	// namespaces lists the namespaces that stand for all in which the request is made.
	namespaces []string
}

const nodeLeaseNamespace = "kube-node-lease"

func essentialRequests() []requestAttributes {
	usual := []string{metav1.NamespaceDefault, metav1.NamespaceSystem}
	return []requestAttributes{
		{CreatePods, "CREATE", "", "pods", "", usual},
		{CreateReplicaSets, "CREATE", "apps", "replicasets", "", usual},
		{BindPods, "CREATE", "", "pods", "binding", usual},
		{CreateTokens, "CREATE", "", "serviceaccounts", "token", usual},
		{UpdatePodStatus, "UPDATE", "", "pods", "status", usual},
		{UpdateEndpointSlices, "UPDATE", "discovery.k8s.io", "endpointslices", "", usual},
		{RenewLeaderLeases, "UPDATE", "coordination.k8s.io", "leases", "", []string{metav1.NamespaceSystem}},
		{RenewNodeLeases, "UPDATE", "coordination.k8s.io", "leases", "", []string{nodeLeaseNamespace}},
	}
}

// admissionWebhook holds the fields that validating and mutating webhooks share.
type admissionWebhook struct {
	kind, configuration string

	Name              string                `json:"name"`
	ClientConfig      clientConfig          `json:"clientConfig"`
	FailurePolicy     string                `json:"failurePolicy"`
	TimeoutSeconds    int32                 `json:"timeoutSeconds"`
	Rules             []webhookRule         `json:"rules"`
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector"`
	ObjectSelector    *metav1.LabelSelector `json:"objectSelector"`
	MatchConditions   []struct{}            `json:"matchConditions"`
}

type clientConfig struct {
	// Service is nil for a webhook that has a URL.
	Service *Service `json:"service"`
}

type webhookRule struct {
	Operations  []string `json:"operations"`
	APIGroups   []string `json:"apiGroups"`
	APIVersions []string `json:"apiVersions"`
	Resources   []string `json:"resources"`
	Scope       string   `json:"scope"`
}

// admissionWebhooks returns all mutating and validating webhooks.
func admissionWebhooks(ctx context.Context, c *kube.Client) ([]admissionWebhook, error) {
	type configuration struct {
		Metadata metav1.ObjectMeta  `json:"metadata"`
		Webhooks []admissionWebhook `json:"webhooks"`
	}

	var hooks []admissionWebhook
	for _, kind := range []string{"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"} {
		ref := kube.Ref{APIVersion: "admissionregistration.k8s.io/v1", Kind: kind}
		if err := c.Visit(ctx, ref, kube.Query{}, func(o *configuration) {
			for _, h := range o.Webhooks {
				h.kind = kind
				h.configuration = o.Metadata.Name
				hooks = append(hooks, h)
			}
		}); err != nil {
			return nil, fmt.Errorf("listing %ss: %w", kind, err)
		}
	}
	return hooks, nil
}

func (h admissionWebhook) failsClosed() bool { return h.FailurePolicy != "Ignore" }

// namespaces returns the webhook's namespace selector.
func (h admissionWebhook) namespaces() labels.Selector { return selectorOf(h.NamespaceSelector) }

// selectorOf converts a webhook's selector. The API server also matches nothing with an invalid selector.
func selectorOf(s *metav1.LabelSelector) labels.Selector {
	if s == nil {
		return labels.Everything()
	}
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		return labels.Nothing()
	}
	return selector
}

// selective reports whether the webhook skips some of the objects that its rules and namespaces match.
func (h admissionWebhook) selective() bool {
	return len(h.MatchConditions) > 0 || !selectorOf(h.ObjectSelector).Matches(labels.Set{})
}

// hasRuleFor reports whether the webhook intercepts a request in the namespaces that it selects.
func (h admissionWebhook) hasRuleFor(request Request) bool {
	return slices.ContainsFunc(essentialRequests(), func(a requestAttributes) bool {
		return a.request == request && slices.ContainsFunc(h.Rules, a.matchedBy)
	})
}

// intercepts returns the essential requests that the webhook's rules and namespace selector match.
func (h admissionWebhook) intercepts(namespaceLabels map[string]labels.Set) []Request {
	selector := h.namespaces()
	selected := func(namespace string) bool { return selector.Matches(namespaceLabels[namespace]) }
	var requests []Request
	for _, a := range essentialRequests() {
		if slices.ContainsFunc(h.Rules, a.matchedBy) && slices.ContainsFunc(a.namespaces, selected) {
			requests = append(requests, a.request)
		}
	}
	return requests
}

// matchedBy reports whether a rule matches the request. All essential requests are for namespaced v1 resources.
func (a requestAttributes) matchedBy(r webhookRule) bool {
	has := func(list []string, s string) bool { return slices.Contains(list, "*") || slices.Contains(list, s) }
	return r.Scope != "Cluster" && has(r.Operations, a.operation) && has(r.APIGroups, a.group) &&
		has(r.APIVersions, "v1") && slices.ContainsFunc(r.Resources, func(pattern string) bool {
		resource, subresource, _ := strings.Cut(pattern, "/")
		return (resource == "*" || resource == a.resource) && (subresource == "*" || subresource == a.subresource)
	})
}
