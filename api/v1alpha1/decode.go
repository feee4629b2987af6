package v1alpha1

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// position is a location in a file. Lines and columns start at 1.
type position struct{ line, column int }

// document holds the state of parsing a cluster file: the position of each field, and the problems found so far.
type document struct {
	file      string
	positions map[string]position // by field path
	empty     map[string]bool     // fields that are present but have no value
	problems  []Problem
	refusals  []Problem
	warnings  []Problem
	// controls has the first control character of each field that has one where none is allowed.
	controls map[string]rune
	// booleans lists the string fields that are set to true or false without quotes.
	booleans []string
	// references lists the fields that name a file or an environment variable on the workstation.
	references []reference
	// rejected has the fields with a problem, and faulty also has their ancestors.
	rejected, faulty map[string]bool
	nodes            int  // YAML nodes visited, with aliases and ranges expanded
	bytes            int  // length of the text in those nodes
	values           int  // values visited in free-form fields
	stopped          bool // decoding ended early at a limit
	notYAML          bool
	included         bool // the file is included by another
	// parts lists the files whose merged tree is decoded. It is nil for a single file.
	parts []Part
	// commands has the commands that run on the workstation, by field.
	commands map[string][]string
	// chartValues converts the inline values of all charts and patches, which share its limits.
	chartValues kubeyaml.Converter
}

func newDocument(file string) *document {
	return &document{file: file, positions: map[string]position{"": {1, 1}}, empty: map[string]bool{},
		rejected: map[string]bool{}, faulty: map[string]bool{}, commands: map[string][]string{}}
}

// maxMerges limits the nesting of merge keys (<<), which can be recursive.
const maxMerges = 8

// reject records a problem with a field. want describes the expected value, and wrong is a format string that describes
// the error.
func (d *document) reject(field, want, wrong string, a ...any) {
	wrong = fmt.Sprintf(wrong, a...)
	if at, name, _ := lookalike(wrong); at >= 0 { // the quoted value would otherwise look correct
		wrong += ": it contains " + name
	}
	d.record(field, want, wrong)
}

// record is like reject, for a finished description.
func (d *document) record(field, want, wrong string) {
	d.problems = append(d.problems, d.problem(field, want, wrong))
	d.rejected[field] = true
	for at := field; !d.faulty[at]; at = parent(at) {
		d.faulty[at] = true
	}
}

// warn records a warning about a field. Warnings do not make the file invalid.
func (d *document) warn(field, want, wrong string) {
	d.warnings = append(d.warnings, d.problem(field, want, wrong))
}

// warnAt is like warn, for a node whose position is not recorded.
func (d *document) warnAt(n *yaml.Node, field, want, wrong string) {
	d.warnings = append(d.warnings, d.problemAt(n, field, want, wrong))
}

// problemAt returns a Problem located at a node.
func (d *document) problemAt(n *yaml.Node, field, want, wrong string) Problem {
	p := d.problem(field, want, wrong)
	p.Line = n.Line
	p.Column = n.Column
	return p
}

// problem returns a Problem located at the field or, if the field is not in the file, at its nearest ancestor that is.
func (d *document) problem(field, want, wrong string) Problem {
	at := field
	for {
		if p, ok := d.positions[at]; ok {
			return Problem{File: d.file, Line: p.line, Column: p.column, Field: shorten(field), Wrong: shorten(wrong),
				Want: want}
		}
		at = parent(at)
	}
}

// parent returns the path of a field's parent. The root's path is "".
func parent(field string) string {
	return field[:max(0, strings.LastIndexAny(field, ".["))]
}

func join(field, key string) string {
	if field == "" {
		return key
	}
	return field + "." + key
}

// decode decodes a YAML node into v, whose type is declared in this package. It records type mismatches, and the
// position of the node under field, which is a path such as hosts[0].name.
func (d *document) decode(n *yaml.Node, field string, v reflect.Value) {
	d.positions[field] = position{n.Line, n.Column}
	if !d.visit(n) { // the file exceeds a size limit
		return
	}
	if n.Kind == yaml.AliasNode {
		d.decode(n.Alias, field, v)
		d.positions[field] = position{n.Line, n.Column} // report problems where the alias is used
		return
	}
	if n.Kind == yaml.ScalarNode && n.Tag == "!!null" {
		d.empty[field] = true
		return // null is treated as unset
	}

	n = d.expandShorthand(n, field, v.Type())
	switch v.Kind() {
	case reflect.Pointer:
		p := reflect.New(v.Type().Elem())
		d.decode(n, field, p.Elem())
		v.Set(p)

	case reflect.Struct:
		d.decodeStruct(n, field, v)

	case reflect.Slice:
		if n.Kind != yaml.SequenceNode {
			d.reject(field, cmp.Or(tightItemHint(n.Value), listHint(field)), "it is %s", kindOf(n))
			return
		}
		if len(n.Content) > maxItems {
			d.reject(field, fmt.Sprintf("at most %d", maxItems), "the list has %d entries", len(n.Content))
			return
		}

		v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
		for i, c := range n.Content {
			d.decode(c, fmt.Sprintf("%s[%d]", field, i), v.Index(i))
		}

		if words, ok := v.Interface().([]string); ok && commandField().MatchString(field) {
			d.commands[field] = words // for checkCommands
		}

	case reflect.Map:
		d.decodeMap(n, field, v)

	default:
		d.decodeScalar(n, field, v)
	}
}

