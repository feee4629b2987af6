// Package schema generates the JSON Schema for cluster files from Go types and their field comments. It reads only
// source code and has no knowledge of clusters. Its output is api/v1alpha1/schema.json.
package schema

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
)

// Node is a schema, or a part of one (JSON Schema, draft 2020-12).
type Node struct {
	Schema      string   `json:"$schema,omitempty"`
	Title       string   `json:"title,omitempty"`
	Ref         string   `json:"$ref,omitempty"`
	Type        string   `json:"type,omitempty"`
	Description string   `json:"description,omitempty"`
	Const       string   `json:"const,omitempty"`
	Enum        []string `json:"enum,omitempty"`
	// Examples holds the field's default, unless the default depends on other fields. Editors suggest it. The "default"
	// keyword is not used, because editors would insert all defaults as soon as the user starts typing an object.
	Examples []any `json:"examples,omitempty"`
	// Minimum and Maximum of a number.
	Minimum    *int             `json:"minimum,omitempty"`
	Maximum    *int             `json:"maximum,omitempty"`
	Properties map[string]*Node `json:"properties,omitempty"`
	Required   []string         `json:"required,omitempty"`
	Items      *Node            `json:"items,omitempty"`
	// MinItems is the minimum length of a list.
	MinItems int `json:"minItems,omitempty"`
	// Additional is false for a struct, true for a free-form object, or the schema of a map's values.
	Additional any              `json:"additionalProperties,omitempty"`
	Defs       map[string]*Node `json:"$defs,omitempty"`

	// alsoTypes lists the types that are accepted besides Type: those of shorthands, and of text without quotes.
	alsoTypes []string
	order     []string // property names in declaration order, which editors follow
}

// MarshalJSON encodes the node with its properties in declaration order.
func (n *Node) MarshalJSON() ([]byte, error) {
	type plain Node // has no methods, which prevents recursion
	var types any
	if len(n.alsoTypes) > 0 {
		types = append([]string{n.Type}, n.alsoTypes...)
	} else if n.Type != "" {
		types = n.Type
	}

	return json.Marshal(struct {
		Schema string `json:"$schema,omitempty"`
		Title  string `json:"title,omitempty"`
		Type   any    `json:"type,omitempty"`
		*plain
		Properties properties       `json:"properties,omitzero"`
		Defs       map[string]*Node `json:"$defs,omitempty"`
	}{
		Schema: n.Schema, Title: n.Title, Type: types, plain: (*plain)(n),
		Properties: properties{order: n.order, of: n.Properties}, Defs: n.Defs,
	})
}

// UnmarshalJSON decodes a node. If the node accepts several types, Type is the first.
func (n *Node) UnmarshalJSON(content []byte) error {
	type plain Node // has no methods, which prevents recursion
	withRawType := struct {
		*plain
		Type json.RawMessage `json:"type"`
	}{plain: (*plain)(n)}
	if err := json.Unmarshal(content, &withRawType); err != nil || withRawType.Type == nil {
		return err
	}

	// "type" is either a list of names or a single name.
	var types []string
	if json.Unmarshal(withRawType.Type, &types) == nil && len(types) > 0 {
		n.Type = types[0]
		n.alsoTypes = types[1:]
		return nil
	}
	return json.Unmarshal(withRawType.Type, &n.Type)
}

// acceptBooleans lets a string, or each string in a list, also be true or false.
func (n *Node) acceptBooleans() {
	if n.Items != nil {
		n = n.Items
	}
	if n.Type == "string" {
		n.alsoTypes = append(n.alsoTypes, "boolean")
	}
}

// properties is a map of properties that is encoded in a fixed order.
type properties struct {
	order []string
	of    map[string]*Node
}

func (p properties) IsZero() bool { return len(p.of) == 0 }

// MarshalJSONTo encodes the properties as an object in p.order. encoding/json would sort the keys of a map.
func (p properties) MarshalJSONTo(e *jsontext.Encoder) error {
	if err := e.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, name := range p.order {
		if err := e.WriteToken(jsontext.String(name)); err != nil {
			return err
		}
		if err := jsonv2.MarshalEncode(e, p.of[name]); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndObject)
}

const defs = "#/$defs/"

// Read parses a schema produced by Generate.
func Read(content []byte) (*Node, error) {
	n := &Node{}
	if err := json.Unmarshal(content, n); err != nil {
		return nil, fmt.Errorf("reading the schema of cluster files: %w", err)
	}
	return n, nil
}

// Follow resolves a $ref in part against the root schema n. It returns part itself if there is no reference.
func (n *Node) Follow(part *Node) *Node {
	if name, ok := strings.CutPrefix(part.Ref, defs); ok {
		return n.Defs[name]
	}
	return part
}

