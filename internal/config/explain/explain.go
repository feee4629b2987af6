// Package explain describes the fields of the cluster file, based on its JSON Schema. It prints nothing.
package explain

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/api/v1alpha1/schema"
	"github.com/kubewright/kubewright/internal/config/draft"
)

// Field describes a cluster file field, for text and JSON output.
type Field struct {
	// Field is the full path, such as "network.flannel.backend". It is empty for the top level.
	Field string `json:"field"`
	// Type is the type as users see it, such as "string", "list of objects" or "map of strings".
	Type     string   `json:"type"`
	Required bool     `json:"required,omitempty"`
	Values   []string `json:"values,omitempty"` // the allowed values
	// Default is the field's default value, or nil if there is none or it depends on other fields. The Said field holds
	// the value in the user's cluster file, or nil if it is unset.
	Default any     `json:"default,omitempty"`
	Said    any     `json:"said,omitempty"`
	What    string  `json:"what"`
	Fields  []Field `json:"fields,omitempty"` // nested fields, or the fields of each list item
	// Effects lists what a change does to a running cluster. It is empty for a section.
	Effects []Effect `json:"effects,omitempty"`
}

// Schema is the schema of cluster files.
type Schema struct {
	*schema.Node
	File map[string]any // File is the user's parsed cluster file, or nil if there is none.
}

// ReadSchema returns the built-in schema.
func ReadSchema() (Schema, error) {
	n, err := schema.Read(v1alpha1.Schema())
	return Schema{Node: n}, err
}

// valueInFile returns the value that the user's cluster file sets for a field. It returns nil if the field is unset or
// is inside a list, where each item has its own value.
func (s Schema) valueInFile(path string) any {
	var at any = s.File
	for name := range strings.SplitSeq(path, ".") {
		fields, _ := at.(map[string]any)
		at = fields[name]
	}
	return at
}

// listIndex matches a list index in a field path. Lookups ignore it.
var listIndex = regexp.MustCompile(`\[[0-9]*\]`)

// Find returns the description of the field at a dotted path.
func (s Schema) Find(path string) (Field, error) {
	node := s.Node
	resolvedPath := ""
	field := s.explain("", node, true)
	if path == "" {
		return field, nil
	}

	for name := range strings.SplitSeq(listIndex.ReplaceAllString(path, ""), ".") {
		parent := s.objectNode(node)
		next := parent.Properties[name]
		if len(parent.Properties) == 0 {
			return field, fmt.Errorf(`%s has no documented nested fields; see "kubewright explain %[1]s"`, resolvedPath)
		}
		if next == nil {
			return field, fmt.Errorf("%s has no field %s; its fields are %s", cmp.Or(resolvedPath, "the cluster file"),
				name,
				strings.Join(slices.Sorted(maps.Keys(parent.Properties)), ", "))
		}
		resolvedPath = strings.TrimPrefix(resolvedPath+"."+name, ".")
		field = s.explain(resolvedPath, next, slices.Contains(parent.Required, name))
		node = next
	}
	return field, nil
}

// objectNode returns the schema node that lists a field's nested fields. For a list, that is the node of the item type.
func (s Schema) objectNode(n *schema.Node) *schema.Node {
	for n.Items != nil {
		n = n.Items
	}
	return s.Follow(n)
}

// explain describes a field and its direct children.
func (s Schema) explain(path string, n *schema.Node, required bool) Field {
	f := s.brief(path, n, required)
	inside := s.objectNode(n)
	for _, required := range []bool{true, false} { // required fields come first
		for _, name := range slices.Sorted(maps.Keys(inside.Properties)) {
			if slices.Contains(inside.Required, name) == required {
				child := strings.TrimPrefix(path+"."+name, ".")
				f.Fields = append(f.Fields, s.brief(child, inside.Properties[name], required))
			}
		}
	}
	return f
}

// brief describes a field without its children. Only a field that is not a section gets effects, and its value from the
// user's cluster file.
func (s Schema) brief(path string, n *schema.Node, required bool) Field {
	f := Field{Field: path, Type: typeName(n), Required: required,
		What: n.Description, Values: s.objectNode(n).Enum, Default: n.Default()}
	isSection := len(s.objectNode(n).Properties) > 0
	if !isSection {
		f.Effects = effectsOf(EffectRules(), path)
	}
	if n.Const != "" {
		f.Values = []string{n.Const}
	} else if !isSection {
		f.Said = s.valueInFile(path)
	}

	// Remove the default value from the description, where it is meant for editors, because explain shows it
	// separately.
	if f.Default != nil {
		text := draft.InLine(f.Default)
		f.What = strings.NewReplacer(
			"; "+text+" by default.", ".",
			"; "+strings.Trim(text, "[]")+" by default.", ".", // a list may be described without its brackets
			" (default)", "",
		).Replace(f.What)
	}
	return f
}

// typeName returns the name of a field's type for help and the field reference.
func typeName(n *schema.Node) string {
	switch values, isMap := n.Additional.(map[string]any); {
	case n.Type == "array":
		return "list of " + typeName(n.Items) + "s"
	case isMap:
		if types, hasSeveralTypes := values["type"].([]any); hasSeveralTypes {
			return fmt.Sprintf("map of %ss", types[0])
		}
		return fmt.Sprintf("map of %ss", values["type"])
	case n.Additional == true:
		return "free-form object"
	case n.Type == "": // A schema node without a type is a reference to a struct type.
		return "object"
	}
	return n.Type
}
