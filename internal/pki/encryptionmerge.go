package pki

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// MergeEncryption is a configuration that writes as one does, and reads all that either wrote. Nil encrypts nothing.
func MergeEncryption(writes, reads []byte) ([]byte, error) {
	var w, r encryptionConfiguration
	if yaml.Unmarshal(writes, &w) != nil || yaml.Unmarshal(reads, &r) != nil { // the reason may quote a key
		return nil, errors.New("a configuration of encryption cannot be read")
	}
	var names []string
	for _, entry := range slices.Concat(w.Resources, r.Resources) {
		names = append(names, entry.Resources...)
	}
	if len(names) == 0 {
		return nil, nil
	}
	// API servers refuse a name after a wildcard that covers it.
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(a, "*"), strings.Count(b, "*")), cmp.Compare(a, b))
	})
	var merged []encryptedResources
	for _, name := range slices.Compact(names) {
		entry := encryptedResources{Resources: []string{name}}
		for _, p := range slices.Concat(w.providers(name), r.providers(name)) {
			if !slices.ContainsFunc(entry.Providers, func(q map[string]any) bool { return reflect.DeepEqual(p, q) }) {
				entry.Providers = append(entry.Providers, p)
			}
		}
		merged = append(merged, entry)
	}
	return writeEncryption(merged)
}

// providers are those of a resource, or of all that a wildcard stands for.
func (c encryptionConfiguration) providers(name string) []map[string]any {
	for _, entry := range c.Resources {
		if Covers(entry.Resources, name) {
			return entry.Providers
		}
	}
	return []map[string]any{identity()}
}

// Covers says whether some resources, wildcards among them, include another, or all that a wildcard stands for.
func Covers(resources []string, name string) bool {
	_, group, _ := strings.Cut(name, ".")
	return slices.ContainsFunc(resources, func(r string) bool { return r == name || r == "*."+group || r == "*.*" })
}
