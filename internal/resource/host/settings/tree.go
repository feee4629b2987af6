package settings

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// tree is a parsed configuration file, or one of its tables.
type tree = map[string]any

// key names a setting: the tables that contain it, and then its own name.
type key []string

var bareName = regexp.MustCompile(`^[\w-]+$`)

// String returns the key in TOML's dotted form.
func (k key) String() string {
	names := slices.Clone(k)
	for i, name := range names {
		if !bareName.MatchString(name) {
			names[i] = strconv.Quote(name)
		}
	}
	return strings.Join(names, ".")
}

func (k key) with(names ...string) key { return slices.Concat(k, names) }

func (k key) isIn(keys []key) bool {
	return slices.ContainsFunc(keys, func(other key) bool { return slices.Equal(k, other) })
}

// keysOf returns the sorted keys of all values that are not tables.
func keysOf(t tree) (keys []key) {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		table, isTable := t[name].(tree)
		if !isTable {
			keys = append(keys, key{name})
		}
		for _, inner := range keysOf(table) {
			keys = append(keys, key{name}.with(inner...))
		}
	}
	return keys
}

// get returns a value or a table, or nil if there is none.
func get(t tree, k key) any {
	var value any = t
	for _, name := range k {
		table, _ := value.(tree)
		value = table[name]
	}
	return value
}

// set stores a value. It creates missing tables, and replaces values that are in their way.
func set(t tree, k key, value any) {
	if len(k) == 1 {
		t[k[0]] = value
		return
	}
	table, isTable := t[k[0]].(tree)
	if !isTable {
		table = tree{}
		t[k[0]] = table
	}
	set(table, k[1:], value)
}

// remove deletes a value or a table, and the tables that become empty by that.
func remove(t tree, k key) {
	if len(k) == 0 || get(t, k) == nil {
		return
	}
	table, _ := t[k[0]].(tree)
	remove(table, k[1:])
	if len(k) == 1 || len(table) == 0 {
		delete(t, k[0])
	}
}

// clone copies all tables. The copy shares its lists with the original.
func clone(t tree) tree {
	copied := maps.Clone(t)
	for name, value := range t {
		if table, isTable := value.(tree); isTable {
			copied[name] = clone(table)
		}
	}
	return copied
}

// describe returns a line "key = value" for each of the keys that has a value.
func describe(t tree, keys []key) string {
	var lines []string
	for _, k := range keys {
		if value := get(t, k); value != nil {
			text, _ := json.Marshal(value) // only TOML's nan and inf fail, and show as empty
			lines = append(lines, k.String()+" = "+string(text)+"\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}
