package pki

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/random"
)

// encryptionKeySize is the size in bytes of an AES-256 or secretbox key for the API server's encryption at rest.
const encryptionKeySize = 32

// newEncryptionKey generates a key for encryption at rest, base64-encoded as EncryptionConfiguration requires.
func newEncryptionKey() string {
	return base64.StdEncoding.EncodeToString(random.Bytes(encryptionKeySize))
}

// encryptionConfiguration mirrors EncryptionConfiguration in apiserver.config.k8s.io/v1.
type encryptionConfiguration struct {
	APIVersion string               `json:"apiVersion"`
	Kind       string               `json:"kind"`
	Resources  []encryptedResources `json:"resources"`
}

// encryptedResources lists resources and the providers that can decrypt them. The first provider also encrypts.
type encryptedResources struct {
	Resources []string         `json:"resources"`
	Providers []map[string]any `json:"providers"`
}

// NewEncryption returns an EncryptionConfiguration that encrypts resources with a new key and can still read
// unencrypted data.
func NewEncryption(provider, keyName string, resources []string) ([]byte, error) {
	keys := map[string]any{"keys": []any{map[string]any{"name": keyName, "secret": newEncryptionKey()}}}
	providers := []map[string]any{{provider: keys}, identity()}
	return writeEncryption([]encryptedResources{{Resources: resources, Providers: providers}})
}

// identity returns the provider that stores data unencrypted.
func identity() map[string]any { return map[string]any{"identity": map[string]any{}} }

func writeEncryption(resources []encryptedResources) ([]byte, error) {
	b, err := yaml.Marshal(encryptionConfiguration{
		APIVersion: "apiserver.config.k8s.io/v1", Kind: "EncryptionConfiguration", Resources: resources,
	})
	if err != nil {
		return nil, errors.New("cannot encode the encryption configuration") // err may quote the key
	}
	return b, nil
}

// Encryption returns the encrypting provider and the resources of an EncryptionConfiguration, without any keys. If the
// configuration has more than one resources entry, the provider is "several".
func Encryption(content []byte) (provider string, resources []string, err error) {
	var c encryptionConfiguration
	if yaml.Unmarshal(content, &c) != nil { // the error may quote a key
		return "", nil, errors.New("not a valid EncryptionConfiguration in YAML")
	}

	for i, r := range c.Resources {
		// The first provider encrypts. It is a map whose only key is the provider's name.
		if len(r.Providers) == 0 || len(r.Providers[0]) != 1 {
			return "", nil, fmt.Errorf("resources[%d] does not specify an encryption provider", i)
		}
		provider = slices.Collect(maps.Keys(r.Providers[0]))[0]
		resources = append(resources, r.Resources...)
	}

	switch len(c.Resources) {
	case 0:
		return "", nil, errors.New("it lists no resources")
	case 1:
		return provider, resources, nil
	}
	return "several", resources, nil
}
