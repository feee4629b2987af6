package signature

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/kubewright/kubewright/internal/bundle/pgpkeys"
)

// RuncKeyring contains the keys of the runc maintainers, from github.com/opencontainers/runc v1.6.1.
//
//go:embed runc.keyring
var RuncKeyring string

// HelmKeyring contains the keys of the Helm maintainers, from the file KEYS of helm.sh/helm/v4 v4.3.3.
//
//go:embed helm.keyring
var HelmKeyring string

// ErrKeyExpired reports that the keyring's copy of the signing key had expired when the signature was made.
var ErrKeyExpired = errors.New("the signing key had expired")

// Keyring is a set of public OpenPGP keys.
type Keyring struct{ keys openpgp.EntityList }

// ParseKeyring parses keys in binary or ASCII-armored form.
func ParseKeyring(content string) (*Keyring, error) {
	keys, err := pgpkeys.Parse(content)
	if err != nil {
		return nil, err
	}
	return &Keyring{keys}, nil
}

// Verify checks an ASCII-armored, detached signature and returns the fingerprint of the signing key. A signature
// remains valid if its key expired after it was made.
func (k *Keyring) Verify(content io.Reader, signature []byte) (string, error) {
	block, err := armor.Decode(bytes.NewReader(signature))
	if err != nil {
		return "", fmt.Errorf("invalid OpenPGP signature: %w", err)
	}
	var defaultConfig *packet.Config
	parsed, key, err := openpgp.VerifyDetachedSignature(k.keys, content, block.Body, defaultConfig)
	// The library checks the key's expiry as of today, and returns the signature and the key with that error.
	expired := errors.Is(err, pgperrors.ErrKeyExpired)
	switch {
	case expired && k.validFor(parsed): // the key expired only after the signature was made
	case expired:
		return "", fmt.Errorf("%w by %s, the date of the signature. If its owner has extended it, run \"gpg "+
			"--recv-keys %X && gpg --armor --export %[3]X > FILE\"",
			ErrKeyExpired, parsed.CreationTime.UTC().Format(time.DateOnly), key.PrimaryKey.Fingerprint)
	case err != nil:
		return "", fmt.Errorf("its signature does not verify against the keyring: %w", err)
	}
	return fmt.Sprintf("%X", key.PrimaryKey.Fingerprint), nil
}

// validFor reports whether the signing key was unexpired when s was created.
func (k *Keyring) validFor(s *packet.Signature) bool {
	return slices.ContainsFunc(k.keys.KeysById(*s.IssuerKeyId), func(key openpgp.Key) bool {
		primary, _ := key.Entity.PrimarySelfSignature()
		return !key.Entity.PrimaryKey.KeyExpired(primary, s.CreationTime) &&
			!key.PublicKey.KeyExpired(key.SelfSignature, s.CreationTime)
	})
}
