package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// identities provides the keys to log in with, from files and from agents. Each key is unlocked once.
type identities struct {
	passphrase func(ctx context.Context, file string) ([]byte, error)
	newAgent   func(socket string) *keyAgent

	mu       sync.Mutex
	unlocked map[string]ssh.Signer // encrypted key files that were unlocked
	skipped  map[string]error      // encrypted key files that could not be unlocked
	agents   map[string]*keyAgent  // by socket
	// accepted holds the key or certificate of the latest successful login, by route ID.
	accepted map[string]ssh.PublicKey

	promptSlot chan struct{} // one-slot semaphore that serializes prompts
}

func newIdentities(ctx context.Context, c Config) *identities {
	return &identities{
		passphrase: c.Passphrase, newAgent: func(socket string) *keyAgent { return newKeyAgent(ctx, socket, c) },
		unlocked: map[string]ssh.Signer{}, skipped: map[string]error{}, agents: map[string]*keyAgent{},
		accepted: map[string]ssh.PublicKey{}, promptSlot: make(chan struct{}, 1),
	}
}

// NeedsTouch reports whether a login has waited for the user to touch a key or to confirm its use.
func (d *Dialer) NeedsTouch() (needed bool) {
	d.keys.mu.Lock()
	defer d.keys.mu.Unlock()
	for _, a := range d.keys.agents {
		a.mu.Lock()
		needed = needed || a.needsTouch
		a.mu.Unlock()
	}
	return needed
}

// LoginKey returns the key or certificate with which the latest login to a host succeeded, or nil if there is none.
func (d *Dialer) LoginKey(ctx context.Context, t Target) ssh.PublicKey {
	r, err := d.route(ctx, t)
	if err != nil {
		return nil
	}
	d.keys.mu.Lock()
	defer d.keys.mu.Unlock()
	return d.keys.accepted[r.id()]
}

// recordSuccess remembers the key that a successful login has used.
func (i *identities) recordSuccess(r *route, l *login) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.accepted[r.id()] = l.signedWith
}

// login returns a login attempt with a route's keys in the order in which they are tried: certificates, then key files
// (through the agent if it holds them), then the agent's other keys.
func (i *identities) login(ctx context.Context, r *route) *login {
	i.mu.Lock()
	if r.agent != "" && i.agents[r.agent] == nil {
		i.agents[r.agent] = i.newAgent(r.agent)
	}
	l := &login{agent: i.agents[r.agent], acceptedBefore: i.accepted[r.id()]}
	i.mu.Unlock()

	inAgent := l.listAgentKeys(ctx)
	fromFiles, configuredKeys := i.readKeyFiles(l, r.keys, inAgent)
	for _, file := range r.certificateFiles() {
		signer, note := readCertificate(file, slices.Concat(fromFiles, inAgent))
		l.tried = append(l.tried, file+note)
		if signer != nil {
			l.signers = append(l.signers, signer)
		}
	}

	// Of the agent's remaining entries, certificates for configured keys are tried early, and all others last.
	var otherAgentKeys []ssh.Signer
	addedFromAgent := 0
	for _, s := range inAgent {
		public := s.PublicKey()
		if findSigner(fromFiles, public) != nil || findSigner(l.signers, public) != nil {
			continue // already offered for a key file or a certificate file
		}

		switch {
		case slices.ContainsFunc(configuredKeys, func(k ssh.PublicKey) bool { return sameKey(k, plainKey(public)) }):
			l.signers = append(l.signers, s) // a certificate for a configured key
			addedFromAgent++
		case !r.identitiesOnly:
			otherAgentKeys = append(otherAgentKeys, s)
			addedFromAgent++
		}
	}
	if addedFromAgent > 0 {
		l.tried = append(l.tried, fmt.Sprintf("%d from ssh-agent", addedFromAgent))
	}

	l.signers = slices.Concat(l.signers, fromFiles, otherAgentKeys)
	return l
}

