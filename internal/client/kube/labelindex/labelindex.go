// Package labelindex narrows down which objects and label selectors may match, so that callers need not try every
// pair. Candidates include each match exactly once, in no particular order. The package does no I/O.
package labelindex

import (
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/util/sets"
)

// key is a label, or a namespace if its name is empty. Every object also has the zero key.
type key struct{ name, value string }

// Objects holds objects, to be found by a selector.
type Objects[T any] map[key][]T

// Add adds an object of a namespace.
func (x Objects[T]) Add(namespace string, set labels.Set, object T) {
	add(x, keysOf(namespace, set), object)
}

// Candidates returns the objects that a selector may match in the given namespaces, or in all if none is given.
func (x Objects[T]) Candidates(namespaces []string, s labels.Selector) []T {
	return find(x, rarestKeys(x, namespaces, s))
}

// Selectors holds items with a selector, to be found by an object.
type Selectors[T any] map[key][]T

// Add adds an item whose selector applies to the given namespaces, or to all if none is given.
func (x Selectors[T]) Add(namespaces []string, s labels.Selector, item T) {
	add(x, rarestKeys(x, namespaces, s), item)
}

// Candidates returns the items that may select an object of a namespace.
func (x Selectors[T]) Candidates(namespace string, set labels.Set) []T {
	return find(x, keysOf(namespace, set))
}

func keysOf(namespace string, set labels.Set) []key {
	keys := []key{{}, {value: namespace}}
	for name, value := range set {
		keys = append(keys, key{name, value})
	}
	return keys
}

// rarestKeys returns the index keys under which to look for the matches of a selector. Each selected object has exactly
// one of them. The keys are either the values of one required label or the namespaces, whichever have the fewest items.
func rarestKeys[T any](index map[key][]T, namespaces []string, s labels.Selector) []key {
	best := []key{{}} // the fallback: every object has the zero key
	fewest := -1      // no candidate yet
	consider := func(name string, values []string) {
		keys := []key{}
		items := 0
		for value := range sets.New(values...) {
			keys = append(keys, key{name, value})
			items += len(index[key{name, value}])
		}
		if len(keys) > 0 && (fewest < 0 || items < fewest) {
			best = keys
			fewest = items
		}
	}

	requirements, _ := s.Requirements()
	for _, r := range requirements {
		if r.Operator() == selection.Equals || r.Operator() == selection.In {
			consider(r.Key(), r.ValuesUnsorted())
		}
	}
	consider("", namespaces) // a key without a name is a namespace
	return best
}

func add[T any](index map[key][]T, keys []key, item T) {
	for _, k := range keys {
		index[k] = append(index[k], item)
	}
}

func find[T any](index map[key][]T, keys []key) (items []T) {
	for _, k := range keys {
		items = append(items, index[k]...)
	}
	return items
}
