package signature

import (
	"errors"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/sigstore/sigstore-go/pkg/bundle"
)

// Provenance verifies that a Sigstore bundle holds SLSA build provenance for digest, as created by GitHub Actions.
func (r *Root) Provenance(digest v1.Hash, attestation []byte, signer Signer) error {
	var b bundle.Bundle
	if err := b.UnmarshalJSON(attestation); err != nil {
		return badFormat.because(err)
	}
	result, err := r.verifyLogged(&b, digest, signer)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(result.Statement.GetPredicateType(), "https://slsa.dev/provenance/") {
		return errors.New("its attestation is not SLSA build provenance")
	}
	return nil
}
