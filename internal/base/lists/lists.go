// Package lists has the operations on slices that the standard library lacks. Only AppendNew may modify its argument.
// An empty result is nil, which JSON encodes as null.
package lists

import "slices"

// Map returns the result of convert for each item.
func Map[T, R any](items []T, convert func(T) R) (results []R) {
	for _, item := range items {
		results = append(results, convert(item))
	}
	return results
}

// TryMap is like Map, but stops at the first error, and then returns no results.
func TryMap[T, R any](items []T, convert func(T) (R, error)) (results []R, _ error) {
	for _, item := range items {
		result, err := convert(item)
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// Filter returns the items that match, in their order.
func Filter[T any](items []T, matches func(T) bool) (kept []T) {
	for _, item := range items {
		if matches(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// Count returns the number of items that match.
func Count[T any](items []T, matches func(T) bool) (n int) {
	for _, item := range items {
		if matches(item) {
			n++
		}
	}
	return n
}

// Find returns the first item that matches.
func Find[T any](items []T, matches func(T) bool) (item T, found bool) {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i], true
	}
	return item, false
}

// First returns the first item that matches, or the zero value.
func First[T any](items []T, matches func(T) bool) T {
	item, _ := Find(items, matches)
	return item
}

// AppendNew appends the items that the list does not contain yet.
func AppendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// Group returns the items that share a key, for each key in the order of its first appearance.
func Group[T any, K comparable](items []T, key func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, item := range items {
		k := key(item)
		if _, known := index[k]; !known {
			index[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], item)
	}
	return groups
}

// Spread returns count items that are evenly spread over a list, or all items if it has no more. The offset, which must
// not be negative, shifts the selection.
func Spread[T any](items []T, count, offset int) (selected []T) {
	if len(items) <= count {
		return items
	}
	for i := range count {
		selected = append(selected, items[(offset+i*len(items)/count)%len(items)])
	}
	return selected
}
