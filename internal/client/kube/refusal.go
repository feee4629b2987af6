package kube

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Refusal describes why admission control rejected a request.
type Refusal struct {
	// Kind and Name identify the source of the refusal: "webhook" and "pods.example.com". Name may be empty.
	Kind, Name string
	// Message is the API server's response. It may quote the object.
	Message string
	// Unreachable is set if a webhook could not be called. The refusal may then end without any change to the request.
	Unreachable bool
}

// Sources of a Refusal.
const (
	byWebhook     = "webhook"
	byPolicy      = "admission policy"
	byQuota       = "ResourceQuota"
	byLimitRange  = "a LimitRange"
	byPodSecurity = "Pod Security admission"
	byValidation  = "the API server"
)

// refusalPatterns match the messages of the admission plugins of Kubernetes v1.37, which share a few status codes. The
// first group is the name. Denials come first, because the rest of their message is arbitrary. A row without a kind is
// no Refusal: it ends when a controller or a later request has done its work.
var refusalPatterns = []struct {
	reason        condition.Reason
	kind, pattern string
}{
	{condition.Denied, byWebhook, `admission webhook "([^"]+)" denied the request`},
	{condition.PolicyBroken, byPolicy, policyDenial + `: failed to configure`},
	{condition.Denied, byPolicy, policyDenial},
	{condition.WebhookFailed, byWebhook, `failed calling webhook "([^"]+)"`},
	{condition.OverQuota, byQuota, `exceeded quota: ([^,: ]+)`},
	{condition.Denied, byQuota, `failed quota: ([^,: ]+)|insufficient quota to `},
	{condition.Denied, byLimitRange, `(?:usage|limit to request ratio) per (?:Container|Pod) ()`},
	{condition.Denied, byPodSecurity, `violates PodSecurity ()`},
	{condition.OverQuota, "", `status unknown for quota()`},
	{condition.DependencyMissing, "", `error looking up service account.*not found|no PriorityClass with name()`},
	{condition.NotChecked, "", ` cannot (?:patch|create) resource ()`}, // RBAC, which precedes admission
}

const policyDenial = `(?:ValidatingAdmissionPolicy|policy) '([^']+)'(?: with binding '[^']*')? denied request`

// classifyAdmission returns the reason why a request failed, and the refusal by admission control, whose Kind is empty
// if there is none. It matches the error's text, because admission plugins share a few status codes.
func classifyAdmission(err error) (condition.Reason, Refusal) {
	if s, ok := errors.AsType[*apierrors.StatusError](err); ok {
		for _, p := range refusalPatterns {
			if m := regexp.MustCompile(p.pattern).FindStringSubmatch(s.Error()); m != nil {
				name := m[1] // of the webhook, policy or quota; empty if the message has none
				return p.reason, Refusal{Kind: p.kind, Name: OneLine(name), Message: OneLine(s.Error()),
					Unreachable: p.reason == condition.WebhookFailed}
			}
		}
	}

	switch {
	case apierrors.IsForbidden(err):
		return condition.Denied, Refusal{}
	case apierrors.IsTimeout(err):
		return condition.NoResponse, Refusal{}
	}
	return condition.NotChecked, Refusal{}
}

// RefusalOf returns the refusal that caused err, or nil if err does not come from admission control.
func RefusalOf(err error) *Refusal {
	if _, r := classifyAdmission(err); r.Kind != "" {
		return &r
	}
	return nil
}

// Rejection classifies the error of a request that writes an object. The reason is one of admission control,
// NoResponse, as when a webhook hangs, or NotChecked if the error says nothing about admission.
func Rejection(err error) condition.Condition {
	reason, r := classifyAdmission(err)
	return condition.New(reason, "", OneLine(err.Error())).WithPeers(r.Name)
}

// By names the source of the refusal: "webhook pods.example.com".
func (r *Refusal) By() string { return strings.TrimSpace(r.Kind + " " + r.Name) }

// String returns the source and the message, to follow "rejected by".
func (r *Refusal) String() string { return r.By() + ": " + r.Message }

// quotaIsOnlyFull reports whether a quota has no room for another Pod, but is not overdrawn. A Pod that replaces
// another then fits.
func (r *Refusal) quotaIsOnlyFull() bool {
	m := regexp.MustCompile(`, used: (\S+), limited: (\S+)$`).FindStringSubmatch(r.Message)
	if r.Kind != byQuota || m == nil {
		return false
	}
	// Both lists have the same resources in the same order: "limits.cpu=2,pods=10".
	return slices.EqualFunc(strings.Split(m[1], ","), strings.Split(m[2], ","), func(used, limit string) bool {
		u, errUsed := resource.ParseQuantity(used[strings.Index(used, "=")+1:])
		l, errLimit := resource.ParseQuantity(limit[strings.Index(limit, "=")+1:])
		return errUsed == nil && errLimit == nil && !l.IsZero() && u.Cmp(l) <= 0
	})
}

// Remedy tells a user how to make admission control accept a request that it has refused. namespace is the object's,
// and is empty for a cluster-scoped object. The result is a sentence without a final period.
func (c *Client) Remedy(ctx context.Context, r *Refusal, namespace string) string {
	exempt := "exempt the object from it"
	if namespace != "" {
		exempt = "exempt namespace " + namespace + " from it"
	}
	switch {
	case r.Kind == byWebhook && r.Unreachable:
		return "Repair the webhook, or " + exempt + c.webhookEditHint(ctx, r.Name)
	case r.Kind == byWebhook:
		return "Change the webhook's policy, or " + exempt + c.webhookEditHint(ctx, r.Name)
	case r.Kind == byPolicy:
		return "Change the policy, or " + exempt
	case r.Kind == byQuota:
		return "Raise or delete the quota: kubectl --namespace " + namespace + " describe resourcequota"
	case r.Kind == byPodSecurity:
		return "Label namespace " + namespace + " with pod-security.kubernetes.io/enforce=privileged"
	}
	return "Check the namespace's limits and the webhooks that modify Pods: kubectl describe namespace " + namespace
}

// webhookEditHint returns the end of a remedy: a colon and the kubectl command that edits the configuration of the
// named webhook. It returns "" if no configuration lists that webhook.
func (c *Client) webhookEditHint(ctx context.Context, name string) string {
	const anyLabels = ""
	for _, kind := range []string{"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"} {
		// Ignore errors: the remedy is still useful without the command.
		list, _ := c.List(ctx, Ref{APIVersion: "admissionregistration.k8s.io/v1", Kind: kind}, anyLabels)
		for _, u := range list {
			hooks, _, _ := unstructured.NestedSlice(u.Object, "webhooks")
			for _, item := range hooks {
				if hook, _ := item.(map[string]any); hook["name"] == name {
					return fmt.Sprintf(": kubectl edit %s %s", strings.ToLower(kind), u.GetName())
				}
			}
		}
	}
	return ""
}

// CreationRefusal returns the reason why admission control would reject an empty object, or nil if it would not, or if
// that is unknown. It explains why a kubelet or a controller has not created the object.
func (c *Client) CreationRefusal(ctx context.Context, r Ref) *Refusal {
	ctx, cancel := context.WithTimeout(ctx, explainTime)
	defer cancel()
	u := &unstructured.Unstructured{}
	u.SetAPIVersion(r.APIVersion)
	u.SetKind(r.Kind)
	u.SetNamespace(r.Namespace)
	u.SetName(r.Name)
	_, err := c.Apply(ctx, u, true)
	return RefusalOf(err)
}
