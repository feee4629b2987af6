package debian

import (
	"bytes"
	"crypto"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/kubewright/kubewright/internal/bundle/pgpkeys"
)

// ArchiveKeyring contains the archive keys of Debian 11, 12 and 13. It is an unchanged copy of
// /usr/share/keyrings/debian-archive-keyring.gpg from Debian's package debian-archive-keyring 2023.3+deb12u2.
//
//go:embed debian-archive-keyring.gpg
var ArchiveKeyring string

// maxSignatures limits the signatures of one file. Debian's files have two or three.
const maxSignatures = 16

// Keyring is a set of public OpenPGP keys that are trusted to sign InRelease files.
type Keyring struct{ keys openpgp.EntityList }

// ParseKeyring parses keys in binary or ASCII-armored form.
func ParseKeyring(content string) (*Keyring, error) {
	keys, err := pgpkeys.Parse(content)
	if err != nil {
		return nil, err
	}
	return &Keyring{keys}, nil
}

// verify returns the signed text of a clear-signed file. One valid signature is enough: Debian also signs with the
// keys of neighbouring releases, which may be unknown or expired.
func (k *Keyring) verify(file []byte, now time.Time) ([]byte, error) {
	block, _ := clearsign.Decode(file)
	if block == nil {
		return nil, errors.New("it is not signed, or is incomplete; check the mirror or proxy")
	}
	config := &packet.Config{Time: func() time.Time { return now }}
	failure := pgperrors.ErrUnknownIssuer

	// The library checks only the first signature by a known key, so it receives one signature at a time.
	packets := packet.NewOpaqueReader(block.ArmoredSignature.Body)
	for range maxSignatures {
		p, err := packets.Next()
		if errors.Is(err, io.EOF) {
			break
		}

		var signature bytes.Buffer
		if err == nil {
			err = p.Serialize(&signature)
		}
		if err != nil {
			return nil, fmt.Errorf("its signature is malformed (%w); check the mirror or proxy", err)
		}

		verified, _, err := openpgp.VerifyDetachedSignature(k.keys, bytes.NewReader(block.Bytes), &signature, config)
		switch {
		case err == nil && slices.Contains([]crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512}, verified.Hash):
			return block.Plaintext, nil
		case err == nil:
			failure = fmt.Errorf("it is signed with the unsupported hash %s", verified.Hash)
		case !errors.Is(err, pgperrors.ErrUnknownIssuer): // an unknown key must not hide a more specific failure
			failure = err
		}
	}
	return nil, fmt.Errorf("it has no valid signature by a key in the keyring (%w); %s", failure, adviceFor(failure))
}

func adviceFor(failure error) string {
	const newer = "specify a newer debian-archive-keyring.gpg with --debian-keyring"
	switch {
	case errors.Is(failure, pgperrors.ErrUnknownIssuer), errors.Is(failure, pgperrors.ErrKeyRevoked):
		return "check the mirror, or " + newer
	case errors.Is(failure, pgperrors.ErrKeyExpired), errors.Is(failure, pgperrors.ErrSignatureExpired):
		return "check this machine's clock, or " + newer
	}
	return "check the mirror or proxy"
}
