package signature

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// RuncKeyring has the keys of runc's maintainers, from github.com/opencontainers/runc v1.5.3.
//
//go:embed runc.keyring
var RuncKeyring string

// Keyring are public OpenPGP keys.
type Keyring struct{ keys openpgp.EntityList }

// ParseKeyring reads armored keys, with any text between them.
func ParseKeyring(text string) (*Keyring, error) {
	const begin = "-----BEGIN PGP PUBLIC KEY BLOCK-----"
	var k Keyring
	for _, block := range strings.Split(text, begin)[1:] {
		keys, err := openpgp.ReadArmoredKeyRing(strings.NewReader(begin + block))
		if err != nil {
			return nil, err
		}
		k.keys = append(k.keys, keys...)
	}
	if len(k.keys) == 0 {
		return nil, errors.New("it has no keys")
	}
	return &k, nil
}

// Verify checks an armored, detached signature and returns the fingerprint of its key. A release stays valid when the
// key expires later.
func (k *Keyring) Verify(content io.Reader, signature []byte) (string, error) {
	block, err := armor.Decode(bytes.NewReader(signature))
	if err != nil {
		return "", fmt.Errorf("invalid OpenPGP signature: %w", err)
	}
	made, key, err := openpgp.VerifyDetachedSignature(k.keys, content, block.Body, nil)
	if errors.Is(err, pgperrors.ErrKeyExpired) && k.validFor(made) {
		err = nil
	}
	if err != nil {
		return "", fmt.Errorf("the keyring does not verify its signature (--keyring names another): %w", err)
	}
	return fmt.Sprintf("%X", key.PrimaryKey.Fingerprint), nil
}

// validFor says whether the key of a signature had not expired when that was made.
func (k *Keyring) validFor(s *packet.Signature) bool {
	return slices.ContainsFunc(k.keys.KeysById(*s.IssuerKeyId), func(key openpgp.Key) bool {
		primary, _ := key.Entity.PrimarySelfSignature()
		return !key.Entity.PrimaryKey.KeyExpired(primary, s.CreationTime) &&
			!key.PublicKey.KeyExpired(key.SelfSignature, s.CreationTime)
	})
}
