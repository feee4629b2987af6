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

// logEntry is an entry of Rekor.
type logEntry struct {
	Body           []byte
	IntegratedTime int64
	LogIndex       int64
}

// verifyLogged checks a signature, and by Rekor's signed entry timestamp that it was made while its certificate was
// valid. That is ten minutes, so a key that is stolen later signs nothing.
func (r *Root) verifyLogged(s signed, by Signer, e logEntry, timestamp []byte) error {
	if !e.holds(s.signature) {
		return errors.New("its transparency log entry is of another signature")
	}
	at := time.Unix(e.IntegratedTime, 0)
	for _, log := range r.Tlogs {
		parsed, _ := x509.ParsePKIXPublicKey(log.PublicKey.RawBytes)
		key, ok := parsed.(*ecdsa.PublicKey) // logs with other keys give no such timestamps
		// Canonical JSON (RFC 8785).
		sum := sha256.Sum256(fmt.Appendf(nil, `{"body":"%s","integratedTime":%d,"logID":"%x","logIndex":%d}`,
			base64.StdEncoding.EncodeToString(e.Body), e.IntegratedTime, sha256.Sum256(log.PublicKey.RawBytes),
			e.LogIndex))
		if ok && log.PublicKey.ValidFor.has(at) && ecdsa.VerifyASN1(key, sum[:], timestamp) {
			return r.verify(s, by, &at)
		}
	}
	return errors.New("the trusted root does not verify its transparency log entry (--trusted-root names another)")
}

// holds says whether the entry is of a signature.
func (e logEntry) holds(signature []byte) bool {
	var body struct {
		Spec struct {
			Signature  struct{ Content []byte }     // of the kind hashedrekord
			Signatures []struct{ Signature []byte } // dsse
			Content    struct {                     // intoto, which encodes them twice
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
