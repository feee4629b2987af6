package backup

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"

	"filippo.io/age"
)

// Signer is the public part of a SigningKey: "ed25519:" and the key in unpadded URL-safe base64.
type Signer string

const signerPrefix = "ed25519:"

// publicKey returns the key, or nil if the signer is malformed.
func (s Signer) publicKey() ed25519.PublicKey {
	key, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(string(s), signerPrefix))
	if err != nil || len(key) != ed25519.PublicKeySize || signerOf(key) != s {
		return nil
	}
	return key
}

func signerOf(key ed25519.PublicKey) Signer {
	return Signer(signerPrefix + base64.RawURLEncoding.EncodeToString(key))
}

// purpose is signed together with a message, so that a signature of one part is not valid for another.
type purpose string

const (
	forMetadata purpose = "kubewright backup metadata v1\n"
	forFiles    purpose = "kubewright backup files v1\n"
	forSnapshot purpose = "kubewright backup snapshot v1\n"
)

// verifies reports whether signature is the signer's signature of message.
func (s Signer) verifies(p purpose, message, signature []byte) bool {
	key := s.publicKey()
	return key != nil && ed25519.Verify(key, append([]byte(p), message...), signature)
}

// SigningKey signs the backups of one cluster.
type SigningKey struct{ private ed25519.PrivateKey }

// DeriveSigningKey derives the signing key from the content of ClusterKeyPath. All control planes share that file, and
// a restore brings it back, so the signing key needs no storage, distribution or rotation of its own.
func DeriveSigningKey(clusterKey []byte) (SigningKey, error) {
	key, err := ParseClusterKey(clusterKey)
	return key.signing, err
}

func deriveSigningKey(identity *age.X25519Identity) (SigningKey, error) {
	seed, err := hkdf.Key(sha256.New, []byte(identity.String()), nil, "kubewright backup signing key v1",
		ed25519.SeedSize)
	if err != nil {
		return SigningKey{}, err
	}
	return SigningKey{ed25519.NewKeyFromSeed(seed)}, nil
}

// Signer returns the public part of the key.
func (k SigningKey) Signer() Signer { return signerOf(k.private.Public().(ed25519.PublicKey)) }

func (k SigningKey) sign(p purpose, message []byte) []byte {
	return ed25519.Sign(k.private, append([]byte(p), message...))
}

// Sign returns the metadata with a signature over all its fields, including the result of the last test.
func (k SigningKey) Sign(i Info) (Info, error) {
	i.Signer = k.Signer()
	message, err := i.signedBytes()
	i.Signature = k.sign(forMetadata, message)
	return i, err
}

// signedBytes returns the message that Info.Signature signs. Stored signatures depend on the order and the tags of
// Info's fields: a new field must be omitted when it is empty.
func (i Info) signedBytes() ([]byte, error) {
	i.Signature = nil
	return json.Marshal(i)
}
