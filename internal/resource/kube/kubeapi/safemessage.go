package kubeapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// minQuotedSecret is the length from which a secret is removed from messages. Shorter values match ordinary text.
const minQuotedSecret = 4

// SafeMessage returns the message of a failed request for an object as one bounded line, without the object's secret
// values. A webhook may quote a Secret in any encoding, so for Secrets it shows only the API server's own messages.
func SafeMessage(err error, object *unstructured.Unstructured) string {
	message := err.Error()
	if object.GetKind() == secretKind {
		const notShown = "; the response is not shown because it may contain the secret"
		switch r := kube.RefusalOf(err); {
		case r != nil && r.Unreachable:
			return r.By() + " did not respond" + notShown
		case r != nil:
			return "it is rejected by " + r.By() + notShown
		case kube.IsSchemaViolation(err):
			// The message quotes a value of the wrong type after "got", so remove that part.
			message = regexp.MustCompile(`, got [^\n]*`).ReplaceAllString(message, "")
		case kube.QuotesObject(err) && !apierrors.IsInvalid(err):
			return "the API server rejected it" + notShown
		}
	}

	values := secretMasker{kind: object.GetKind()}.hiddenValues(rootPath, object.Object)
	// Replace the longest values first, because one value may contain another.
	slices.SortFunc(values, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, value := range values {
		if len(value) < minQuotedSecret {
			continue
		}
		// The message may quote the value verbatim, or escaped as in Go or JSON, without the enclosing quotes.
		inGo := strconv.Quote(value)
		inJSON, _ := json.Marshal(value) // strings always encode
		for _, form := range []string{value, inGo[1 : len(inGo)-1], string(inJSON[1 : len(inJSON)-1])} {
			message = strings.ReplaceAll(message, form, resource.Hidden)
		}
	}
	return kube.OneLine(message)
}

// hiddenValues returns the strings at and below a field path that must not be shown. A Secret's values are listed both
// base64-encoded and decoded.
func (s secretMasker) hiddenValues(path string, v any) []string {
	var found []string
	switch v := v.(type) {
	case string:
		if !s.mustHide(path, v) {
			return nil
		}
		found = []string{v}
		if decoded, err := base64.StdEncoding.DecodeString(v); err == nil && s.kind == secretKind {
			found = append(found, string(decoded))
		}
	case map[string]any:
		for key, item := range v {
			found = append(found, s.hiddenValues(childPath(path, key), item)...)
		}
	case []any:
		for _, item := range v {
			m, _ := item.(map[string]any)
			name, _ := m["name"].(string)
			found = append(found, s.hiddenValues(path+"["+name+"]", item)...)
		}
	}
	return found
}