// pairs returns the keys of a mapping in order, and its values by key, including those from merge keys (<<). The
// mapping's own keys take precedence.
func (d *document) pairs(n *yaml.Node, field string) (keys []*yaml.Node, values map[string]*yaml.Node) {
	return d.pairsAtDepth(n, field, 0)
}

// pairsAtDepth returns the keys of a mapping in order, and its values by key, including those from merge keys (<<).
// depth is the number of merge keys that were followed to reach n.
func (d *document) pairsAtDepth(n *yaml.Node, field string,
	depth int) (keys []*yaml.Node, values map[string]*yaml.Node) {
	values = map[string]*yaml.Node{}
	var mergeSources []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		k := n.Content[i]
		value := n.Content[i+1]
		if !d.visit(k) {
			return keys, values
		}

		switch {
		case k.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			mergeSources = append(mergeSources, value.Content...)
		case k.Tag == "!!merge":
			mergeSources = append(mergeSources, value)
		case k.Kind != yaml.ScalarNode:
			d.positions[field] = position{k.Line, k.Column}
			d.reject(field, "a string", "a key is %s", kindOf(k))
		case values[k.Value] == nil:
			keys = append(keys, k)
			values[k.Value] = value
		case depth == 0: // a duplicate key; in a merged mapping, the first value is used without an error
			d.positions[join(field, k.Value)] = position{k.Line, k.Column}
			d.reject(join(field, k.Value), "", "it is given twice")
		}
	}

	mergedKeys := d.mergeInto(values, mergeSources, field, depth)
	return append(keys, mergedKeys...), values
}

// mergeInto applies the merge keys (<<) of a mapping: it copies the entries of the source mappings into values, except
// for keys that values already has, and returns the added keys. Earlier sources therefore take precedence. depth is the
// number of merge keys that were followed to reach the mapping.
func (d *document) mergeInto(values map[string]*yaml.Node, sources []*yaml.Node, field string, depth int) []*yaml.Node {
	var added []*yaml.Node
	for _, source := range sources {
		if !d.visit(source) {
			return added
		}

		if source.Kind == yaml.AliasNode {
			source = source.Alias
		}
		if source.Kind != yaml.MappingNode {
			d.reject(field, "an alias of a map", "<< merges %s", kindOf(source))
			continue
		}
		if depth >= maxMerges {
			d.reject(field, "", "merge keys (<<) are nested too deeply")
			return added
		}

		sourceKeys, sourceValues := d.pairsAtDepth(source, field, depth+1)
		for _, k := range sourceKeys {
			if values[k.Value] == nil {
				added = append(added, k)
				values[k.Value] = sourceValues[k.Value]
			}
		}
	}
	return added
}

// decodeStruct decodes a YAML mapping into the struct v, and rejects unknown fields.
func (d *document) decodeStruct(n *yaml.Node, field string, v reflect.Value) {
	// "kubeProxy: false" is short for "kubeProxy: {disabled: true}".
	var enabled bool
	if v.Type() == reflect.TypeFor[KubeProxy]() && n.Tag == "!!bool" && n.Decode(&enabled) == nil {
		v.Set(reflect.ValueOf(KubeProxy{Disabled: !enabled}))
		return
	}
	if n.Kind != yaml.MappingNode {
		names := slices.Sorted(maps.Keys(fieldsOf(v.Type())))
		want := cmp.Or(tightFieldHint(n.Value), "a map with the fields "+strings.Join(names, ", "))
		d.reject(field, want, "it is %s", kindOf(n))
		return
	}

	fields := fieldsOf(v.Type())
	keys, values := d.pairs(n, field)
	for _, k := range keys {
		if d.exhausted() {
			return
		}

		index, known := fields[k.Value]
		if !known {
			d.positions[join(field, k.Value)] = position{k.Line, k.Column}
			d.reject(join(field, k.Value), fieldHint(field, k.Value, fields), "unknown field")
			continue
		}
		d.decode(values[k.Value], join(field, k.Value), v.Field(index))
		if v.Field(index).Kind() == reflect.String {
			// Validation later checks the strings that are an unquoted true or false, or that name a file or variable.
			d.noteBoolean(join(field, k.Value), values[k.Value])
			d.noteReference(join(field, k.Value), v.Field(index))
		}
	}
}

// fieldsOf maps the YAML names of a struct's fields to their indexes.
func fieldsOf(t reflect.Type) map[string]int {
	fields := map[string]int{}
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		fields[name] = i
	}
	return fields
}

