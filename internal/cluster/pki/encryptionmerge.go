package pki

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// MergeEncryption returns an EncryptionConfiguration that encrypts like writes and can decrypt data written with either
// configuration. A nil configuration means no encryption.
func MergeEncryption(writes, reads []byte) ([]byte, error) {
	var writeConfig, readConfig encryptionConfiguration
	if yaml.Unmarshal(writes, &writeConfig) != nil ||
		yaml.Unmarshal(reads, &readConfig) != nil { // the error may quote a key
		return nil, errors.New("cannot parse an encryption configuration")
	}
	var names []string
	for _, entry := range slices.Concat(writeConfig.Resources, readConfig.Resources) {
		names = append(names, entry.Resources...)
	}

	if len(names) == 0 {
		return nil, nil
	}

	// Sort wildcards last, because the API server rejects a name that follows a wildcard covering it.
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(a, "*"), strings.Count(b, "*")), cmp.Compare(a, b))
	})
	var merged []encryptedResources
	for _, name := range slices.Compact(names) {
		entry := encryptedResources{Resources: []string{name}}
		// The API server encrypts with the first provider, so those of writes come first.
		for _, p := range slices.Concat(writeConfig.providers(name), readConfig.providers(name)) {
			if !slices.ContainsFunc(entry.Providers, func(q map[string]any) bool { return reflect.DeepEqual(p, q) }) {
				entry.Providers = append(entry.Providers, p)
			}
		}
		merged = append(merged, entry)
	}
	return writeEncryption(merged)
}

// providers returns the providers that apply to a resource name or wildcard.
func (c encryptionConfiguration) providers(name string) []map[string]any {
	for _, entry := range c.Resources {
		if Covers(entry.Resources, name) {
			return entry.Providers
		}
	}
	return []map[string]any{identity()}
}

// Covers reports whether resources, which may contain wildcards, includes the resource or wildcard name.
func Covers(resources []string, name string) bool {
	_, group, _ := strings.Cut(name, ".")
	return slices.ContainsFunc(resources, func(r string) bool { return r == name || r == "*."+group || r == "*.*" })
}
