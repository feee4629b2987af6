package helm

import "encoding/json"

// HideValues hides a chart's values, which are given as JSON, in a message from helm.
func HideValues(message string, valuesJSON []byte) string {
	var values map[string]any
	_ = json.Unmarshal(valuesJSON, &values) // loading has validated the JSON; empty input has no values
	return newRedactor(nil, values).message(message)
}
