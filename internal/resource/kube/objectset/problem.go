package objectset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// refusal is Kubewright's own reason not to apply an object. Retrying does not help.
type refusal string

func (r refusal) Error() string { return string(r) }

// isInvalid reports whether an object was rejected because of its content, so that retrying does not help.
func isInvalid(err error) bool {
	if r := kube.RefusalOf(err); r != nil {
		return !r.Unreachable
	}
	_, refused := errors.AsType[refusal](err)
	return refused || kube.IsInvalid(err) || kube.IsSchemaViolation(err) || cannotExpand(err) ||
		apierrors.IsRequestEntityTooLargeError(err) || apierrors.IsMethodNotSupported(err)
}

// cannotExpand reports whether a claim's size was raised although its StorageClass does not allow volume expansion.
func cannotExpand(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "must support resize")
}

// isDisconnected reports whether a request failed for a reason that has nothing to do with its object.
func isDisconnected(err error) bool {
	_, unreachable := errors.AsType[*kube.UnreachableError](err)
	return unreachable || errors.Is(err, context.Canceled)
}

// changesImmutableField reports whether the API server rejected an update that a new object could make.
func changesImmutableField(err error) bool {
	return cannotExpand(err) || (apierrors.IsInvalid(err) && kube.RefusalOf(err) == nil &&
		slices.ContainsFunc([]string{"immutable", "Forbidden: updates to", "may not change", "cannot change",
			"updates to parameters are forbidden"},
			func(text string) bool { return strings.Contains(err.Error(), text) }))
}

// target is an object that is prepared for a request.
type target struct {
	Object
	// want is the object to apply. It is nil if the object cannot be decoded.
	want *unstructured.Unstructured
	// live is nil if the object does not exist or could not be read.
	live *unstructured.Unstructured
}

// message returns the reason for a failure without secrets.
func (t target) message(err error) string {
	if t.want == nil {
		return kube.OneLine(err.Error())
	}
	const notShown = "; the response is not shown because it may quote the encrypted file"
	if r := kube.RefusalOf(err); t.Encrypted && r != nil && !r.Unreachable {
		return "it is rejected by " + r.By() + notShown
	} else if t.Encrypted && r == nil && (kube.QuotesObject(err) || apierrors.IsForbidden(err)) {
		return "the API server rejected it" + notShown + `. To see it, use "kubectl apply --dry-run=server"`
	}
	return kubeapi.SafeMessage(err, t.want)
}

// explain returns the file, line, name and reason for a failure, with advice if there is any.
func (t target) explain(err error) string {
	text := fmt.Sprintf("%s: %s: %s", kube.OneLine(t.Source), describe(t.Ref), t.message(err))
	if t.live == nil || !changesImmutableField(err) {
		return text
	}
	if holdsData(t.Ref) {
		return text + ". Restore the previous value, because deleting the object would delete data"
	}

	command := "kubectl"
	if t.Ref.Namespace != "" {
		command += " --namespace " + t.Ref.Namespace
	}
	return text + ". Restore the previous value, rename the object, or delete it first: " +
		kube.OneLine(command+" delete "+strings.ToLower(kindName(t.Ref))+" "+t.Ref.Name)
}

// maxProblems is the number of failures that a message quotes before it counts the rest.
const maxProblems = 3

// summarize joins the messages that are not empty.
func summarize(problems []string) string {
	problems = slices.DeleteFunc(slices.Clone(problems), func(p string) bool { return p == "" })
	return strings.Join(words.Truncate(problems, maxProblems), "; ")
}

// deadWebhooks remembers the kinds and namespaces for which a webhook did not respond. Each such request can take 10
// seconds, so a pass over an entry does not repeat it for similar objects. It is safe for concurrent use.
type deadWebhooks struct{ failures sync.Map }

// try runs a request for an object, unless a webhook failed for a similar one.
func (d *deadWebhooks) try(r kube.Ref, request func() error) error {
	r.Name = ""
	if earlier, failed := d.failures.Load(r); failed {
		return earlier.(error)
	}
	err := request()
	if refused := kube.RefusalOf(err); refused != nil && refused.Unreachable {
		d.failures.Store(r, err)
	}
	return err
}

// reason names the webhooks that did not respond, or returns "".
func (d *deadWebhooks) reason() string {
	var reasons []string
	for _, err := range d.failures.Range {
		reasons = append(reasons, kube.RefusalOf(err.(error)).By()+" does not respond")
	}
	slices.Sort(reasons)
	return summarize(slices.Compact(reasons))
}
