package backup

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
)

// signerComment is the prefix of a key file line that records a cluster's signer. age treats the line as a comment.
const signerComment = "# kubewright signer: "

// KeyFile is the content of a user's key file.
type KeyFile struct {
	// Identities decrypt backups.
	Identities []age.Identity
	// Signers verify backups when no control plane node is left. Key files written by earlier releases or by age-keygen
	// have none.
	Signers []Signer
}

// ParseKeyFile parses an age identity file and the signers recorded in it.
func ParseKeyFile(content []byte) (KeyFile, error) {
	identities, err := Identities(content)
	if err != nil {
		return KeyFile{}, err
	}
	k := KeyFile{Identities: identities}
	for n, line := range strings.Split(string(content), "\n") {
		value, ok := strings.CutPrefix(line, signerComment)
		if !ok {
			continue
		}
		signer := Signer(strings.TrimSpace(value))
		if signer.publicKey() == nil {
			return KeyFile{}, fmt.Errorf("line %d has an invalid signer", n+1)
		}
		k.Signers = append(k.Signers, signer)
	}
	return k, nil
}

// Trust returns a Trust based on the key file alone. A recorded signer implies that the cluster signs its backups.
func (k KeyFile) Trust() Trust {
	return Trust{Signers: slices.Clone(k.Signers), Signing: len(k.Signers) > 0}
}

// WithClusterKey returns k extended with the cluster key, the content of ClusterKeyPath on a control plane node. The
// key's signer becomes trusted, and the key is used for decryption if k has no other identity.
func (k KeyFile) WithClusterKey(content []byte) (KeyFile, error) {
	key, err := DeriveSigningKey(content)
	if err != nil {
		return k, err
	}
	k.Signers = append([]Signer{key.Signer()}, k.Signers...)
	if len(k.Identities) == 0 {
		k.Identities, err = Identities(content)
	}
	return k, err
}

// Verify decrypts a backup, checks its origin as Trust.Check does, and reads it to the end. The archive that it returns
// is closed, and provides only Info and Files.
func (k KeyFile) Verify(r io.Reader) (a *Archive, warning string, err error) {
	if a, err = Open(r, k.Identities...); err != nil {
		return nil, "", err
	}
	defer a.Close()
	if warning, err = k.Trust().Check(a); err != nil {
		return nil, "", err
	}
	if err := a.WriteState(io.Discard); err != nil {
		return nil, "", err
	}
	return a, warning, nil
}

// AddSigner returns the content of a key file with a signer recorded in it. Existing lines are kept.
func AddSigner(content []byte, s Signer) []byte {
	line := signerComment + string(s)
	if bytes.Contains(content, []byte("\n"+line)) || bytes.HasPrefix(content, []byte(line)) {
		return content
	}
	return fmt.Appendf(nil, "%s\n%s\n", bytes.TrimRight(content, "\n"), line)
}