// Default returns the field's default, or nil if there is none or it depends on other fields.
func (n *Node) Default() any {
	if len(n.Examples) == 0 {
		return nil
	}
	return n.Examples[0]
}

// Generate returns the schema for the struct type root, declared in the package in dir. defaults holds the default
// values as decoded JSON.
func Generate(dir, root string, defaults map[string]any) ([]byte, error) {
	g := generator{structs: map[string]*ast.TypeSpec{}, docs: map[string]string{}, consts: map[string]string{},
		typed: map[string]string{}, stringTypes: map[string][]string{},
		values: map[string][]ast.Expr{}, ranges: map[string][]ast.Expr{}, defs: map[string]*Node{}}
	if err := g.readPackage(dir); err != nil {
		return nil, err
	}
	if err := g.define(root); err != nil {
		return nil, err
	}

	// The root type is the schema itself, and not one of its definitions.
	top := g.defs[root]
	delete(g.defs, root)
	top.Defs = g.defs
	if err := errors.Join(g.addEnums(top), g.addBounds(top), addDefaults(top, top, defaults)); err != nil {
		return nil, err
	}

	top.Schema = "https://json-schema.org/draft/2020-12/schema"
	top.Title = "Kubewright cluster file"
	b, err := json.MarshalIndent(top, "", "  ")
	return append(b, '\n'), err
}

type generator struct {
	structs     map[string]*ast.TypeSpec
	docs        map[string]string     // doc comments by type name
	consts      map[string]string     // untyped constants by name; numbers in source form
	typed       map[string]string     // typed constants by name
	stringTypes map[string][]string   // constant values of each string type
	values      map[string][]ast.Expr // allowed values by field path, from validation code
	ranges      map[string][]ast.Expr // minimum and maximum by field path, from validation code
	defs        map[string]*Node
}

// readPackage collects the types, constants and validation rules of the package in dir.
func (g generator) readPackage(dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return err
	}

	fileSet := token.NewFileSet()
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(fileSet, name, nil, parser.ParseComments)
		if err != nil {
			return err
		}

		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.GenDecl:
				g.collectDeclarations(d)
			case *ast.FuncDecl:
				localConstants := localStrings(d)
				ast.Inspect(d, func(n ast.Node) bool { return g.collectRules(n, localConstants) })
			}
		}
	}
	return nil
}

// collectDeclarations records the types and constants that d declares.
func (g generator) collectDeclarations(d *ast.GenDecl) {
	for _, spec := range d.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			g.collectType(spec, commentText(d.Doc))
		case *ast.ValueSpec:
			if d.Tok == token.CONST {
				g.collectConstants(spec)
			}
		}
	}
}

// collectType records a struct type, or a type that is defined as another named type.
func (g generator) collectType(spec *ast.TypeSpec, doc string) {
	name := spec.Name.Name
	switch t := spec.Type.(type) {
	case *ast.StructType:
		g.structs[name] = spec
		g.docs[name] = doc
	case *ast.Ident:
		if t.Name == "string" && g.stringTypes[name] == nil {
			g.stringTypes[name] = []string{}
		}
		g.docs[name] = doc
	}
}

// collectConstants records the constants whose value is an integer or string literal. A string constant with a declared
// type is recorded as one of the allowed values of that type.
func (g generator) collectConstants(spec *ast.ValueSpec) {
	for i, v := range spec.Values {
		literal, ok := v.(*ast.BasicLit)
		if !ok {
			continue
		}

		name := spec.Names[i].Name
		switch literal.Kind {
		case token.INT:
			g.consts[name] = literal.Value
		case token.STRING:
			value, err := strconv.Unquote(literal.Value)
			if err != nil {
				continue
			}
			if t, typed := spec.Type.(*ast.Ident); typed {
				g.stringTypes[t.Name] = append(g.stringTypes[t.Name], value)
				g.typed[name] = value
			} else {
				g.consts[name] = value
			}
		}
	}
}

// localStrings returns the string constants declared in a function, such as const field = "hostPreparation".
func localStrings(f *ast.FuncDecl) map[string]string {
	texts := map[string]string{}
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.ValueSpec); ok {
			for i, v := range s.Values {
				if l, ok := v.(*ast.BasicLit); ok && l.Kind == token.STRING {
					texts[s.Names[i].Name], _ = strconv.Unquote(l.Value)
				}
			}
		}
		return true
	})
	return texts
}

