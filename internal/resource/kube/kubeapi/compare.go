package kubeapi

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// Limits of a change to a user's object, as the plan shows it.
const maxDiffLines, maxDiffLine = 200, 300

// UserObject decodes an object from a manifest or a chart, and prepares it for server-side apply. It removes the fields
// that the server or a controller owns, so that they never count as drift. It moves a Secret's stringData to data,
// because the server does not remove a key that was dropped from stringData. Errors contain no secrets.
func UserObject(text []byte) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	// The error of UnmarshalJSON is dropped, because it quotes the text, which may contain secrets.
	if u.UnmarshalJSON(text) != nil || u.GetAPIVersion() == "" || u.GetName() == "" {
		return nil, fmt.Errorf("the object needs apiVersion, kind and metadata.name")
	}
	delete(u.Object, "status")
	for _, name := range serverMetadata {
		unstructured.RemoveNestedField(u.Object, "metadata", name)
	}

	unstructured.RemoveNestedField(u.Object, "metadata", "annotations", lastApplied)
	unstructured.RemoveNestedField(u.Object, "metadata", "annotations", "deployment.kubernetes.io/revision")
	unstructured.RemoveNestedField(u.Object, "spec", "template", "metadata", "creationTimestamp")
	if u.GetKind() == "ClusterRole" && u.Object["aggregationRule"] != nil {
		delete(u.Object, "rules") // a controller fills in the rules of an aggregated ClusterRole
	}
	if u.GetAPIVersion() == "v1" && u.GetKind() == secretKind {
		return u, mergeStringData(u.Object)
	}
	return u, nil
}

// mergeStringData moves a Secret's stringData into data, in place; stringData wins, as in the API server. It checks the
// values here, because the API server would quote an invalid one in its error.
func mergeStringData(secret map[string]any) error {
	merged := map[string]any{}
	for _, field := range []string{"data", "stringData"} {
		values, isMap := secret[field].(map[string]any)
		if !isMap && secret[field] != nil {
			return fmt.Errorf("%s must be a map", field)
		}

		for _, key := range slices.Sorted(maps.Keys(values)) { // sorted, for a stable error
			value, isString := values[key].(string)
			if !isString && values[key] != nil {
				return fmt.Errorf("%s.%s must be a string; put the value in quotes", field, kube.OneLine(key))
			}
			content := []byte(value)
			if field == "data" {
				var err error
				if content, err = base64.StdEncoding.DecodeString(value); err != nil {
					return fmt.Errorf("data.%s is not valid base64; use stringData for plain text", kube.OneLine(key))
				}
			}
			merged[key] = base64.StdEncoding.EncodeToString(content)
		}

		delete(secret, field)
	}

	if len(merged) > 0 {
		secret["data"] = merged
	}
	return nil
}

// Comparison describes how an object in the cluster differs from the desired one.
type Comparison struct {
	// Live is the object in the cluster. It is nil if the object, its namespace or its kind does not exist.
	Live *unstructured.Unstructured
	// Changes lists the fields that an apply would change, with secrets masked. It is empty if Live is nil.
	Changes []resource.Change
}

// Compare reads an object and finds the fields that a forced server-side apply by a field manager would change. It uses
// a dry run, unless the live object shows that nothing changes. Get want from UserObject, and set its namespace if
// kube.Client.Kind says that it needs one. If the dry run fails, the result still has Live. The error may quote the
// object, so show it only through SafeMessage.
func Compare(ctx context.Context, c *kube.Client, want *unstructured.Unstructured, manager string) (Comparison, error) {
	live, trial, err := tryApply(ctx, c, want, manager, nil, func() (*unstructured.Unstructured, error) {
		return c.ApplyStrict(ctx, want, manager, true)
	})
	if err != nil || trial == live {
		return Comparison{Live: live}, err
	}
	return Comparison{Live: live, Changes: FieldChanges(live, trial)}, nil
}

// compareAttempts limits the retries for an object that changes during the comparison, as controllers do right after an
// apply.
const compareAttempts = 10

// tryApply returns the live object, and the object as it would be after an apply of want, which it gets from dryRun. It
// first modifies want, by giving the ignored fields their live values.
//
// Both results are nil if the object does not exist. They are the same pointer if managedFields show that the apply
// would change nothing, so that no dry run was needed. If the dry run fails, live is returned with the error.
func tryApply(ctx context.Context, c *kube.Client, want *unstructured.Unstructured, manager string, ignored []string,
	dryRun func() (*unstructured.Unstructured, error)) (live, trial *unstructured.Unstructured, err error) {
	for range compareAttempts {
		live, err = c.Get(ctx, kube.RefOf(want))
		switch {
		case kube.IsNotFound(err):
			return nil, nil, nil
		case err != nil:
			return live, live, err
		}
		keepLiveValues(want, live, ignored)
		if AppliedBy(manager, live, want) {
			return live, live, nil
		}

		// A dry run returns the resource version that it started from. If that differs from live's, the object was
		// modified in between, so compare again.
		trial, err = dryRun()
		if err != nil || live.GetResourceVersion() == trial.GetResourceVersion() {
			return live, trial, err
		}
	}
	return nil, nil, fmt.Errorf("another client keeps modifying %s", kube.RefOf(want))
}

// FieldChanges lists the fields that differ between two versions of a user's object. Secrets are masked, long
// differences are shortened, and control characters are replaced.
func FieldChanges(before, after *unstructured.Unstructured) []resource.Change {
	var changes []resource.Change
	for _, f := range objectChanges(before, after) {
		c := f.change()
		c.What = printable(c.What)
		c.Old = printable(c.Old)
		c.New = printable(c.New)
		if more := len(c.Lines) - maxDiffLines; more > 0 {
			c.Lines = append(c.Lines[:maxDiffLines], fmt.Sprintf("@@ %d more lines @@", more))
		}
		for i, line := range c.Lines {
			c.Lines[i] = printable(line)
		}
		changes = append(changes, c)
	}
	return changes
}

// printable shortens a line and replaces its control characters. Unlike kube.OneLine, it keeps the indentation.
func printable(line string) string {
	if r := []rune(line); len(r) > maxDiffLine {
		line = string(r[:maxDiffLine]) + "…"
	}
	return strings.Map(func(r rune) rune {
		if r != '\t' && !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, line)
}
