package backup

import (
	"archive/tar"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

// A backup file is a tar archive, compressed with zstd and encrypted with age. It contains the metadata, then control
// plane files under their paths, and finally the etcd snapshot.
//
// A signed backup has two signatures, both in places that earlier releases skip. The entry before the snapshot signs
// all preceding entries, so that a forgery is rejected before anything is written. The bytes after the end of the tar
// archive sign those entries together with the snapshot.
const (
	signatureEntry = "signature"
	infoEntry      = "backup.json"
	filesEntry     = "files"
	stateEntry     = "etcd.snapshot"
)

// File is a file that is identical on all control plane nodes.
type File struct {
	Path    string
	Mode    fs.FileMode
	Content []byte
}

// Limits on what is read into memory: bytes per file, number of files and total bytes. The files are only keys and
// configuration.
const (
	maxFile  = 16 << 20
	maxFiles = 1000
	maxTotal = 64 << 20
)

// window is the zstd window size in bytes. It is small because hosts have little spare memory.
const window = 1 << 20

// Write writes an unsigned backup, encrypted to recipients. info.State must be the size of the snapshot in state.
func Write(w io.Writer, recipients []age.Recipient, info Info, files []File, state io.Reader) error {
	return writeArchive(w, recipients, nil, info, files, state)
}

// Write writes a backup that is signed with k and encrypted to recipients. info.State must be the size of the snapshot
// in state.
func (k SigningKey) Write(w io.Writer, recipients []age.Recipient, info Info, files []File, state io.Reader) error {
	info.Signer = k.Signer()
	return writeArchive(w, recipients, &k, info, files, state)
}

// writeArchive writes a backup: a compressed and encrypted tar archive of info, the files and the etcd snapshot in
// state. Unless key is nil, it adds two signatures: an entry before the snapshot, so that a reader can reject a forgery
// early, and bytes after the end of the archive, which also cover the snapshot.
func writeArchive(w io.Writer, recipients []age.Recipient, key *SigningKey, info Info, files []File,
	state io.Reader) error {
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return fmt.Errorf("encrypting the backup: %w", err)
	}
	compressed, err := zstd.NewWriter(encrypted, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window),
		zstd.WithLowerEncoderMem(true))
	if err != nil {
		return err
	}
	defer func() { _ = compressed.Close() }() // closing twice is harmless

	archive := tar.NewWriter(compressed)
	metadata, err := json.Marshal(info)
	if err != nil {
		return err
	}
	addEntry := func(name string, mode fs.FileMode, content []byte) error {
		header := &tar.Header{Name: name, Mode: int64(mode), Size: int64(len(content)), ModTime: info.Time}
		headerErr := archive.WriteHeader(header)
		_, contentErr := archive.Write(content)
		return errors.Join(headerErr, contentErr)
	}

	signedHash := sha256.New()
	entries := append([]File{{Path: infoEntry, Mode: 0o600, Content: metadata}}, files...)
	for _, f := range entries {
		name := f.Path
		if path.IsAbs(name) { // a file from the host, not the metadata
			name = filesEntry + name
		}
		hashEntry(signedHash, name, int64(f.Mode), f.Content)
		if err := addEntry(name, f.Mode, f.Content); err != nil {
			return err
		}
	}

	if key != nil {
		if err := addEntry(signatureEntry, 0o600, key.sign(forFiles, signedHash.Sum(nil))); err != nil {
			return err
		}
	}
	if err := archive.WriteHeader(&tar.Header{Name: stateEntry, Mode: 0o600, Size: info.State,
		ModTime: info.Time}); err != nil {
		return err
	}

	// While copying the snapshot, verify its checksum and add it to the hash for the second signature.
	var snapshotCheck etcd.SnapshotCheck
	if _, err := io.Copy(archive, io.TeeReader(state, io.MultiWriter(&snapshotCheck, signedHash))); err != nil {
		return err
	}
	if err := snapshotCheck.Err(); err != nil {
		return err
	}
	if err := archive.Close(); err != nil {
		return err
	}

	if key != nil {
		if _, err := compressed.Write(key.sign(forSnapshot, signedHash.Sum(nil))); err != nil {
			return err
		}
	}
	return errors.Join(compressed.Close(), encrypted.Close())
}

