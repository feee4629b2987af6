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
	d.warnAboutInlinePasswords(field, value)
	values, _ := value.(map[string]any)
	return values
}

func isMergePatch(field string) bool {
	return section(field) == "patches" && strings.HasSuffix(field, "].patch")
}

// placeholder matches a variable in a value without spaces. Other values are often scripts for a container.
var placeholder = lazyRegexp(`^\S*?\$\{(\w+)\}\S*$`)

// inspectValues walks the inline values of a chart or patch, and records each ${NAME} for warnAboutPlaceholders.
// nullDeletes is true for a patch, where a key without a value deletes a field and therefore gets a warning. The
// conversion of n must have succeeded, which limits its aliases.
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
				d.warnAt(key, at, "null if that is intended; otherwise remove the key",
					"the key has no value, so the patch deletes this field")
			}
			d.inspectValues(value, at, nullDeletes)
		}
	default:
		if m := placeholder().FindStringSubmatch(n.Value); m != nil {
			d.positions[field] = position{n.Line, n.Column}
			d.placeholders[field] = m[1]
		}
	}
}

// warnAboutPlaceholders warns about ${NAME} if the workstation has that variable. Other names are probably meant for
// the application, which expands them in its container.
func (v *validation) warnAboutPlaceholders(w Workstation) {
	if w == nil {
		return
	}
	for field, name := range v.placeholders {
		if _, set := w.LookupEnv(name); set {
			v.warn(field, wantExpanded,
				fmt.Sprintf("${%s} is passed on as written, because environment variables are not expanded", name))
		}
	}
}
