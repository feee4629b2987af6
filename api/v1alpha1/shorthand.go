package v1alpha1

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/durations"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// expandShorthand converts the spellings that users know from other tools to the form that the type t has. It returns
// other nodes unchanged, and never modifies n, because aliases may refer to it.
func (d *document) expandShorthand(n *yaml.Node, field string, t reflect.Type) *yaml.Node {
	switch {
	case t == reflect.TypeFor[Patch]() && n.Kind == yaml.MappingNode:
		return d.expandPatchText(n, field)
	case n.Kind != yaml.ScalarNode || n.Tag != "!!str": // the other shorthands are strings
	case field == "include": // a single path
		return collectionAt(n, yaml.SequenceNode, n.Value)
	case t == reflect.TypeFor[Taint](): // key=value:effect
		rest, effect, _ := strings.Cut(n.Value, ":")
		key, value, _ := strings.Cut(rest, "=")
		return collectionAt(n, yaml.MappingNode, "key", key, "value", value, "effect", effect)
	case strings.Contains(n.Value, "d") && durationField().MatchString(withoutPool(field)): // days, such as 90d
		return stringAt(n, durations.DaysToHours(n.Value))
	}
	return n
}

// stringAt returns a string node with the position of n.
func stringAt(n *yaml.Node, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value, Line: n.Line, Column: n.Column}
}

// collectionAt returns a list or map of strings with the position of n.
func collectionAt(n *yaml.Node, kind yaml.Kind, content ...string) *yaml.Node {
	collection := &yaml.Node{Kind: kind, Line: n.Line, Column: n.Column}
	for _, value := range content {
		collection.Content = append(collection.Content, stringAt(n, value))
	}
	return collection
}

// expandPatchText returns a copy of an entry of patches in which the text of "patch: |" is replaced by its parsed YAML.
// As in Kustomize, a list in that text is a JSON patch, so its key becomes jsonPatch.
func (d *document) expandPatchText(entry *yaml.Node, field string) *yaml.Node {
	expanded := *entry
	expanded.Content = nil
	keys, values := d.pairs(entry, field, 0) // the text may come from a merge key
	for _, key := range keys {
		expanded.Content = append(expanded.Content, key, values[key.Value])
	}

	for pair := range slices.Chunk(expanded.Content, 2) {
		key, text := pair[0], kubeyaml.Dereference(pair[1])
		if key.Value != "patch" || text.Tag != "!!str" || !d.visit(text) {
			continue
		}
		at := join(field, key.Value)
		// lineOffset converts lines of the text to lines of the file. The text starts at line 2 of what is parsed
		// below.
		lineOffset := text.Line - 2
		if text.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
			lineOffset++ // the text starts below the key
		}
		pair[1] = collectionAt(text, yaml.MappingNode) // an empty patch, in case the text is invalid

		// The added line selects the YAML parser for JSON too, which keeps columns and the spelling of null.
		documents, err := kubeyaml.Documents("#\n" + text.Value)
		if mistake, failed := errors.AsType[kubeyaml.Error](err); failed {
			d.positions[at] = position{lineOffset + max(2, mistake.Line), 1}
			d.reject(at, "", "%s", mistake.Message)
		} else if len(documents) != 1 {
			d.reject(at, "one patch in each entry", "the text has %d YAML documents", len(documents))
		} else {
			pair[1] = documents[0]
			shiftLines(pair[1], lineOffset)
		}

		if pair[1].Kind == yaml.SequenceNode {
			pair[0] = stringAt(key, "jsonPatch")
		}
	}
	return &expanded
}
