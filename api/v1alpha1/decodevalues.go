package v1alpha1

import (
	"errors"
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
	}
	d.warnAboutInlinePasswords(field, value)
	values, _ := value.(map[string]any)
	return values
}