// hashEntry adds an entry of the archive to the hash that is signed.
func hashEntry(h hash.Hash, name string, mode int64, content []byte) {
	// writing to a hash never fails
	_, _ = fmt.Fprintf(h, "%d:%s %d %d:%s", len(name), name, mode, len(content), content)
}

// Archive is a backup that is open for reading.
type Archive struct {
	Info
	// Files holds the control plane files, by path.
	Files map[string]File

	tar        *tar.Reader
	compressed *zstd.Decoder
	encrypted  io.Reader
	signedHash hash.Hash // hash of everything read so far, except the signature
	signature  []byte    // signature of the entries before the snapshot

	fileHash       hash.Hash // hash of the encrypted bytes read so far
	allowedDigests []string  // set by Trust.Check for a retired signer; the file must have one of them
}

// errSignature reports that the content of an archive does not match its own signature.
var errSignature = errors.New("backup rejected: its signature does not match its content")

// KeyError reports that a backup cannot be decrypted with the given keys.
type KeyError struct{}

func (KeyError) Error() string { return "none of the given keys can decrypt the backup" }

// Open decrypts a backup with one of the identities and reads everything up to the snapshot, which Archive.WriteState
// reads. Open verifies that a signed backup matches its signature; Trust.Check decides whether the signer is trusted.
func Open(r io.Reader, identities ...age.Identity) (*Archive, error) {
	a := &Archive{Files: map[string]File{}, signedHash: sha256.New(), fileHash: sha256.New()}
	var err error
	a.encrypted, err = age.Decrypt(io.TeeReader(r, a.fileHash), identities...)
	if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
		return nil, KeyError{}
	}
	if errors.As(err, &lockedKeyError{}) {
		return nil, err
	}
	if err != nil {
		return nil, damaged(err)
	}

	const maxWindow = 8 << 20 // limits the memory that the file can make the decoder allocate
	a.compressed, err = zstd.NewReader(a.encrypted, zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return nil, damaged(err)
	}

	a.tar = tar.NewReader(a.compressed)
	if err := a.readFiles(); err != nil {
		a.Close()
		return nil, damaged(err)
	}
	// A signer without a signature, or the reverse, is rejected too.
	claimsToBeSigned := a.Signer != "" || a.signature != nil
	if claimsToBeSigned && !a.Signer.verifies(forFiles, a.signedHash.Sum(nil), a.signature) {
		a.Close()
		return nil, errSignature
	}
	return a, nil
}

// Close releases the memory used for decompression.
func (a *Archive) Close() { a.compressed.Close() }

// newerFormatError is the format version of an intact backup that a later release wrote.
type newerFormatError int

func (e newerFormatError) Error() string {
	return fmt.Sprintf("the backup has format version %d, but this release supports only up to %d: use a newer "+
		"kubewright", int(e), Format)
}

func damaged(err error) error {
	if _, newer := errors.AsType[newerFormatError](err); newer {
		return err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the backup is truncated")
	}
	return fmt.Errorf("the file is corrupt, truncated or not a backup: %w", err)
}

// readFiles reads the archive entries that precede the etcd snapshot into a, and stops at the start of the snapshot.
// The entries are held in memory, so their size and number are limited.
func (a *Archive) readFiles() error {
	totalBytes := 0
	for range maxFiles {
		header, err := a.tar.Next()
		if err != nil {
			return err
		}
		if header.Name == stateEntry {
			if err := a.checkInfo(); err != nil {
				return err
			}
			a.State = header.Size // the size of the snapshot
			return nil
		}

		content, err := io.ReadAll(io.LimitReader(a.tar, maxFile+1))
		if err != nil {
			return err
		}
		if len(content) > maxFile {
			return fmt.Errorf("%s exceeds the size limit for a file in a backup", header.Name)
		}

		totalBytes += len(header.Name) + len(content)
		if totalBytes > maxTotal {
			return fmt.Errorf("its files exceed %d MiB in total", maxTotal>>20)
		}
		if err := a.addEntry(header, content); err != nil {
			return err
		}
	}
	return errors.New("it has too many files")
}

