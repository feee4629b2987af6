package importer

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
)

// field is a node in the tree of the cluster file being generated. Looking up a field does not add it to the output;
// only fields with values are written.
type field struct {
	name   string // for a list item, a key that distinguishes it from the others
	parent *field
	typ    reflect.Type // the corresponding type in v1alpha1
	rank   int          // position among the fields of its struct
	isList bool
	kids   []*field
	byName map[string]*field

	value any     // a string, a bool or a number
	from  []*node // the source keys that it came from
	note  string  // added to the report if the field is written

	removedFor string // why the field was removed
	ifUnknown  string // the reason to report if validation does not know the field
}

// child returns the struct field, map entry or list item with the given name, creating it if necessary. It panics if
// the cluster file has no such struct field, which is a bug in a rule table.
func (f *field) child(name string) *field {
	if kid := f.byName[name]; kid != nil {
		return kid
	}

	kid := &field{name: name, parent: f, typ: f.typ}
	switch f.typ.Kind() {
	case reflect.Map, reflect.Slice:
		kid.typ = f.typ.Elem()
	case reflect.Struct:
		// Advance to the index of the struct field with this JSON name.
		for !strings.HasPrefix(f.typ.Field(kid.rank).Tag.Get("json")+",", name+",") {
			kid.rank++
		}
		kid.typ = f.typ.Field(kid.rank).Type
	}

	if kid.typ.Kind() == reflect.Pointer {
		kid.typ = kid.typ.Elem()
	}
	kid.isList = kid.typ.Kind() == reflect.Slice
	if f.byName == nil {
		f.byName = map[string]*field{}
	}
	f.byName[name] = kid
	f.kids = append(f.kids, kid)
	return kid
}

// at returns the field at a dotted path. If the field's type is free-form, the suffix [] makes it a list and {} makes
// it a map.
func (f *field) at(path string) *field {
	for name := range strings.SplitSeq(strings.TrimRight(path, "[]{}"), ".") {
		f = f.child(name)
	}
	if strings.HasSuffix(path, "{}") {
		f.typ = reflect.TypeFor[map[string]any]()
	}
	f.isList = f.isList || strings.HasSuffix(path, "[]")
	return f
}

// next appends a new item to a list and returns it.
func (f *field) next() *field { return f.child("#" + strconv.Itoa(len(f.kids))) }

// isSet reports whether the field or any descendant has a value and will be written.
func (f *field) isSet() bool {
	for _, k := range f.kids {
		if k.isSet() {
			return true
		}
	}
	return f.value != nil
}

func (f *field) String() string { text, _ := f.value.(string); return text }

// set converts text to the field's type and assigns it, or adds it to a list. from holds the source keys of the value.
// If the field already has a different value, that value is kept, and the keys are reported as not carried over.
func (f *field) set(text string, from ...*node) {
	if f.isList {
		f.child(text).set(text, from...)
		return
	}

	quoted := len(from) == 1 && from[0] != nil && from[0].quoted
	value, expected := f.typed(text, quoted)
	for _, n := range from {
		switch {
		case n == nil: // the key is not in the source
		case value == nil:
			n.refuse("expected %s", expected)
		case f.value == nil || f.value == value:
			f.from = append(f.from, n)
		case len(f.from) == 0: // the existing value has no source key
			n.refuse("overridden on the command line")
		default:
			n.refuse("conflicts with %s:%d, and the cluster file allows only one value for this setting", f.from[0].file,
				f.from[0].line)
		}
	}

	if f.value == nil {
		f.value = value
	}
}

