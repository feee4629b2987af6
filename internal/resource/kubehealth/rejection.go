package kubehealth

import (
	"context"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// Cause classifies why the API did not accept a request.
type Cause string

// The values of Cause.
const (
	// WebhookFailed means that the API server could not call a webhook whose failurePolicy is Fail.
	WebhookFailed Cause = "webhook-failed"
	// PolicyBroken means that an admission policy cannot be evaluated for any object, usually for lack of parameters.
	PolicyBroken Cause = "policy-broken"
	// DependencyMissing means that the Pod's ServiceAccount or PriorityClass does not exist.
	DependencyMissing Cause = "dependency-missing"
	// OverQuota means that a ResourceQuota has no room for one more Pod.
	OverQuota Cause = "over-quota"
	// Denied means that a working webhook or policy denied this particular object.
	Denied Cause = "denied"
	// TimedOut means that the request got no response, as happens when a webhook hangs.
	TimedOut Cause = "timed-out"
	// Inconclusive means that the request failed for another reason, which says nothing about admission.
	Inconclusive Cause = "inconclusive"
)

// Rejection describes a failed dry run.
type Rejection struct {
	Cause   Cause  `json:"cause"`
	Message string `json:"message"`
}

// dryRunTime is the time limit of a dry run. It exceeds a webhook's default timeout of 10 s, after which the API server
// names the webhook.
const dryRunTime = 13 * time.Second

// dryRun sends an object through admission without storing it. It returns nil if the API accepts the object.
func dryRun(ctx context.Context, c *kube.Client, object map[string]any) *Rejection {
	ctx, cancel := context.WithTimeout(ctx, dryRunTime)
	defer cancel()
	_, err := c.Apply(ctx, &unstructured.Unstructured{Object: object}, true)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return &Rejection{TimedOut, "the dry run got no response within " + dryRunTime.String()}
	}
	return &Rejection{causeOf(err), kube.OneLine(err.Error())}
}

// causeOf classifies an error by its text, because admission plugins share a few status codes. Denials come first: the
// rest of their message is arbitrary.
func causeOf(err error) Cause {
	has := func(part string) bool { return strings.Contains(err.Error(), part) }
	switch {
	case has("denied request: failed to configure"):
		return PolicyBroken
	case has("denied the request"), has("denied request"):
		return Denied
	case has("failed calling webhook"):
		return WebhookFailed
	case has("error looking up service account") && has("not found"), has("no PriorityClass with name"):
		return DependencyMissing
	case has("exceeded quota"), has("status unknown for quota"):
		return OverQuota
	case apierrors.IsForbidden(err) && !has(" cannot patch resource ") && !has(" cannot create resource "):
		return Denied
	case apierrors.IsTimeout(err):
		return TimedOut
	}
	return Inconclusive
}