// decodeMap decodes a YAML mapping into the map v. Chart values and patches follow the YAML rules of Helm and kubectl.
// Other free-form maps, such as kubelet.config, are decoded with the help of their Kubernetes type.
func (d *document) decodeMap(n *yaml.Node, field string, v reflect.Value) {
	if n.Kind != yaml.MappingNode {
		d.reject(field, cmp.Or(tightEntryHint(n.Value), mapHint(field)), "it is %s", kindOf(n))
		return
	}
	if isChartValues(field) || patchContent().MatchString(field) {
		v.Set(reflect.ValueOf(d.decodeChartValues(n, field)))
		return
	}
	if v.Type() == reflect.TypeFor[map[string]any]() {
		kind := upstreamKinds[withoutPool(field)] // such as KubeletConfiguration
		upstreamType := upstreamTypes()[kind]
		v.Set(reflect.ValueOf(d.decodeAnyMap(n, field, 0, upstreamType)))
		return
	}

	// The remaining maps, such as labels, have values of one declared type.
	v.Set(reflect.MakeMap(v.Type()))
	keys, values := d.pairs(n, field)
	for _, k := range keys {
		value := reflect.New(v.Type().Elem()).Elem()
		d.decode(values[k.Value], join(field, k.Value), value)
		d.noteControlCharacter(join(field, k.Value), k.Value)
		d.refuseEmptyEntry(field, k.Value, n.Style&yaml.FlowStyle != 0)
		v.SetMapIndex(reflect.ValueOf(k.Value).Convert(v.Type().Key()), value)
	}
}

// decodeScalar decodes a YAML scalar into the string, bool or int v, and records a problem if the types do not match.
func (d *document) decodeScalar(n *yaml.Node, field string, v reflect.Value) {
	if n.Kind != yaml.ScalarNode {
		d.reject(field, expectedType(v), "it is %s", kindOf(n))
		return
	}

	switch v.Kind() {
	case reflect.String:
		if !hasText(n) {
			d.reject(field, "a string", "it is %s", kindOf(n))
			return
		}
		d.noteControlCharacter(field, n.Value)
		d.refuseVariables(field, n.Value)
		d.refuseMistypedAddress(field, n.Value)
		d.countRange(n.Value) // each entry of a range such as worker[1-9] counts toward the size limits
		v.SetString(n.Value)

	case reflect.Bool:
		var b bool
		n = unquoted(n)
		if n.Tag != "!!bool" || n.Decode(&b) != nil {
			d.reject(field, expectedType(v), "%q is %s", n.Value, kindOf(n))
			return
		}
		v.SetBool(b)

	case reflect.Int:
		var i int
		n = unquoted(n)
		if n.Tag != "!!int" || n.Decode(&i) != nil {
			d.reject(field, expectedType(v), "%q is %s", n.Value, kindOf(n))
			return
		}
		d.refuseOctal(field, n, int64(i))
		v.SetInt(int64(i))

	default:
		panic("unsupported type for a cluster file field: " + v.Type().String())
	}
}

// unquoted converts a quoted integer or boolean, as templates often produce, to a node of that type. It returns other
// nodes unchanged.
func unquoted(n *yaml.Node) *yaml.Node {
	if n.Tag != "!!str" {
		return n
	}
	if i, err := strconv.Atoi(n.Value); err == nil && strconv.Itoa(i) == n.Value { // "010" could mean 8 or 10
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: n.Value}
	}
	if n.Value == "true" || n.Value == "false" {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: n.Value}
	}
	return n
}

// refuseOctal refuses a number whose leading zero changes its value by making it octal.
func (d *document) refuseOctal(field string, n *yaml.Node, parsed int64) {
	if decimal, err := strconv.ParseInt(n.Value, 10, 64); err == nil && decimal != parsed {
		d.refuse(field, fmt.Sprintf("%d or %d, without a leading zero", decimal, parsed),
			fmt.Sprintf("%s is octal, and is read as %d", n.Value, parsed))
	}
}

// maskSecret returns a value for use in a message. It hides values in credentials, where a password may have been put
// in the wrong field.
func maskSecret(field, value string) string {
	if secretField().MatchString(field) {
		return "…"
	}
	return value
}

// expectedType describes the type of a scalar field, for error messages.
func expectedType(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.Int:
		return "an integer"
	}
	return "a string"
}

// kindOf describes the type of a YAML node, for error messages.
func kindOf(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a map"
	case yaml.SequenceNode:
		return "a list"
	case yaml.AliasNode:
		return "an alias"
	}

	switch n.Tag {
	case "!!int", "!!float":
		return "a number"
	case "!!bool":
		return "a boolean"
	case "!!timestamp":
		return "a timestamp"
	case "!!null":
		return "null"
	case "!!str":
		return "a string"
	}
	return "of type " + n.Tag
}