// typed converts text to the field's type. If that fails, it returns nil and a description of the expected value. A
// free-form field takes the type that the text looks like, or stays a string if the source quoted it.
func (f *field) typed(text string, quoted bool) (value any, expected string) {
	kind := f.typ.Kind()
	if kind == reflect.String || (kind == reflect.Interface && quoted) {
		return text, ""
	}
	if b, ok := parseBool(text); ok && (kind == reflect.Bool || kind == reflect.Interface) {
		return b, ""
	}
	if i, err := strconv.ParseInt(text, 10, 64); err == nil && (kind == reflect.Int || kind == reflect.Interface) {
		return i, ""
	}

	switch kind {
	case reflect.Bool:
		return nil, "true or false"
	case reflect.Int:
		return nil, "an integer"
	case reflect.Interface:
		if x, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(x) && !math.IsInf(x, 0) {
			return x, ""
		}
		return text, ""
	}
	return nil, "a map"
}

// setAll sets fields to constants, given as "path=value path=value".
func (f *field) setAll(settings string, from ...*node) {
	for setting := range strings.FieldsSeq(settings) {
		path, value, _ := strings.Cut(setting, "=")
		f.at(path).set(value, from...)
	}
}

// take copies a source node into the field, converting it to the field's type: "a,b" may become a list and "a=1,b<2" a
// map.
func (f *field) take(n *node) {
	kind := f.typ.Kind()
	switch {
	case n == nil: // the key is not in the source
	case n.withheld() != "":
		n.refuse("%s", n.withheld())
	case n.kind == mapping && !f.isList && (kind == reflect.Map || kind == reflect.Interface):
		f.takeMapping(n)
	case n.kind == mapping:
		n.refuse("expected a value or a list, not a map")
	case kind == reflect.Map:
		f.takePairs(n)
	case f.isList || (n.kind == list && f.canBecomeList()):
		f.takeItems(n)
	default:
		if text, ok := n.text(); ok {
			f.set(text, n)
		}
	}
}

// canBecomeList reports whether a field that is not a list accepts one: it is unset, and is free-form or a flag.
func (f *field) canBecomeList() bool {
	return f.value == nil && (f.typ.Kind() == reflect.Interface || f.parent.name == "extraArgs")
}

// takeMapping copies the keys of a mapping. It skips keys without a value, except in labels.
func (f *field) takeMapping(n *node) {
	for _, k := range n.children() {
		if !k.empty() || f.name == "labels" {
			f.child(k.name).take(k)
		}
	}
}

// takePairs copies items such as "a=1" and "b<2" into a map.
func (f *field) takePairs(n *node) {
	for _, item := range n.items() {
		text, ok := item.text()
		if i := strings.IndexAny(text, "=<"); i > 0 {
			item.quoted = false // the quotes enclosed the whole name=value pair
			f.child(text[:i]).set(text[i+1:], item)
		} else if ok && text != "" {
			item.refuse("expected name=value")
		}
	}
}

// takeItems makes the field a list and adds the items of n. A string field gets the items joined by commas.
func (f *field) takeItems(n *node) {
	f.isList = true
	for _, item := range n.items() {
		if item.kind == mapping && f.typ.Kind() == reflect.Interface {
			f.next().take(item)
		} else if text, ok := item.text(); ok && text != "" {
			f.set(text, item)
		}
	}
}

// remove deletes a field from the output and reports its source keys as not carried over, with the given reason. It
// reports whether the field or a descendant came from a source key.
func (f *field) remove(reason string) (fromSource bool) {
	for _, n := range f.from {
		n.refuse("%s", reason)
	}
	fromSource = len(f.from) > 0
	f.removedFor = reason
	for _, k := range f.kids {
		fromSource = k.remove(reason) || fromSource
	}
	f.value = nil
	f.from = nil
	return fromSource
}

// discard deletes a field from the output. Unlike with remove, a source key that other fields came from still counts as
// carried over.
func (f *field) discard(o Outcome, reason string) {
	for _, n := range f.from {
		n.explain(o, reason)
	}
	for _, k := range f.kids {
		k.discard(o, reason)
	}
	f.value = nil
	f.from = nil
}

// absorb merges another field with the same value into f and removes the other field.
func (f *field) absorb(other *field) {
	f.set(fmt.Sprint(other.value), other.from...)
	other.value = nil
	other.from = nil
}
