package pki

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/yaml"
)

// encryptionKeySize is that of keys for AES-256, and for secretbox, of the API server's encryption at rest, in bytes.
const encryptionKeySize = 32

// newEncryptionKey makes a key for encryption at rest, as EncryptionConfiguration holds it (base64).
func newEncryptionKey() string {
	b := make([]byte, encryptionKeySize)
	_, _ = rand.Read(b) // never fails
	return base64.StdEncoding.EncodeToString(b)
}

// encryptionConfiguration is EncryptionConfiguration of apiserver.config.k8s.io/v1.
type encryptionConfiguration struct {
	APIVersion string               `json:"apiVersion"`
	Kind       string               `json:"kind"`
	Resources  []encryptedResources `json:"resources"`
}

// encryptedResources are resources with the providers that read them, by name. The first one writes.
type encryptedResources struct {
	Resources []string         `json:"resources"`
	Providers []map[string]any `json:"providers"`
}

// NewEncryption is what API servers encrypt resources with, by a new key; they read what is not encrypted, too.
func NewEncryption(provider, keyName string, resources []string) ([]byte, error) {
	keys := map[string]any{"keys": []any{map[string]any{"name": keyName, "secret": newEncryptionKey()}}}
	providers := []map[string]any{{provider: keys}, identity()}
	return writeEncryption([]encryptedResources{{Resources: resources, Providers: providers}})
}

// identity is the provider that does not encrypt.
func identity() map[string]any { return map[string]any{"identity": map[string]any{}} }

func writeEncryption(resources []encryptedResources) ([]byte, error) {
	b, err := yaml.Marshal(encryptionConfiguration{
		APIVersion: "apiserver.config.k8s.io/v1", Kind: "EncryptionConfiguration", Resources: resources,
	})
	if err != nil {
		return nil, errors.New("writing the configuration of encryption failed") // the reason may quote the key
	}
	return b, nil
}

// Encryption is what a configuration encrypts, without its keys. Several providers that write have no name in common,
// and are "several".
func Encryption(content []byte) (provider string, resources []string, err error) {
	var c encryptionConfiguration
	if yaml.Unmarshal(content, &c) != nil { // the reason may quote a key
		return "", nil, errors.New("it is not YAML, or no EncryptionConfiguration")
	}
	for i, r := range c.Resources {
		if len(r.Providers) == 0 || len(r.Providers[0]) != 1 {
			return "", nil, fmt.Errorf("resources[%d] does not say what encrypts them", i)
		}
		provider, resources = slices.Collect(maps.Keys(r.Providers[0]))[0], append(resources, r.Resources...)
	}
	switch len(c.Resources) {
	case 0:
		return "", nil, errors.New("it names no resources")
	case 1:
		return provider, resources, nil
	}
	return "several", resources, nil
}