// listAgentKeys returns the keys and certificates in the login's agent, if it has one. It notes problems in l.tried.
func (l *login) listAgentKeys(ctx context.Context) []ssh.Signer {
	if l.agent == nil {
		return nil
	}
	listed, err := l.agent.keys(ctx)
	if err != nil {
		l.tried = append(l.tried, "ssh-agent ("+err.Error()+")")
	}

	var signers []ssh.Signer
	for _, key := range listed {
		signers = append(signers, agentKey{key, l})
		if note := expiryNote(key); note != "" {
			l.tried = append(l.tried, "a certificate in ssh-agent"+note)
		}
	}
	return signers
}

// readKeyFiles returns a signer for each usable key file, and prefers the agent's copy of a key. It also returns the
// public keys that it could read, even of unusable files. It notes every file in l.tried.
func (i *identities) readKeyFiles(l *login, files []string, inAgent []ssh.Signer) ([]ssh.Signer, []ssh.PublicKey) {
	var signers []ssh.Signer
	var publicKeys []ssh.PublicKey
	for _, file := range files {
		signer, public, err := i.readKey(file, &l.lockedKeyErr)
		var viaAgent ssh.Signer
		if public != nil {
			publicKeys = append(publicKeys, public)
			viaAgent = findSigner(inAgent, public)
		}

		switch {
		case viaAgent != nil:
			signers = append(signers, viaAgent)
			l.tried = append(l.tried, file+" (via ssh-agent)")
		case err != nil:
			l.tried = append(l.tried, file+" ("+err.Error()+")")
		default:
			signers = append(signers, signer)
			l.tried = append(l.tried, file)
		}
	}
	return signers, publicKeys
}

// certificateFiles returns the configured certificates or, if there are none, those next to the key files.
func (r *route) certificateFiles() []string {
	if len(r.certificates) > 0 {
		return r.certificates
	}

	var files []string
	for _, key := range r.keys {
		if file := strings.TrimSuffix(key, ".pub") + "-cert.pub"; exists(file) {
			files = append(files, file)
		}
	}
	return files
}

// findSigner returns the signer for a public key, or nil if there is none.
func findSigner(signers []ssh.Signer, key ssh.PublicKey) ssh.Signer {
	if n := slices.IndexFunc(signers, func(s ssh.Signer) bool { return sameKey(s.PublicKey(), key) }); n >= 0 {
		return signers[n]
	}
	return nil
}

// readCertificate reads a user certificate and returns a signer for it, or nil if its key is not among keys. The note
// describes any problem, and follows the file's name in messages. A certificate that has expired by the local clock is
// still offered, because the host's clock decides.
func readCertificate(file string, keys []ssh.Signer) (signer ssh.Signer, note string) {
	cert, ok := readPublic(file).(*ssh.Certificate)
	if !ok {
		return nil, " (not a readable certificate)"
	}
	note = expiryNote(cert)
	if agentSigner := findSigner(keys, cert); agentSigner != nil { // ssh-agent holds the certificate itself
		return agentSigner, note
	}

	for _, key := range keys {
		// NewCertSigner fails unless the certificate was issued for this key.
		if signer, err := ssh.NewCertSigner(cert, key); err == nil {
			return signer, note
		}
	}
	return nil, " (its private key is missing)"
}

// readPublic reads a public key or certificate. It returns nil if the file contains neither.
func readPublic(file string) ssh.PublicKey {
	b, _ := limited.ReadFile(file, limited.Key)
	key, _, _, _, _ := ssh.ParseAuthorizedKey(b)
	return key
}

// expiryNote states when a certificate expired. It returns "" for a valid certificate and for a plain key.
func expiryNote(key ssh.PublicKey) string {
	cert := asCertificate(key)
	if cert == nil || cert.ValidBefore > uint64(time.Now().Unix()) {
		return ""
	}
	return " (expired " + time.Unix(int64(cert.ValidBefore), 0).UTC().Format(time.RFC3339) + ")"
}

// agentKey is a key that ssh-agent holds.
type agentKey struct {
	public ssh.PublicKey
	login  *login
}

func (k agentKey) PublicKey() ssh.PublicKey { return k.public }

