package registry

import (
	"encoding/json"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// manifest is a raw image manifest or image index.
type manifest struct {
	mediaType string
	raw       []byte
}

// parts returns the digests that the manifest references. It skips invalid ones, because the storage rejects those with
// a better error.
func (m manifest) parts() (children, blobs []string) {
	var parsed struct {
		Config            v1.Descriptor
		Layers, Manifests []v1.Descriptor
	}
	_ = json.Unmarshal(m.raw, &parsed)
	return digests(parsed.Manifests), digests(append(parsed.Layers, parsed.Config))
}

func digests(of []v1.Descriptor) (list []string) {
	for _, d := range of {
		if d.Digest.Validate() == nil {
			list = append(list, d.Digest.String())
		}
	}
	return list
}
