package pull

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// repository is a client for one repository in a registry (OCI Distribution Specification 1.1).
type repository struct {
	client
	address string // API URL, including the repository name
}

// manifest is an image manifest or an image index.
type manifest struct {
	Config            v1.Descriptor
	Layers, Manifests []v1.Descriptor

	digest v1.Hash
}

const manifestTypes = string(types.OCIImageIndex + "," + types.OCIManifestSchema1 + "," + types.DockerManifestList +
	"," + types.DockerManifestSchema2)

// read downloads a small object from the API endpoint named by kind, such as "blobs". If reference is a digest, read
// verifies the content against it.
func (r *repository) read(ctx context.Context, kind, reference string) ([]byte, v1.Hash, error) {
	address := r.address + "/" + kind + "/" + reference
	content, err := r.document(ctx, address, manifestTypes+",*/*")
	if err != nil {
		return nil, v1.Hash{}, err
	}
	digest, _, err := v1.SHA256(bytes.NewReader(content))
	if kind != "referrers" && strings.Contains(reference, ":") && digest.String() != reference {
		err = verificationError(address, fmt.Errorf("its digest is %s", digest))
	}
	return content, digest, err
}

func (r *repository) manifest(ctx context.Context, kind, reference string) (m manifest, err error) {
	var content []byte
	if content, m.digest, err = r.read(ctx, kind, reference); err != nil {
		return m, err
	}
	if err := json.Unmarshal(content, &m); err != nil {
		return m, verificationError(r.address+"/"+kind+"/"+reference, fmt.Errorf("invalid manifest: %q", err.Error()))
	}
	return m, nil
}

// signatures returns the signature layers that cosign pushed for a digest.
func (r *repository) signatures(ctx context.Context, of v1.Hash) ([]v1.Descriptor, error) {
	m, err := r.manifest(ctx, "manifests", "sha256-"+of.Hex+".sig")
	return m.Layers, err
}

// attestations returns the Sigstore bundles that refer to a digest. Registries without the referrers API, such as
// ghcr.io, list them under a tag instead, and mirrors of those registries may too.
func (r *repository) attestations(ctx context.Context, of v1.Hash) ([]v1.Descriptor, error) {
	index, err := r.manifest(ctx, "manifests", "sha256-"+of.Hex)
	if errors.Is(err, errNotFound) {
		index, err = r.manifest(ctx, "referrers", of.String())
	}
	var layers []v1.Descriptor
	for _, d := range index.Manifests {
		m, err := r.manifest(ctx, "manifests", d.Digest.String())
		if err != nil {
			return nil, err
		}
		if len(m.Layers) == 1 &&
			strings.HasPrefix(string(m.Layers[0].MediaType), "application/vnd.dev.sigstore.bundle") {
			layers = append(layers, m.Layers[0])
		}
	}
	return layers, err
}
