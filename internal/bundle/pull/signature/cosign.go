package signature

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"path"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Blob verifies the signature and certificate that "cosign sign-blob" wrote for the file with the given digest. This
// format has no transparency log entry.
func (r *Root) Blob(digest v1.Hash, signature, certificate []byte, by Signer) error {
	sum, err := hex.DecodeString(digest.Hex)
	if err != nil {
		return err
	}
	return r.verify(signed{sum, decoded(signature), decoded(certificate)}, by, nil)
}

// Image verifies a signature layer that "cosign sign" pushed for an image, given the layer's payload and annotations.
func (r *Root) Image(name string, digest v1.Hash, payload []byte, annotations map[string]string, by Signer) error {
	var log struct {
		SignedEntryTimestamp []byte
		Payload              logEntry
	}
	if json.Unmarshal([]byte(annotations["dev.sigstore.cosign/bundle"]), &log) != nil {
		return errors.New("its signature has no transparency log entry")
	}
	sum := sha256.Sum256(payload)
	s := signed{sum[:], decoded([]byte(annotations["dev.cosignproject.cosign/signature"])),
		decoded([]byte(annotations["dev.sigstore.cosign/certificate"]))}
	if err := r.verifyLogged(s, by, log.Payload, log.SignedEntryTimestamp); err != nil {
		return err
	}
	var claim struct {
		Critical struct{ Identity, Image map[string]string }
	}
	if err := json.Unmarshal(payload, &claim); err != nil {
		return fmt.Errorf("invalid signature payload: %w", err)
	}
	// Kubernetes has signed images under their names in regional registries, so compare only the last path element.
	of, at := claim.Critical.Identity["docker-reference"], claim.Critical.Image["docker-manifest-digest"]
	repository, _, _ := strings.Cut(strings.ReplaceAll(path.Base(of), "@", ":"), ":")
	if at != digest.String() || repository != path.Base(name) {
		return fmt.Errorf("the signature is for a different image, %q", of+"@"+at)
	}
	return nil
}

// decoded strips base64 and then PEM encoding from b, where present. cosign writes either or both.
func decoded(b []byte) []byte {
	if plain, err := base64.StdEncoding.AppendDecode(nil, b); err == nil {
		b = plain
	}
	if block, _ := pem.Decode(b); block != nil {
		return block.Bytes
	}
	return b
}
