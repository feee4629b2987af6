package kubeyaml

import "maps"

// Merge returns base with the fields of override, and modifies neither. Nested objects are merged; any other value,
// including a list or null, replaces the one in base. A nested object of base may also be a map[string]string.
func Merge(base, override map[string]any) map[string]any {
	merged := map[string]any{}
	maps.Copy(merged, base)
	for key, value := range override {
		if nested, ok := value.(map[string]any); ok {
			value = Merge(fieldsOf(base[key]), nested)
		}
		merged[key] = value
	}
	return merged
}

// fieldsOf returns the fields of an object. Other values have none.
func fieldsOf(value any) map[string]any {
	if fields, ok := value.(map[string]any); ok {
		return fields
	}
	fields := map[string]any{}
	texts, _ := value.(map[string]string)
	for key, text := range texts {
		fields[key] = text
	}
	return fields
}
