package application

import (
	"crypto/sha256"
	"encoding/json"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

// mergeValues sets MergedValues from all documents in the chart's values files, and from its inline values. If a file
// is encrypted, it also sets encryptedSources, which replaces the decrypted values in digests. resolve converts a path
// in the cluster file to a local path.
func (c *Chart) mergeValues(resolve func(string) string, d decrypt.Decrypter) (err error) {
	sources := []any{c.Values} // the inline values, followed by the checksum of each file before decryption
	anyEncrypted := false
	var converter kubeyaml.Converter
	var merged map[string]any
	for _, name := range c.ValuesFiles {
		f := file{name: name, path: resolve(name)}
		content, err := f.read()
		if err != nil {
			return err
		}
		documents, encrypted, err := f.documents(content, d)
		if err != nil {
			return err
		}

		sources = append(sources, sha256.Sum256(content))
		anyEncrypted = anyEncrypted || encrypted
		for _, n := range documents {
			value, err := converter.Value(n)
			if err != nil {
				return f.wrap(err)
			}
			values, ok := value.(map[string]any)
			if !ok {
				return f.errorAt(n.Line, "expected a map of values, such as replicas: 2")
			}
			merged = kubeyaml.Merge(merged, values)
		}
	}

	if anyEncrypted {
		if c.encryptedSources, err = json.Marshal(sources); err != nil {
			return err
		}
	}
	c.MergedValues, err = json.Marshal(kubeyaml.Merge(merged, c.Values))
	return err
}
