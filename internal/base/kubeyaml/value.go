// Package kubeyaml reads YAML and JSON with the types that kubectl and Helm give to values. Unlike them, it keeps line
// numbers, refuses duplicate keys and limits the expansion of aliases. Its errors never quote the input, which may hold
// secrets.
package kubeyaml

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Error is a mistake in a line of the input. Line starts at 1, and is 0 if the line is unknown.
type Error struct {
	Line    int
	Message string
}

func (e Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

func errorAt(n *yaml.Node, format string, a ...any) error {
	return Error{n.Line, fmt.Sprintf(format, a...)}
}

// Limits of a Converter, with aliases expanded.
const (
	maxDepth  = 200
	maxValues = 2_000_000
	maxText   = 64 << 20
)

// Converter converts YAML nodes to JSON values. Its limits apply to the sum of all calls. The zero value is ready to
// use.
type Converter struct{ values, text int }

// Value returns a node as nil, a bool, an int64, a float64, a string, a []any or a map[string]any. Keys keep their
// text. The error is an Error.
func (c *Converter) Value(n *yaml.Node) (any, error) { return c.value(n, 0) }

// value converts a node recursively, as Value describes. depth counts the enclosing collections and aliases.
func (c *Converter) value(n *yaml.Node, depth int) (any, error) {
	if err := c.count(n, depth); err != nil {
		return nil, err
	}

	switch {
	case n.Kind == yaml.AliasNode:
		return c.value(n.Alias, depth+1)
	case n.Kind == yaml.MappingNode && n.Tag == "!!map":
		return c.mapping(n, depth)
	case n.Kind == yaml.SequenceNode && n.Tag == "!!seq":
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			var err error
			if list[i], err = c.value(item, depth+1); err != nil {
				return nil, err
			}
		}
		return list, nil
	case n.Kind == yaml.ScalarNode:
		return scalar(n)
	}
	return nil, errorAt(n, unsupportedTag)
}

const unsupportedTag = "the value has an unsupported YAML tag; put text that starts with ! in quotes"

// count adds a node to the totals, and fails if a limit is exceeded.
func (c *Converter) count(n *yaml.Node, depth int) error {
	c.values++
	c.text += len(n.Value)
	switch {
	case depth > maxDepth:
		return errorAt(n, "values are nested more than %d deep, or an alias refers to itself", maxDepth)
	case c.values > maxValues || c.text > maxText:
		return errorAt(n, "there are more than %d keys and values or %d MiB of text, with YAML aliases expanded",
			maxValues, maxText>>20)
	}
	return nil
}

// mapping converts a map. Its own keys take precedence over those from a merge key (<<). As in kubectl, a
// later merge key takes precedence over an earlier one.
func (c *Converter) mapping(n *yaml.Node, depth int) (map[string]any, error) {
	explicit := map[string]any{}
	lineOfKey := map[string]int{}
	merged := map[string]any{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		writtenKey := n.Content[i] // may be an alias; errors refer to its line
		key := Dereference(writtenKey)
		if key.Kind != yaml.ScalarNode {
			return nil, errorAt(writtenKey, "a key is a map or a list; templates such as {{ … }} are not expanded")
		}
		if firstLine, isDuplicate := lineOfKey[key.Value]; isDuplicate && key.Tag != "!!merge" {
			return nil, errorAt(writtenKey, "the key is already in line %d; remove one, or separate objects with ---",
				firstLine)
		}

		lineOfKey[key.Value] = writtenKey.Line
		if err := c.count(key, depth); err != nil {
			return nil, err
		}
		value, err := c.value(n.Content[i+1], depth+1)
		if err != nil {
			return nil, err
		}

		if key.Tag != "!!merge" {
			explicit[key.Value] = value
		} else if sources := mergeSources(value); sources != nil {
			maps.Copy(merged, sources)
		} else {
			return nil, errorAt(writtenKey, "<< needs a map or a list of maps")
		}
	}

	if len(merged) == 0 {
		return explicit, nil
	}
	maps.Copy(merged, explicit)
	return merged, nil
}

// mergeSources combines the maps of a merge key, of which the first takes precedence. It returns nil if value is
// neither a map nor a list of maps.
func mergeSources(value any) map[string]any {
	sources, isList := value.([]any)
	if !isList {
		sources = []any{value}
	}

	merged := map[string]any{}
	for _, source := range slices.Backward(sources) {
		source, ok := source.(map[string]any)
		if !ok {
			return nil
		}
		maps.Copy(merged, source)
	}
	return merged
}

// Dereference returns the node that an alias refers to, and any other node unchanged.
func Dereference(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// scalar converts a scalar node to nil, a bool, an int64, a float64 or a string, as kubectl and Helm would.
func scalar(n *yaml.Node) (any, error) {
	var b bool
	var i int64
	var f float64
	switch n.Tag {
	case "!!null":
		return nil, nil
	case "!!str", "!!timestamp", "!!merge":
		// In YAML 1.1, words such as yes and off are booleans unless they are quoted. Style 0 is plain text.
		if value, isBoolean := OldBoolean(n.Value); isBoolean && n.Style == 0 {
			return value, nil
		}
		return n.Value, nil
	case "!!bool":
		if n.Decode(&b) == nil {
			return b, nil
		}
	case "!!int", "!!float":
		if n.Tag == "!!int" && n.Decode(&i) == nil {
			return i, nil
		}
		// An integer that does not fit an int64 also becomes a float.
		if n.Decode(&f) == nil && !math.IsNaN(f) && !math.IsInf(f, 0) {
			return f, nil
		}
	default:
		return nil, errorAt(n, unsupportedTag)
	}
	return nil, errorAt(n, "JSON cannot represent the value; put it in quotes if it is text")
}

// OldBoolean reports whether a word is a boolean only in YAML 1.1, which kubectl and Helm read, and returns its value.
func OldBoolean(word string) (value, isBoolean bool) {
	switch word {
	case "y", "Y", "yes", "Yes", "YES", "on", "On", "ON":
		return true, true
	case "n", "N", "no", "No", "NO", "off", "Off", "OFF":
		return false, true
	}
	return false, false
}
