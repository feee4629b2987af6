package v1alpha1

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// isChartValues reports whether a field holds the inline values of a chart.
func isChartValues(field string) bool {
	return strings.HasPrefix(field, "charts[") && strings.HasSuffix(field, "].values")
}

// decodeChartValues decodes a mapping as Helm would read it from a values file. Unlike in the rest of the cluster file,
// null is a value, and yes and no are booleans. kubectl reads a patch in the same way.
func (d *document) decodeChartValues(n *yaml.Node, field string) map[string]any {
	value, err := d.chartValues.Value(n)
	if mistake, failed := errors.AsType[kubeyaml.Error](err); failed {
		d.positions[field] = position{mistake.Line, 1}
		d.reject(field, "", "%s", mistake.Message)
	} else {
		d.inspectValues(n, field, patchContent().MatchString(field))
	}
	d.refuseInlinePasswords(field, value)
	values, _ := value.(map[string]any)
	return values
}

func isMergePatch(field string) bool {
	return section(field) == "patches" && strings.HasSuffix(field, "].patch")
}

var (
	// placeholder matches each ${NAME}, and a $NAME that is the whole value. Charts use other $ signs, as in templates.
	placeholder = lazyRegexp(`\$\{(\w+)\}|^\$([A-Z_][A-Z0-9_]*)$`)
	// containerCommand matches the paths of a container's command and arguments.
	containerCommand = lazyRegexp(`(?i)(command|args)(\[\d+\])?$`)
)

// isScript reports whether a value of a chart or patch is probably a script or a configuration file, whose variables
// are expanded in the container.
func isScript(field, value string) bool {
	return strings.Contains(value, "\n") || (strings.Contains(value, " ") && containerCommand().MatchString(field))
}

// inspectValues walks the inline values of a chart or patch, and refuses variables. nullDeletes is true for a patch,
// where a key without a value would delete a field and is therefore refused. The conversion of n must have succeeded,
// which limits its aliases.
func (d *document) inspectValues(n *yaml.Node, field string, nullDeletes bool) {
	n = kubeyaml.Dereference(n)
	switch n.Kind {
	case yaml.SequenceNode:
		for i, item := range n.Content {
			d.inspectValues(item, fmt.Sprintf("%s[%d]", field, i), nullDeletes)
		}
	case yaml.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			key := pair[0]
			value := pair[1]
			at := shorten(join(field, pair[0].Value))
			if nullDeletes && value.Tag == "!!null" && value.Value == "" {
				d.refuseAt(key, at, "null if that is intended; otherwise remove the key",
					"the key has no value, so the patch would delete this field")
			}
			d.inspectValues(value, at, nullDeletes)
		}
	default:
		if isScript(field, n.Value) {
			return
		}
		for _, m := range placeholder().FindAllStringSubmatch(n.Value, maxVariables) {
			d.positions[field] = position{n.Line, n.Column}
			d.refuseVariable(field, m[1]+m[2]) // only one of the alternatives has matched
		}
	}
}
