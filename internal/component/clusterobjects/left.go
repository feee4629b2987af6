package clusterobjects

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// namesPerRule keeps a CEL expression below its limit of 100,000 characters, even with names of 253.
const namesPerRule = 300

// rejectRemoved returns the validations of the policy in left.yaml. Each name has its own line, for short diffs. The
// reason stays at its default, Invalid, because the kubelet does not log the message of a Forbidden error.
func rejectRemoved(names []string) []any {
	if len(names) == 0 {
		return []any{map[string]any{"expression": "true"}} // a policy needs a validation
	}

	var validations []any
	for part := range slices.Chunk(names, namesPerRule) {
		validations = append(validations, map[string]any{
			"expression": "!(variables.node in [\n" + strings.Join(lists.Map(part, strconv.Quote), ",\n") + "\n])",
			"message": "this host left the cluster, and its name cannot be used; join under another name, or add the " +
				"host to Kubewright's cluster file again",
		})
	}
	return validations
}
