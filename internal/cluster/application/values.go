package application

import (
	"encoding/json"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// mergeValues returns a JSON object with the values of all documents in a chart's values files, and its inline values.
func mergeValues(c v1alpha1.Chart, resolve func(string) string) (json.RawMessage, error) {
	var converter kubeyaml.Converter
	var merged map[string]any
	for _, name := range c.ValuesFiles {
		f := file{name, resolve(name)}
		content, err := f.read()
		if err != nil {
			return nil, err
		}
		documents, err := f.documents(content)
		if err != nil {
			return nil, err
		}
		for _, n := range documents {
			value, err := converter.Value(n)
			if err != nil {
				return nil, f.wrap(err)
			}
			values, ok := value.(map[string]any)
			if !ok {
				return nil, f.errorAt(n.Line, "expected a map of values, such as replicas: 2")
			}
			merged = kubeyaml.Merge(merged, values)
		}
	}
	return json.Marshal(kubeyaml.Merge(merged, c.Values))
}
