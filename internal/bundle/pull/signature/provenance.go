package signature

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// attestation is a Sigstore bundle with a DSSE envelope.
type attestation struct {
	VerificationMaterial struct {
		Certificate          der
		X509CertificateChain chain // used before bundle format 0.3
		TlogEntries          []struct {
			CanonicalizedBody []byte
			IntegratedTime    int64 `json:",string"`
			LogIndex          int64 `json:",string"`
			InclusionPromise  struct{ SignedEntryTimestamp []byte }
		}
	}
	DsseEnvelope struct {
		Payload     []byte
		PayloadType string
		Signatures  []struct{ Sig []byte }
	}
}

// Provenance verifies that a Sigstore bundle holds SLSA build provenance for digest, as created by GitHub Actions.
func (r *Root) Provenance(digest v1.Hash, bundle []byte, by Signer) error {
	var a attestation
	if err := json.Unmarshal(bundle, &a); err != nil {
		return fmt.Errorf("invalid attestation: %w", err)
	}
	m, e := a.VerificationMaterial, a.DsseEnvelope
	if len(e.Signatures) == 0 || len(m.TlogEntries) == 0 {
		return errors.New("its attestation has no signature or no transparency log entry")
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(e.PayloadType), e.PayloadType, len(e.Payload),
		e.Payload))
	cert, log := append(m.X509CertificateChain.Certificates, m.Certificate)[0], m.TlogEntries[0]
	err := r.verifyLogged(signed{sum[:], e.Signatures[0].Sig, cert.RawBytes}, by,
		logEntry{log.CanonicalizedBody, log.IntegratedTime, log.LogIndex}, log.InclusionPromise.SignedEntryTimestamp)
	if err != nil {
		return err
	}
	var statement struct {
		PredicateType string
		Subject       []struct{ Digest map[string]string }
	}
	if e.PayloadType != "application/vnd.in-toto+json" || json.Unmarshal(e.Payload, &statement) != nil ||
		!strings.HasPrefix(statement.PredicateType, "https://slsa.dev/provenance/") {
		return errors.New("its attestation is not SLSA build provenance")
	}
	for _, s := range statement.Subject {
		if s.Digest[digest.Algorithm] == digest.Hex {
			return nil
		}
	}
	return errors.New("the attestation is for different content")
}
