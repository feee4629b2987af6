package kubehealth

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// WebhooksReport lists the admission webhooks, and checks that their Services have endpoints. Its result is a list of
// Webhook. It calls no webhook.
type WebhooksReport struct {
	API kubeapi.API `json:"api"`
}

// Webhook describes an admission webhook.
type Webhook struct {
	// Kind is ValidatingWebhookConfiguration or MutatingWebhookConfiguration, and Configuration is that object's name.
	Kind          string `json:"kind"`
	Configuration string `json:"configuration"`
	Name          string `json:"name"`
	// Problem is the reason why the webhook cannot be called. It is always empty for a webhook that has a URL.
	Problem string `json:"problem,omitempty"`
	// FailsClosed is set if requests are rejected while the webhook cannot be called.
	FailsClosed bool `json:"failsClosed,omitempty"`
	// LongTimeout is set if the API server waits longer for the webhook than a dry run waits for the API server.
	LongTimeout bool `json:"longTimeout,omitempty"`
	// Intercepts lists the essential requests that the webhook's rules match in default or a system namespace.
	Intercepts []Request `json:"intercepts,omitempty"`
	// Selective is set if an object selector or match conditions may exempt those requests.
	Selective bool `json:"selective,omitempty"`
}

// NamedIn reports whether an error message of the API server names the webhook.
func (w Webhook) NamedIn(message string) bool {
	return strings.Contains(message, "webhook "+strconv.Quote(w.Name))
}

// ID is the same on every host.
func (WebhooksReport) ID() resource.ID { return resource.ID{Kind: "webhooks", Name: "cluster"} }

// Look returns the mutating and then the validating webhooks, each with the essential requests that it intercepts and
// any problem of its Service.
func (r WebhooksReport) Look(ctx context.Context, env *resource.Env) ([]Webhook, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]Webhook, error) {
		list := []Webhook{}
		hooks, err := admissionWebhooks(ctx, c)
		if err != nil || len(hooks) == 0 {
			return list, err
		}
		namespaces, err := builtInNamespaceLabels(ctx, c)
		if err != nil {
			return nil, err
		}

		var services []Service
		for _, h := range hooks {
			if s := h.ClientConfig.Service; s != nil {
				services = append(services, *s)
			}
		}

		states, err := backends(ctx, c, services)
		for _, h := range hooks {
			w := Webhook{Kind: h.kind, Configuration: h.configuration, Name: h.Name, FailsClosed: h.failsClosed(),
				Intercepts: h.intercepts(namespaces), Selective: h.selective(),
				LongTimeout: time.Duration(h.TimeoutSeconds)*time.Second >= dryRunTime}
			if s := h.ClientConfig.Service; s != nil {
				w.Problem = states[*s].problem
			}
			list = append(list, w)
		}
		return list, err
	})
}

// EvictionRisks describes the webhooks that could prevent evicted Pods from being replaced: those that must admit every
// new Pod, but are themselves served by at most one ready Pod. It ignores the webhooks' selectors, because a drain
// evicts Pods of any namespace.
func EvictionRisks(ctx context.Context, c *kube.Client) (risks []string, err error) {
	hooks, err := admissionWebhooks(ctx, c)
	if err != nil {
		return nil, err
	}
	hooks = lists.Filter(hooks, func(h admissionWebhook) bool {
		return h.ClientConfig.Service != nil && h.failsClosed() && h.hasRuleFor(CreatePods)
	})
	services := lists.Map(hooks, func(h admissionWebhook) Service { return *h.ClientConfig.Service })
	states, err := backends(ctx, c, services)
	if err != nil {
		return nil, err
	}

	for i, h := range hooks {
		subject := fmt.Sprintf("webhook %s of %s %s must admit new Pods", h.Name, h.kind, h.configuration)
		if b := states[services[i]]; b.problem != "" {
			risks = append(risks, fmt.Sprintf("%s, but no Pod of its Service %s is ready", subject, services[i]))
		} else if len(b.readyPods) == 1 {
			risks = append(risks, fmt.Sprintf("%s, but its Service %s has only one Pod; once that Pod is evicted, "+
				"no new Pods can be created", subject, services[i]))
		}
	}
	return risks, nil
}

// builtInNamespaceLabels returns the labels of the namespaces in essentialRequests, by name.
func builtInNamespaceLabels(ctx context.Context, c *kube.Client) (map[string]labels.Set, error) {
	sets := map[string]labels.Set{}
	for _, name := range []string{metav1.NamespaceDefault, metav1.NamespaceSystem, nodeLeaseNamespace} {
		n, err := c.Read[corev1.Namespace](ctx, coreRef("Namespace", "", name))
		switch {
		case err == nil:
			sets[name] = n.Labels
		case !kube.IsNotFound(err):
			return nil, fmt.Errorf("reading namespace %s: %w", name, err)
		}
	}
	return sets, nil
}

// ConversionsReport finds CustomResourceDefinitions whose conversion webhook has no endpoints. Its result is a list of
// Conversion.
type ConversionsReport struct {
	API kubeapi.API `json:"api"`
}

// Conversion describes a conversion webhook that cannot be called.
type Conversion struct {
	// Definitions lists the CustomResourceDefinitions that use the webhook.
	Definitions []string `json:"definitions"`
	Problem     string   `json:"problem"`
}

type resourceDefinition struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Conversion struct {
			Webhook struct {
				ClientConfig clientConfig `json:"clientConfig"`
			} `json:"webhook"`
		} `json:"conversion"`
	} `json:"spec"`
}

// ID is the same on every host.
func (ConversionsReport) ID() resource.ID {
	return resource.ID{Kind: "conversion-webhooks", Name: "cluster"}
}

// Look returns the conversion webhooks whose Service is missing or has no ready endpoint. It reads the definitions in
// small pages, because one schema can take a megabyte.
func (r ConversionsReport) Look(ctx context.Context, env *resource.Env) ([]Conversion, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]Conversion, error) {
		var services []Service
		definitionsByService := map[Service][]string{}
		ref := kube.Ref{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition"}
		if err := c.Visit(ctx, ref, kube.Query{PageSize: 50}, func(d *resourceDefinition) {
			if s := d.Spec.Conversion.Webhook.ClientConfig.Service; s != nil {
				if definitionsByService[*s] == nil {
					services = append(services, *s)
				}
				definitionsByService[*s] = append(definitionsByService[*s], d.Metadata.Name)
			}
		}); err != nil {
			return nil, fmt.Errorf("listing CustomResourceDefinitions: %w", err)
		}

		states, err := backends(ctx, c, services)
		list := []Conversion{}
		for _, s := range services {
			if problem := states[s].problem; problem != "" {
				list = append(list, Conversion{Definitions: definitionsByService[s], Problem: problem})
			}
		}
		return list, err
	})
}
