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
	keys, valuesByKey := d.pairs(entry, field) // the text may come from a merge key
	for _, key := range keys {
		expanded.Content = append(expanded.Content, key, valuesByKey[key.Value])
	}

	// Each pair is a key and its value. Assigning to it changes expanded.Content.
	for pair := range slices.Chunk(expanded.Content, 2) {
		key := pair[0]
		text := kubeyaml.Dereference(pair[1])
		if key.Value != "patch" || text.Tag != "!!str" || !d.visit(text) {
			continue
		}
		pair[1] = d.parsePatchText(text, join(field, key.Value))
		if pair[1].Kind == yaml.SequenceNode {
			pair[0] = stringAt(key, "jsonPatch")
		}
	}
	return &expanded
}

// parsePatchText parses the YAML or JSON in the string node text, and returns it with the line numbers of the cluster
// file. If the text is invalid, it records a problem for field and returns an empty patch.
func (d *document) parsePatchText(text *yaml.Node, field string) *yaml.Node {
	// A leading comment line makes Documents use the YAML parser for JSON too, which keeps columns and the spelling of
	// null. The text therefore starts in the second line of the parser's input.
	const firstLine = 2
	documents, err := kubeyaml.Documents("#\n" + text.Value)

	lineOffset := text.Line - firstLine // converts the parser's line numbers to those of the file
	if text.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		lineOffset++ // after | or >, the text starts below the key
	}

	emptyPatch := collectionAt(text, yaml.MappingNode)
	if mistake, failed := errors.AsType[kubeyaml.Error](err); failed {
		d.positions[field] = position{line: lineOffset + max(firstLine, mistake.Line), column: 1}
		d.reject(field, "", "%s", mistake.Message)
		return emptyPatch
	}
	if len(documents) != 1 {
		d.reject(field, "one patch in each entry", "the text has %d YAML documents", len(documents))
		return emptyPatch
	}

	shiftLines(documents[0], lineOffset)
	return documents[0]
}
