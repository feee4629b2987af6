package pull

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// image downloads, verifies and stores an image, and extracts its binaries to dir. It returns the descriptor of its
// manifest for the bundle's index.
func (p *puller) image(ctx context.Context, c build.Component, i image, dir string) (d v1.Descriptor, err error) {
	name, tag, _ := strings.Cut(i.Name, ":")
	repo := &repository{client: p.client, address: p.mirrors.repository(name)}
	index, err := repo.manifest(ctx, "manifests", cmp.Or(i.Tag, tag))
	if err != nil {
		return d, err
	}
	verified, err := p.verifyImage(ctx, repo, i, index.digest)
	if err != nil {
		return d, err
	}

	manifest, err := repo.forPlatform(ctx, index, p.assembly.Platform)
	if err != nil {
		return d, err
	}
	content, err := asOCI(manifest)
	if err != nil {
		return d, verificationError(i.Name, err)
	}

	for _, b := range append([]v1.Descriptor{manifest.Config}, manifest.Layers...) {
		if err := repo.download(ctx, p.store, repo.address+"/blobs/"+b.Digest.String(), b.Digest); err != nil {
			return d, err
		}
		blob, err := os.Stat(p.store.BlobPath(b.Digest))
		if err != nil {
			return d, err
		}
		if blob.Size() != b.Size {
			return d, verificationError(i.Name, fmt.Errorf("its manifest has the wrong size for %s", b.Digest))
		}
	}

	d = v1.Descriptor{MediaType: types.OCIManifestSchema1, Platform: &p.assembly.Platform,
		Annotations: c.ForImage(name).About(name+"@"+index.digest.String(), verified)}
	d.Annotations[bundle.RefNameAnnotation] = i.Name
	d.Annotations[bundle.LicencesAnnotation] += " AND LicenseRef-those-of-its-base-image"
	if d.Digest, d.Size, err = p.store.Put(bytes.NewReader(content)); err != nil {
		return d, err
	}

	// Binaries are installed on hosts. Those in Asked are extracted only to check them and query their settings.
	return d, p.extractAll(ctx, i.Name, manifest.Layers, slices.Concat(i.Binaries, i.Asked), dir)
}

// forPlatform returns the manifest for platform from an image index. All upstream tags point to indexes, and upstream
// signs the index.
func (r *repository) forPlatform(ctx context.Context, index manifest, platform v1.Platform) (manifest, error) {
	for _, d := range index.Manifests {
		if d.Platform != nil && d.Platform.Satisfies(platform) {
			return r.manifest(ctx, "manifests", d.Digest.String())
		}
	}
	return index, fmt.Errorf("%s has no image index with an entry for %s; a mirror must preserve the upstream "+
		"index (skopeo copy --all --preserve-digests)", r.address, platform)
}

// verifyImage verifies the digest of an image's index, and returns a description of the checks that passed.
//
// A pinned image must have the pinned digest. If upstream signs the image, it must also have a valid signature, unless
// it is pinned and the registry reports that no signature exists. An image with neither a pin nor a signer is accepted.
func (p *puller) verifyImage(ctx context.Context, r *repository, i image, digest v1.Hash) (string, error) {
	const pinCheck = "digest pinned in " + sourcesFile
	_, tag, _ := strings.Cut(i.Name, ":")
	pin, pinned := i.Digests[cmp.Or(i.Tag, tag)]
	pinned = pinned && !p.trust.ignorePins
	if pinned && pin != digest.String() {
		return "", verificationError(i.Name, fmt.Errorf("its digest is %s, but %s pins %q; a mirror must preserve "+
			"the upstream index (skopeo copy --all --preserve-digests)", digest, sourcesFile, pin))
	}

	signer := cmp.Or(i.Cosign, i.Provenance)
	switch {
	case signer == nil && pinned:
		return "no signature, but a " + pinCheck, nil
	case signer == nil:
		return "no signature, only digests from the same registry" + p.mirrors.note(i.Name), nil
	}

	kind := "cosign signature"
	if i.Cosign == nil {
		kind = "build provenance"
	}
	err := p.verifyImageSignature(ctx, r, i, digest)
	switch {
	case err == nil && pinned:
		return p.trust.summaryWithLogEntry(pinCheck+", and "+kind, signer), nil
	case err == nil:
		return p.trust.summaryWithLogEntry("digests, and "+kind, signer), nil
	case pinned && errors.Is(err, errSignatureMissing):
		return "only a " + pinCheck + ", because the registry has no " + kind, nil
	}
	return "", err
}

// verifyImageSignature verifies that an image has at least one valid cosign signature or build provenance. The error
// wraps errSignatureMissing only if the registry answered every request, and served no signature.
func (p *puller) verifyImageSignature(ctx context.Context, r *repository, i image, digest v1.Hash) error {
	findSignatures := r.signatures
	if i.Cosign == nil {
		findSignatures = r.attestations
	}
	layers, err := findSignatures(ctx, digest)
	if err != nil {
		return signatureDownloadError(i.Name, err)
	}

	name, _, _ := strings.Cut(i.Name, ":")
	missing := verificationError(i.Name, errSignatureMissing)
	var invalid error
	for _, l := range layers {
		content, err := r.readSignature(ctx, l)
		if errors.Is(err, errNotFound) { // the other layers still count, whether they are valid or not
			missing = signatureDownloadError(i.Name, err)
			continue
		}
		if err != nil {
			return err
		}

		if i.Cosign != nil {
			err = p.trust.root.Image(name, digest, content, l.Annotations, *i.Cosign)
		} else {
			err = p.trust.root.Provenance(digest, content, *i.Provenance)
		}
		if err == nil {
			return nil
		}
		invalid = verificationError(i.Name, err)
	}
	return cmp.Or(invalid, missing)
}

// asOCI encodes a manifest with OCI media types instead of Docker's, as readers of an OCI image layout expect. The
// layers and the configuration are unchanged, so the image ID is too.
func asOCI(m manifest) ([]byte, error) {
	oci := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1,
		Config: v1.Descriptor{MediaType: types.OCIConfigJSON, Digest: m.Config.Digest, Size: m.Config.Size}}
	for i, l := range m.Layers {
		switch l.MediaType {
		case types.DockerLayer:
			l.MediaType = types.OCILayer
		case types.OCILayer, types.OCILayerZStd, types.OCIUncompressedLayer: // already OCI types
		default:
			return nil, fmt.Errorf("unknown layer media type %q", l.MediaType)
		}
		oci.Layers = append(oci.Layers, v1.Descriptor{MediaType: l.MediaType, Digest: l.Digest, Size: l.Size,
			Annotations: map[string]string{bundle.TitleAnnotation: fmt.Sprint("layer ", i+1)}})
	}
	return json.Marshal(oci)
}
