package signature

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// logEntry is an entry in the Rekor transparency log.
type logEntry struct {
	Body           []byte
	IntegratedTime int64
	LogIndex       int64
}

// verifyLogged verifies a signature and uses Rekor's signed entry timestamp to check that it was made while its
// certificate was valid. Certificates are valid for ten minutes, so a key stolen later is useless.
func (r *Root) verifyLogged(s signed, by Signer, e logEntry, timestamp []byte) error {
	if !e.hasSignature(s.signature) {
		return errors.New("its transparency log entry is for a different signature")
	}
	at := time.Unix(e.IntegratedTime, 0)
	for _, log := range r.Tlogs {
		parsed, _ := x509.ParsePKIXPublicKey(log.PublicKey.RawBytes)
		key, ok := parsed.(*ecdsa.PublicKey) // only ECDSA logs issue these timestamps
		// Canonical JSON (RFC 8785).
		sum := sha256.Sum256(fmt.Appendf(nil, `{"body":"%s","integratedTime":%d,"logID":"%x","logIndex":%d}`,
			base64.StdEncoding.EncodeToString(e.Body), e.IntegratedTime, sha256.Sum256(log.PublicKey.RawBytes),
			e.LogIndex))
		if ok && log.PublicKey.ValidFor.has(at) && ecdsa.VerifyASN1(key, sum[:], timestamp) {
			return r.verify(s, by, &at)
		}
	}
	return errors.New("its transparency log entry does not verify against the trusted root (specify another with --trusted-root)")
}

// hasSignature reports whether the entry records the given signature.
func (e logEntry) hasSignature(signature []byte) bool {
	var body struct {
		Spec struct {
			Signature  struct{ Content []byte }     // entry kind hashedrekord
			Signatures []struct{ Signature []byte } // entry kind dsse
			Content    struct {                     // entry kind intoto, which encodes signatures twice
				Envelope struct{ Signatures []struct{ Sig []byte } }
			}
		}
	}
	if json.Unmarshal(e.Body, &body) != nil {
		return false
	}
	found := bytes.Equal(body.Spec.Signature.Content, signature)
	for _, s := range body.Spec.Signatures {
		found = found || bytes.Equal(s.Signature, signature)
	}
	for _, s := range body.Spec.Content.Envelope.Signatures {
		found = found || bytes.Equal(decoded(s.Sig), signature)
	}
	return found
}