// collectRules records the allowed values and ranges that it finds in validation calls such as:
//
//	oneOf(v, "kubeProxy.mode", c.KubeProxy.Mode, NFTables, IPTables)
//	v.between(field+".openFiles", p.OpenFiles, 1024, 1<<30)
//
// It skips fields of types that are used in several places, because their paths are not constant. It always
// returns true, so that ast.Inspect continues.
func (g generator) collectRules(n ast.Node, localConstants map[string]string) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) < 4 {
		return true
	}

	switch f := call.Fun.(type) {
	case *ast.Ident: // oneOf(v, path, value, allowed...)
		if path := pathOf(call.Args[1], localConstants); f.Name == "oneOf" && path != "" {
			g.values[path] = call.Args[3:]
		}
	case *ast.SelectorExpr: // v.between(path, value, low, high)
		if path := pathOf(call.Args[0], localConstants); f.Sel.Name == "between" && path != "" {
			g.ranges[path] = call.Args[2:]
		}
	}
	return true
}

// pathOf evaluates an expression such as field+".port" as a field path. It returns "" if the path is not constant.
// local holds the string constants of the enclosing function, by name.
func pathOf(e ast.Expr, local map[string]string) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		path, _ := strconv.Unquote(e.Value)
		return path
	case *ast.Ident:
		return local[e.Name]
	case *ast.BinaryExpr:
		begin := pathOf(e.X, local)
		end := pathOf(e.Y, local)
		if begin != "" && end != "" {
			return begin + end
		}
	}
	return ""
}

// field returns the schema of the field at path, or nil if there is none.
func (n *Node) field(path string) *Node {
	at := n
	for key := range strings.SplitSeq(path, ".") {
		at = n.Follow(at).Properties[key]
		if at == nil {
			return nil
		}
	}
	return at
}

// addEnums adds the allowed values from validation to string fields.
func (g generator) addEnums(root *Node) error {
	var errs []error
	for path, values := range g.values {
		property := root.field(path)
		if property == nil || property.Type != "string" {
			errs = append(errs, fmt.Errorf("validation checks %s, which is not a string field", path))
			continue
		}

		// The values that validation allows replace those that the field's type has.
		property.Enum = nil
		property.alsoTypes = nil
		for _, v := range values {
			value := ""
			switch v := v.(type) {
			case *ast.BasicLit:
				value, _ = strconv.Unquote(v.Value)
			case *ast.Ident:
				value = cmp.Or(g.consts[v.Name], g.typed[v.Name])
			}
			if value == "" {
				errs = append(errs, fmt.Errorf("validation of %s allows a value that is not a string constant", path))
				continue
			}
			property.Enum = append(property.Enum, value)
		}
	}
	return errors.Join(errs...)
}

// addBounds adds the minimum and maximum from validation to integer fields.
func (g generator) addBounds(root *Node) error {
	var errs []error
	for path, bounds := range g.ranges {
		property := root.field(path)
		if property == nil || property.Type != "integer" || len(bounds) != 2 {
			errs = append(errs, fmt.Errorf("validation checks %s, which is not an integer field", path))
			continue
		}

		low, errLow := g.number(bounds[0])
		high, errHigh := g.number(bounds[1])
		if err := errors.Join(errLow, errHigh); err != nil {
			errs = append(errs, fmt.Errorf("validation of %s: %w", path, err))
			continue
		}
		property.Minimum = &low
		property.Maximum = &high
	}
	return errors.Join(errs...)
}

// number evaluates an integer literal, an integer constant, or a left shift such as 1<<30.
func (g generator) number(e ast.Expr) (int, error) {
	switch e := e.(type) {
	case *ast.BasicLit:
		n, err := strconv.ParseInt(e.Value, 0, 64)
		return int(n), err
	case *ast.Ident:
		n, err := strconv.ParseInt(g.consts[e.Name], 0, 64)
		return int(n), err
	case *ast.BinaryExpr:
		left, errLeft := g.number(e.X)
		right, errRight := g.number(e.Y)
		if err := errors.Join(errLeft, errRight); err != nil {
			return 0, err
		}
		if e.Op != token.SHL {
			return 0, fmt.Errorf("unsupported operator %s", e.Op)
		}
		return left << right, nil
	}
	return 0, fmt.Errorf("%T is not an integer expression", e)
}

// addDefaults recursively stores the defaults of the fields under part as examples. root resolves references. Fields of
// the same struct type share one definition, so different defaults for them are an error.
func addDefaults(root, part *Node, defaults map[string]any) error {
	var errs []error
	for name, property := range root.Follow(part).Properties {
		switch value := defaults[name].(type) {
		case nil: // the field has no default
		case map[string]any:
			errs = append(errs, addDefaults(root, property, value))
		default:
			if value == "" { // a required field, which has no default
				continue
			}
			if property.Examples != nil && !reflect.DeepEqual(property.Examples, []any{value}) {
				errs = append(errs, fmt.Errorf("%s has conflicting defaults: %v and %v", name, value,
					property.Examples))
			}
			property.Examples = []any{value}
		}
	}
	return errors.Join(errs...)
}

