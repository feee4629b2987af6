package clusterfile

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Values decodes a cluster file for display, without validating it. A scalar that would print differently from how it
// is written, such as 0600 or 1.10, is returned as a string.
func Values(content []byte) (map[string]any, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(content, &document); err != nil {
		return nil, err
	}
	keepSpelling(&document)
	var values map[string]any
	err := document.Decode(&values)
	return values, err
}

// keepSpelling tags the keys below n as strings, and also the scalars that decoding would respell.
func keepSpelling(n *yaml.Node) {
	for i, child := range n.Content {
		keepSpelling(child)
		if child.Kind != yaml.ScalarNode || child.Tag == "!!str" || child.Tag == "!!null" || child.Tag == "!!merge" {
			continue
		}
		var value any
		isKey := n.Kind == yaml.MappingNode && i%2 == 0
		if isKey || child.Decode(&value) != nil || fmt.Sprint(value) != child.Value {
			child.Tag = "!!str"
		}
	}
}
