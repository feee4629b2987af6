package settings

import (
	"reflect"
	"slices"
)

// merge returns the current settings with the wanted ones in place, and without the former ones that are no longer
// wanted.
func (f Format) merge(current, wanted tree, former []key) tree {
	merged := clone(current)
	for _, k := range f.dropped(wanted, former) {
		remove(merged, k)
	}
	for _, k := range keysOf(wanted) {
		value := get(wanted, k)
		if k.isIn(f.layout().additive) {
			value = union(get(current, k), value)
		}
		set(merged, k, value)
	}
	return merged
}

// dropped returns the former keys that are no longer wanted. For a handler that is no longer wanted, it returns the
// whole table, because additions to it would define half a handler.
func (f Format) dropped(wanted tree, former []key) (keys []key) {
	for _, k := range former {
		if name := f.handlerOf(k); name != "" && !slices.Contains(f.handlersIn(wanted), name) {
			k = f.layout().handlers.with(name)
		}
		if get(wanted, k) == nil && !k.isIn(keys) {
			keys = append(keys, k)
		}
	}
	return keys
}

// handlerOf returns the name of the handler that a key belongs to, or "".
func (f Format) handlerOf(k key) string {
	table := f.layout().handlers
	if len(k) > len(table) && slices.Equal(k[:len(table)], table) {
		return k[len(table)]
	}
	return ""
}

// union returns the entries of the current list, preceded by the wanted entries that it lacks.
func union(current, wanted any) []any {
	present, _ := current.([]any)
	required, _ := wanted.([]any)
	missing := slices.DeleteFunc(slices.Clone(required), func(entry any) bool {
		return slices.ContainsFunc(present, func(other any) bool { return reflect.DeepEqual(entry, other) })
	})
	return append(missing, present...)
}
