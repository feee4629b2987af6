package pull

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/lists"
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

	digest   v1.Hash
	servedBy string // API URL of the repository that served the manifest, after any redirects; empty if unknown
}

// object is a manifest or a small blob that was downloaded from a repository.
type object struct {
	content []byte
	digest  v1.Hash
	url     *url.URL // after any redirects
}

const manifestTypes = string(types.OCIImageIndex + "," + types.OCIManifestSchema1 + "," + types.DockerManifestList +
	"," + types.DockerManifestSchema2)

// read downloads a small object from the API endpoint named by kind, such as "blobs". If reference is a digest, read
// verifies the content against it.
func (r *repository) read(ctx context.Context, kind, reference string) (c object, err error) {
	address := r.address + "/" + kind + "/" + reference
	if c.content, c.url, err = r.documentAndURL(ctx, address, manifestTypes+",*/*"); err != nil {
		return c, err
	}
	c.digest, _, err = v1.SHA256(bytes.NewReader(c.content))
	if kind != "referrers" && strings.Contains(reference, ":") && c.digest.String() != reference {
		err = verificationError(address, fmt.Errorf("its digest is %s", c.digest))
	}
	return c, err
}

// manifest downloads and parses a manifest or an index. kind is the API endpoint, "manifests" or "referrers", and
// reference is a tag or a digest.
func (r *repository) manifest(ctx context.Context, kind, reference string) (m manifest, err error) {
	downloaded, err := r.read(ctx, kind, reference)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(downloaded.content, &m); err != nil {
		return m, verificationError(r.address+"/"+kind+"/"+reference, fmt.Errorf("invalid manifest: %q", err.Error()))
	}
	m.digest = downloaded.digest
	if repository, found := strings.CutSuffix(downloaded.url.EscapedPath(), "/"+kind+"/"+reference); found {
		m.servedBy = downloaded.url.Scheme + "://" + downloaded.url.Host + repository
	}
	return m, nil
}

// signatureLayer is a layer that holds a signature or an attestation.
type signatureLayer struct {
	v1.Descriptor
	listedBy string // the field servedBy of its manifest
}

// readSignature downloads a signature layer. registry.k8s.io keeps signatures in one region and redirects requests for
// their manifests there, but sends blob requests from Google Cloud to the client's own region. So if the blob is
// missing, readSignature asks the repository that served the manifest. The digest is verified in both cases.
func (r *repository) readSignature(ctx context.Context, l signatureLayer) ([]byte, error) {
	c, err := r.read(ctx, "blobs", l.Digest.String())
	if errors.Is(err, errNotFound) && l.listedBy != "" && l.listedBy != r.address {
		c, err = (&repository{r.client, l.listedBy}).read(ctx, "blobs", l.Digest.String())
	}
	return c.content, err
}

// signatures returns the signature layers that cosign pushed for a digest.
//
// It ignores signatures in cosign's newer format, which are referrers. They do not state the name of the image, so a
// mirror could substitute any other image of the same signer.
func (r *repository) signatures(ctx context.Context, of v1.Hash) ([]signatureLayer, error) {
	m, err := r.manifest(ctx, "manifests", "sha256-"+of.Hex+".sig")
	layers := lists.Map(m.Layers, func(l v1.Descriptor) signatureLayer { return signatureLayer{l, m.servedBy} })
	return layers, err
}

// attestations returns the Sigstore bundles that refer to a digest. Registries without the referrers API, such as
// ghcr.io, list them under a tag instead, and mirrors of those registries may too.
func (r *repository) attestations(ctx context.Context, digest v1.Hash) ([]signatureLayer, error) {
	index, indexErr := r.manifest(ctx, "manifests", "sha256-"+digest.Hex)
	if errors.Is(indexErr, errNotFound) {
		index, indexErr = r.manifest(ctx, "referrers", digest.String())
	}

	var layers []signatureLayer
	for _, d := range index.Manifests {
		m, err := r.manifest(ctx, "manifests", d.Digest.String())
		if errors.Is(err, errNotFound) { // a missing attestation must not hide the others
			continue
		}
		if err != nil {
			return nil, err
		}
		isSigstoreBundle := len(m.Layers) == 1 &&
			strings.HasPrefix(string(m.Layers[0].MediaType), "application/vnd.dev.sigstore.bundle")
		if isSigstoreBundle {
			layers = append(layers, signatureLayer{Descriptor: m.Layers[0], listedBy: m.servedBy})
		}
	}
	return layers, indexErr
}