// checkInfo returns an error if the entries so far had no valid backup metadata.
func (a *Archive) checkInfo() error {
	if a.Format == 0 {
		return errors.New("it has no backup metadata")
	}
	if !validName(a.Name) {
		return fmt.Errorf("%.80q is not a valid backup name", a.Name)
	}
	return nil
}

// addEntry stores the signature, a host file or the metadata. It hashes every entry but the signature.
func (a *Archive) addEntry(header *tar.Header, content []byte) error {
	if header.Name == signatureEntry {
		a.signature = content
		return nil
	}
	hashEntry(a.signedHash, header.Name, header.Mode, content)

	// The host's file /etc/x is stored as "files/etc/x".
	hostPath, isFile := strings.CutPrefix(header.Name, filesEntry)
	if isFile && path.IsAbs(hostPath) && path.Clean(hostPath) == hostPath {
		a.Files[hostPath] = File{Path: hostPath, Mode: fs.FileMode(header.Mode).Perm(), Content: content}
		return nil
	}
	if header.Name != infoEntry {
		return nil // unknown entry, added by a later release
	}

	if err := json.Unmarshal(content, &a.Info); err != nil {
		return err
	}
	if a.Format > Format {
		return newerFormatError(a.Format)
	}
	return nil
}

// WriteState writes etcd's snapshot, and fails if it is incomplete or does not match the signature. The output must
// not be used before WriteState has succeeded. It can be called once.
func (a *Archive) WriteState(w io.Writer) error {
	// markingReader tells a failure to read the backup, which means that it is damaged, from a failure to write to w.
	var check etcd.SnapshotCheck
	if _, err := io.Copy(io.MultiWriter(w, &check, a.signedHash), markingReader{a.tar}); err != nil {
		if r, isReadError := errors.AsType[readError](err); isReadError {
			return damaged(r.error)
		}
		return err
	}
	if err := check.Err(); err != nil {
		return err
	}
	if _, err := a.tar.Next(); !errors.Is(err, io.EOF) {
		return damaged(errors.Join(err, errors.New("unexpected data after the etcd snapshot")))
	}

	// The signature that covers the snapshot follows the end of the tar archive.
	if a.Signer != "" {
		signature := make([]byte, ed25519.SignatureSize)
		if _, err := io.ReadFull(a.compressed, signature); err != nil {
			return damaged(err)
		}
		if !a.Signer.verifies(forSnapshot, a.signedHash.Sum(nil), signature) {
			return errSignature
		}
	}

	// Read to the end of both streams, because truncation is only detected there.
	for _, r := range []io.Reader{a.compressed, a.encrypted} {
		if _, err := io.Copy(io.Discard, r); err != nil {
			return damaged(err)
		}
	}
	return a.checkDigest()
}

// markingReader wraps read failures in readError, to distinguish them from write failures during a copy.
type markingReader struct{ io.Reader }

type readError struct{ error }

func (r markingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = readError{err}
	}
	return n, err
}

// FileKey returns the age file key, which decrypts only this one backup. It can be sent to a host that must not receive
// the key for all backups.
func FileKey(r io.Reader, identities ...age.Identity) ([]byte, error) {
	header, err := age.ExtractHeader(r)
	if err != nil {
		return nil, damaged(err)
	}
	key, err := age.DecryptHeader(header, identities...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, KeyError{}
	}
	return key, err
}

// FileDigest returns the digest of a file, in the form "sha256:…".
func FileDigest(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", err
	}
	return "sha256:" + hex.EncodeToString(sum.Sum(nil)), nil
}
