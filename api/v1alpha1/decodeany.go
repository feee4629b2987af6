package v1alpha1

import (
	"fmt"
	"math"

	"go.yaml.in/yaml/v3"
)

// Limits for free-form fields such as kubelet.config. They bound alias expansion, and are far above what Kubernetes
// configurations need.
const (
	maxAnyDepth  = 16
	maxAnyValues = 10_000
	maxAnyKey    = 253
)

// decodeAny decodes a node into a JSON-compatible value: a string, bool, int64, float64, slice or map. It returns nil
// for null. It also returns nil for an unsupported value, and records a problem. upstreamType describes the type that
// Kubernetes expects (see upstreamJSON), or is nil if that is unknown.
func (d *document) decodeAny(n *yaml.Node, field string, depth int, upstreamType any) any {
	d.positions[field] = position{n.Line, n.Column}
	if !d.visit(n) || !d.visitAny(field, depth) { // the file exceeds a size or depth limit
		return nil
	}

	switch n.Kind {
	case yaml.AliasNode:
		value := d.decodeAny(n.Alias, field, depth+1, upstreamType)
		d.positions[field] = position{n.Line, n.Column} // report problems where the alias is used
		return value
	case yaml.MappingNode:
		return d.decodeAnyMap(n, field, depth, upstreamType)
	case yaml.SequenceNode:
		list := make([]any, 0, len(n.Content))
		for i, c := range n.Content {
			at := fmt.Sprintf("%s[%d]", field, i)
			value := d.decodeAny(c, at, depth+1, itemType(upstreamType))
			if d.empty[at] {
				d.reject(at, "a value", "it is empty")
			}
			list = append(list, value)
		}
		return list
	}

	d.refuseVariables(field, n.Value)
	// Where Kubernetes expects text, keep an unquoted value such as 1.10 or true as it is written.
	if (upstreamType == "string" || upstreamType == "duration") && hasText(n) {
		return n.Value
	}
	return d.decodeAnyScalar(n, field)
}

// visitAny counts a value in a free-form field, and reports whether the count and depth are within their limits.
func (d *document) visitAny(field string, depth int) bool {
	switch {
	case d.values > maxAnyValues:
		return false // an earlier call has recorded the problem
	case depth > maxAnyDepth:
		d.reject(field, fmt.Sprintf("at most %d", maxAnyDepth), "it is nested too deeply")
		return false
	}

	d.values++
	if d.values > maxAnyValues {
		d.reject(field, fmt.Sprintf("at most %d", maxAnyValues), "there are too many values when YAML aliases are expanded")
		return false
	}
	return true
}

// decodeAnyMap is decodeAny for a mapping. It omits the keys whose value is null or invalid.
func (d *document) decodeAnyMap(n *yaml.Node, field string, depth int, upstreamType any) map[string]any {
	object := map[string]any{}
	keys, values := d.pairs(n, field)
	for _, k := range keys {
		if len(k.Value) == 0 || len(k.Value) > maxAnyKey {
			d.positions[field] = position{k.Line, k.Column}
			d.reject(field, fmt.Sprintf("keys of 1 to %d characters", maxAnyKey),
				"a key has %d characters", len(k.Value))
			continue
		}
		value := d.decodeAny(values[k.Value], join(field, k.Value), depth+1, fieldType(upstreamType, k.Value))
		if value != nil {
			object[k.Value] = value
		}
	}
	return object
}

// decodeAnyScalar returns a scalar as a string, bool, int64 or float64, according to its YAML tag. It returns nil for
// null, and also for a value that JSON cannot represent, for which it records a problem.
func (d *document) decodeAnyScalar(n *yaml.Node, field string) any {
	switch n.Tag {
	case "!!null":
		d.empty[field] = true
		return nil
	case "!!str", "!!timestamp":
		return n.Value
	case "!!bool":
		var b bool
		if n.Decode(&b) == nil {
			return b
		}
	case "!!int":
		var i int64
		if n.Decode(&i) == nil {
			d.refuseOctal(field, n, i)
			return i
		}
	case "!!float":
		var f float64
		if n.Decode(&f) == nil && !math.IsNaN(f) && !math.IsInf(f, 0) {
			return f
		}
	}
	d.reject(field, "a string, a number, true or false", "%q is %s that JSON cannot represent", n.Value, kindOf(n))
	return nil
}
