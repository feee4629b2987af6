package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// The prefixes of the lines of a key file that record a Trust. age treats these lines as comments.
const (
	signerComment    = "# kubewright signer: "
	retiredComment   = "# kubewright retired signer: "
	oldBackupComment = "# kubewright old backup: "
)

// KeyFile is the content of a user's key file.
type KeyFile struct {
	// Identities decrypt backups.
	Identities []age.Identity
	// SSH is true if the file is an SSH private key.
	SSH bool
	// Signers verify backups when no control plane node is left. Key files written by earlier releases or by age-keygen
	// have none.
	Signers []Signer
	// Retired and Old are as in Trust.
	Retired []Signer
	Old     []OldBackup
}

// ParseKeyFile parses an age identity file and the signers recorded in it.
func ParseKeyFile(content []byte) (KeyFile, error) {
	identities, err := Identities(content)
	if err != nil {
		return KeyFile{}, err
	}
	k := KeyFile{Identities: identities}
	for n, line := range strings.Split(string(content), "\n") {
		if err := k.addLine(line); err != nil {
			return KeyFile{}, fmt.Errorf("line %d has %w", n+1, err)
		}
	}
	return k, nil
}

// addLine adds the signer or the old backup that a line records, if any.
func (k *KeyFile) addLine(line string) error {
	if text, ok := strings.CutPrefix(line, oldBackupComment); ok {
		b, valid := parseOldBackup(text)
		if !valid {
			return errors.New("an invalid old backup; expected its name, sha256:CHECKSUM and signer")
		}
		k.Old = append(k.Old, b)
	}

	for prefix, list := range map[string]*[]Signer{signerComment: &k.Signers, retiredComment: &k.Retired} {
		if text, ok := strings.CutPrefix(line, prefix); ok {
			signer := Signer(strings.TrimSpace(text))
			if signer.publicKey() == nil {
				return errors.New("an invalid signer")
			}
			*list = append(*list, signer)
		}
	}
	return nil
}

// Trust returns a Trust based on the key file alone. A recorded signer implies that the cluster signs its backups.
func (k KeyFile) Trust() Trust {
	return Trust{Signers: k.Signers, Signing: len(k.Signers) > 0}.Merge(Trust{Retired: k.Retired, Old: k.Old})
}

// WithTrust returns k extended with the signers of t.
func (k KeyFile) WithTrust(t Trust) KeyFile {
	t = t.Merge(k.Trust())
	return KeyFile{Identities: k.Identities, Signers: t.Signers, Retired: t.Retired, Old: t.Old}
}

// WithClusterKey returns k extended with the cluster key, the content of ClusterKeyPath on a control plane node. The
// key's signer becomes trusted, its retired signers become retired, and it is used for decryption if k has no other
// identity.
func (k KeyFile) WithClusterKey(content []byte) (KeyFile, error) {
	key, err := ParseClusterKey(content)
	if err != nil {
		return k, err
	}
	k = k.WithTrust(key.Trust())
	if len(k.Identities) == 0 {
		k.Identities = key.file.Identities
	}
	return k, nil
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

// maxOldBackupBytes is the size of a key file above which no more old backups are recorded, about 2,700 of them. It
// leaves room below the size at which the file can no longer be read.
const maxOldBackupBytes = limited.Key / 2

// RecordSigners returns the content of a key file that records t, the Trust that a cluster's control planes report: its
// current signer, its retired signers, and their old backups. All other lines are kept, including the signers of other
// clusters. If the file is up to date, the result equals content.
//
// A signer that t reports as current stops being retired. That happens after a backup from before the rotation has been
// restored onto fresh hosts, whose new backups the file would otherwise reject.
func RecordSigners(content []byte, t Trust) []byte {
	t = t.Merge(Trust{}) // no signer is both current and retired
	var wanted []string
	outdated := map[string]bool{}
	record := func(signers []Signer, prefix, oppositePrefix string) {
		for _, s := range signers {
			if s.publicKey() != nil {
				wanted = append(wanted, prefix+string(s))
				outdated[oppositePrefix+string(s)] = true
			}
		}
	}
	record(t.Signers, signerComment, retiredComment)
	record(t.Retired, retiredComment, signerComment)

	var result []byte
	present := map[string]bool{}
	for line := range strings.Lines(string(content)) {
		if text := strings.TrimSpace(line); !outdated[text] {
			present[text] = true
			result = append(result, line...)
		}
	}

	add := func(line string) {
		if present[line] {
			return
		}
		if len(result) > 0 && !bytes.HasSuffix(result, []byte("\n")) {
			result = append(result, '\n')
		}
		result = fmt.Appendln(result, line)
	}
	for _, line := range wanted {
		add(line)
	}
	for _, b := range t.Old {
		if b.valid() && len(result) < int(maxOldBackupBytes) {
			add(b.line())
		}
	}
	return result
}