// define adds a definition for a struct type and for the struct types that it contains.
func (g generator) define(name string) error {
	if g.defs[name] != nil {
		return nil
	}
	spec := g.structs[name]
	if spec == nil {
		return fmt.Errorf("there is no struct type %s", name)
	}

	n := &Node{Type: "object", Description: g.docs[name], Properties: map[string]*Node{}, Additional: false}
	if name == "Taint" { // a taint may also be written as the string key=value:effect
		n.alsoTypes = []string{"string"}
	}
	g.defs[name] = n

	var problems []error
	for _, f := range spec.Type.(*ast.StructType).Fields.List {
		tag, err := jsonTag(f)
		if err != nil {
			return err
		}
		problems = append(problems, g.addProperty(n, name, f, tag))
	}
	return errors.Join(problems...)
}

// jsonTag returns the json key of a field's tag, or "" if there is none.
func jsonTag(f *ast.Field) (string, error) {
	if f.Tag == nil {
		return "", nil
	}
	tag, err := strconv.Unquote(f.Tag.Value)
	return reflect.StructTag(tag).Get("json"), err
}

// addProperty adds a field with the given JSON tag to object, the definition of the named struct type.
func (g generator) addProperty(object *Node, typeName string, f *ast.Field, tag string) error {
	key, options, _ := strings.Cut(tag, ",")
	if key == "" || key == "-" || len(f.Names) != 1 {
		return fmt.Errorf("%s: a field has no JSON name", typeName)
	}
	goName := f.Names[0].Name

	property, err := g.schemaFor(f.Type)
	if err != nil {
		return fmt.Errorf("%s.%s: %w", typeName, key, err)
	}

	// A top-level field named like a constant, such as Kind, must have that constant's value.
	if value, ok := g.consts[goName]; ok && typeName == "Cluster" && property.Type == "string" && property.Enum == nil {
		property.Const = value
		property.alsoTypes = nil
	}
	switch key {
	case "value", "passwordCommand", "command", "beforeDrain", "afterReady": // an unquoted true is valid text here
		property.acceptBooleans()
	case "include", "patch": // these may also be written as one string; see expandShorthand in v1alpha1
		property.alsoTypes = []string{"string"}
	}

	object.Properties[key] = property
	object.order = append(object.order, key)
	if !strings.HasPrefix(options, "omitempty") {
		object.Required = append(object.Required, key)
		if property.Type == "array" {
			property.MinItems = 1
		}
	}

	property.Description = withJSONName(commentText(f.Doc), goName, key)
	if property.Description == "" {
		return fmt.Errorf("%s.%s: missing doc comment", typeName, key)
	}
	return nil
}

// schemaFor returns the schema for a Go type. For a struct type, it adds a definition and returns a reference to that.
// The Examples of a schema hold the field's default.
func (g generator) schemaFor(t ast.Expr) (*Node, error) {
	switch t := t.(type) {
	case *ast.StarExpr:
		n, err := g.schemaFor(t.X)
		if n != nil {
			n.Examples = nil // a pointer's default is not the zero value
		}
		return n, err

	case *ast.ArrayType:
		items, err := g.schemaFor(t.Elt)
		return &Node{Type: "array", Items: items}, err

	case *ast.MapType:
		if value, ok := t.Value.(*ast.Ident); ok && value.Name == "any" {
			return &Node{Type: "object", Additional: true}, nil
		}
		values, err := g.schemaFor(t.Value)
		if err != nil {
			return nil, err
		}
		values.acceptBooleans() // in a map of strings, such as labels, an unquoted true is valid text
		return &Node{Type: "object", Additional: values}, nil

	case *ast.Ident:
		switch t.Name {
		case "string":
			return &Node{Type: "string", alsoTypes: []string{"number"}}, nil // an unquoted 1.10 is valid text
		case "bool":
			return &Node{Type: "boolean", Examples: []any{false}}, nil
		case "int":
			return &Node{Type: "integer"}, nil
		}
		if values, ok := g.stringTypes[t.Name]; ok {
			return &Node{Type: "string", Description: g.docs[t.Name], Enum: values}, nil
		}
		return &Node{Ref: defs + t.Name}, g.define(t.Name)
	}
	return nil, fmt.Errorf("unsupported field type %T", t)
}

// commentText joins the lines of a comment into one paragraph.
func commentText(c *ast.CommentGroup) string { return strings.Join(strings.Fields(c.Text()), " ") }

// withJSONName replaces the Go field name at the start of a doc comment with the field's name in the cluster file.
func withJSONName(doc, name, key string) string {
	if rest, ok := strings.CutPrefix(doc, name+" "); ok {
		return key + " " + rest
	}
	return doc
}