func (k agentKey) Sign(_ io.Reader, data []byte) (*ssh.Signature, error) {
	return k.login.sign(k.public, data, "")
}

func (k agentKey) SignWithAlgorithm(_ io.Reader, data []byte, algorithm string) (*ssh.Signature, error) {
	return k.login.sign(k.public, data, algorithm)
}

// passphraseNeededError aborts a handshake when the host accepts a key that has not been unlocked yet.
type passphraseNeededError struct{ file string }

func (e passphraseNeededError) Error() string { return e.file + " is protected by a passphrase" }

// lockedKey is an encrypted key. The user is prompted for its passphrase only when a host accepts the key.
type lockedKey struct {
	public  ssh.PublicKey
	file    string
	signErr *error // set when a signature was requested
}

func (k lockedKey) PublicKey() ssh.PublicKey { return k.public }

func (k lockedKey) Sign(io.Reader, []byte) (*ssh.Signature, error) {
	*k.signErr = passphraseNeededError{k.file}
	return nil, *k.signErr
}

func (k lockedKey) SignWithAlgorithm(io.Reader, []byte, string) (*ssh.Signature, error) {
	return k.Sign(nil, nil)
}

// readKey returns the signer and the public key for a key file. Even with an error it returns the public key if it can,
// because an agent may hold the private key. For an encrypted key that is not unlocked yet, the signer is a placeholder
// that sets *signErr when a host accepts the key, so that the user is prompted only then.
func (i *identities) readKey(file string, signErr *error) (ssh.Signer, ssh.PublicKey, error) {
	content, err := limited.ReadFile(file, limited.Key)
	if err != nil {
		return nil, readPublic(file + ".pub"), err
	}
	if public, _, _, _, err := ssh.ParseAuthorizedKey(content); err == nil {
		return nil, public, errors.New("this is a public key, and ssh-agent does not hold its private key")
	}

	signer, err := ssh.ParsePrivateKey(content)
	var needsPassphrase *ssh.PassphraseMissingError
	if err == nil {
		return signer, signer.PublicKey(), nil
	}
	if !errors.As(err, &needsPassphrase) {
		return nil, readPublic(file + ".pub"), err
	}

	// The key is encrypted.
	public := needsPassphrase.PublicKey
	if public == nil { // older key formats do not include the public key
		public = readPublic(file + ".pub")
	}
	i.mu.Lock()
	defer i.mu.Unlock()

	switch {
	case i.unlocked[file] != nil:
		return i.unlocked[file], public, nil
	case i.skipped[file] != nil:
		return nil, public, i.skipped[file]
	case i.passphrase == nil: // the user cannot be prompted
		return nil, public, errors.New("protected by a passphrase: add it to ssh-agent with ssh-add")
	case public == nil:
		return nil, nil,
			errors.New("protected by a passphrase, and has no .pub file: add it to ssh-agent with ssh-add")
	}
	return lockedKey{public: public, file: file, signErr: signErr}, public, nil
}

// unlock prompts for a key's passphrase, up to three times, and stores the unlocked key for later logins. Three wrong
// answers are not an error: the key is skipped from then on, and other keys may still work.
func (i *identities) unlock(ctx context.Context, file string) error {
	select {
	case i.promptSlot <- struct{}{}:
		defer func() { <-i.promptSlot }()
	case <-ctx.Done():
		return ctx.Err()
	}

	i.mu.Lock()
	done := i.unlocked[file] != nil || i.skipped[file] != nil // by another goroutine, while we waited
	i.mu.Unlock()
	if done {
		return nil
	}

	content, err := limited.ReadFile(file, limited.Key)
	if err != nil {
		return err
	}

	var signer ssh.Signer
	for range 3 {
		phrase, err := i.passphrase(ctx, file)
		if err != nil {
			return err
		}
		if signer, err = ssh.ParsePrivateKeyWithPassphrase(content, phrase); err == nil {
			break
		}
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	if signer == nil {
		i.skipped[file] = errors.New("wrong passphrase entered three times")
		return nil
	}
	i.unlocked[file] = signer
	return nil
}
