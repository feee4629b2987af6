package backup

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// OldBackup identifies a backup that existed when its signer was retired. The thief of a retired key can sign anything,
// with any time and revision, so only the digest of the file shows that such a backup is not a later forgery.
type OldBackup struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
	Signer Signer `json:"signer"`
}

var digestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// valid reports whether b can be written to a key file. Its fields come from stores, which others may write to.
func (b OldBackup) valid() bool {
	const maxName = 255 // the longest file name
	return validName(b.Name) && len(b.Name) <= maxName && digestPattern.MatchString(b.Digest) &&
		b.Signer.publicKey() != nil
}

// line returns the line that records b in a key file.
func (b OldBackup) line() string {
	return oldBackupComment + b.Name + " " + b.Digest + " " + string(b.Signer)
}

// parseOldBackup parses the text after oldBackupComment.
func parseOldBackup(text string) (b OldBackup, ok bool) {
	fields := strings.Fields(text)
	if len(fields) != 3 {
		return OldBackup{}, false
	}
	b = OldBackup{Name: fields[0], Digest: fields[1], Signer: Signer(fields[2])}
	return b, b.valid()
}

// checkRetired checks an archive whose origin is a retired signer. The digest of the file is known only at its end, so
// Archive.WriteState completes the check.
func (t Trust) checkRetired(a *Archive) error {
	for _, b := range t.Old {
		if b.Name == a.Name && b.Signer == a.Origin() {
			a.allowedDigests = append(a.allowedDigests, b.Digest)
		}
	}
	if len(a.allowedDigests) > 0 {
		return nil
	}

	line := OldBackup{Name: a.Name, Digest: "sha256:CHECKSUM", Signer: a.Origin()}.line()
	return fmt.Errorf("backup %s rejected: its key was retired after a theft, and the rotation did not find this "+
		"backup, so it may be forged. Choose another backup. If the thief cannot have written this file, add the line "+
		"%q with the file's SHA-256 checksum to your key file, and pass --identity", a.Name, line)
}

// checkDigest returns an error if the archive has a retired signer, and is not the file that existed at the rotation.
// The whole file must have been read.
func (a *Archive) checkDigest() error {
	digest := fmt.Sprintf("sha256:%x", a.fileHash.Sum(nil))
	if a.allowedDigests == nil || slices.Contains(a.allowedDigests, digest) {
		return nil
	}
	return fmt.Errorf("backup %s rejected: its key was retired after a theft, and the file has changed since then. "+
		"Choose another copy or backup, and check who can write to the store", a.Name)
}
