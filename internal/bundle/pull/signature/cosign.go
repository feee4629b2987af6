package signature

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"path"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	protobundle "github.com/sigstore/protobuf-specs/gen/pb-go/bundle/v1"
	protocommon "github.com/sigstore/protobuf-specs/gen/pb-go/common/v1"
	protorekor "github.com/sigstore/protobuf-specs/gen/pb-go/rekor/v1"
	"github.com/sigstore/sigstore-go/pkg/bundle"
	"github.com/sigstore/sigstore-go/pkg/fulcio/certificate"
	"github.com/sigstore/sigstore-go/pkg/verify"
)

// Blob verifies the signature and certificate that "cosign sign-blob" wrote for the file with the given digest.
//
// This format has neither a transparency log entry nor a timestamp, and sigstore-go's verifier needs one. So Blob runs
// the verifier's other checks itself, as of the time at which the certificate was issued.
func (r *Root) Blob(digest v1.Hash, signature, encodedCertificate []byte, signer Signer) error {
	sum, err := hex.DecodeString(digest.Hex)
	if err != nil {
		return err
	}
	identity, err := signer.identity()
	if err != nil {
		return err
	}

	cert, err := x509.ParseCertificate(decoded(encodedCertificate))
	if err != nil {
		return badFormat.because(err)
	}
	if _, err := verify.VerifyLeafCertificate(cert.NotBefore, cert, r.trusted); err != nil {
		return badCertificate.because(err)
	}

	summary, err := certificate.SummarizeCertificate(cert)
	if err != nil {
		return badFormat.because(err)
	}
	if err := identity.Verify(summary); err != nil {
		return badSigner.because(err)
	}

	messageSignature := bundle.NewMessageSignature(sum, digest.Algorithm, decoded(signature))
	fileDigests := []verify.ArtifactDigest{{Algorithm: digest.Algorithm, Digest: sum}}
	err = verify.VerifySignatureWithArtifactDigests(messageSignature, bundle.NewCertificate(cert), r.trusted,
		fileDigests)
	if err != nil {
		return badContent.because(err)
	}
	return nil
}

// Image verifies a signature layer that "cosign sign" pushed for an image, given the layer's payload and annotations.
// The signed payload must state the image's digest and name.
func (r *Root) Image(name string, digest v1.Hash, payload []byte, annotations map[string]string, signer Signer) error {
	sum := sha256.Sum256(payload)
	sigstoreBundle, err := layerAsBundle(sum[:], annotations)
	if err != nil {
		return err
	}
	payloadDigest := v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum[:])}
	if _, err := r.verifyLogged(sigstoreBundle, payloadDigest, signer); err != nil {
		return err
	}

	var claim struct {
		Critical struct{ Identity, Image map[string]string }
	}
	if err := json.Unmarshal(payload, &claim); err != nil {
		return fmt.Errorf("invalid signature payload: %w", err)
	}

	// Kubernetes has signed images under their names in regional registries, so compare only the last path element.
	signedName := claim.Critical.Identity["docker-reference"]
	signedDigest := claim.Critical.Image["docker-manifest-digest"]
	repository, _, _ := strings.Cut(strings.ReplaceAll(path.Base(signedName), "@", ":"), ":") // drop a tag or digest
	if signedDigest != digest.String() || repository != path.Base(name) {
		return fmt.Errorf("the signature is for a different image, %q", signedName+"@"+signedDigest)
	}
	return nil
}

// layerAsBundle converts the annotations of a signature layer, whose payload has the SHA-256 digest sum, to a Sigstore
// bundle. The bundle has format version 0.1, the only one that needs no inclusion proof, which the annotations lack.
func layerAsBundle(sum []byte, annotations map[string]string) (*bundle.Bundle, error) {
	var rekorEntry struct {
		SignedEntryTimestamp []byte
		Payload              struct {
			Body                     []byte
			IntegratedTime, LogIndex int64
			LogID                    string
		}
	}
	if json.Unmarshal([]byte(annotations["dev.sigstore.cosign/bundle"]), &rekorEntry) != nil {
		return nil, errors.New("its signature has no transparency log entry")
	}
	logID, err := hex.DecodeString(rekorEntry.Payload.LogID)
	if err != nil {
		return nil, badFormat.because(err)
	}

	entry := &protorekor.TransparencyLogEntry{
		LogId: &protocommon.LogId{KeyId: logID}, LogIndex: rekorEntry.Payload.LogIndex,
		IntegratedTime: rekorEntry.Payload.IntegratedTime, CanonicalizedBody: rekorEntry.Payload.Body,
		KindVersion:      &protorekor.KindVersion{Kind: "hashedrekord", Version: "0.0.1"},
		InclusionPromise: &protorekor.InclusionPromise{SignedEntryTimestamp: rekorEntry.SignedEntryTimestamp},
	}

	cert := &protocommon.X509Certificate{RawBytes: decoded([]byte(annotations["dev.sigstore.cosign/certificate"]))}
	b, err := bundle.NewBundle(&protobundle.Bundle{
		MediaType: "application/vnd.dev.sigstore.bundle+json;version=0.1",
		VerificationMaterial: &protobundle.VerificationMaterial{
			Content:     &protobundle.VerificationMaterial_Certificate{Certificate: cert},
			TlogEntries: []*protorekor.TransparencyLogEntry{entry},
		},
		Content: &protobundle.Bundle_MessageSignature{MessageSignature: &protocommon.MessageSignature{
			MessageDigest: &protocommon.HashOutput{Algorithm: protocommon.HashAlgorithm_SHA2_256, Digest: sum},
			Signature:     decoded([]byte(annotations["dev.cosignproject.cosign/signature"])),
		}},
	})
	if err != nil {
		return nil, badFormat.because(err)
	}
	return b, nil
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
