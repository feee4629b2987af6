package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// FirstContact describes an unknown host key for the user to accept or reject.
type FirstContact struct {
	Host        string // the host's display name
	Address     string // host:port
	KeyType     string // "ssh-ed25519"
	Fingerprint string // "SHA256:…", as ssh-keygen -l shows it
}

// hostKeys reads known hosts files and adds new hosts to them.
type hostKeys struct {
	ask    func(context.Context, FirstContact) (bool, error)
	notice func(string)

	mu    sync.Mutex
	files map[string]*knownFile

	promptSlot chan struct{} // one-slot semaphore that serializes prompts
}

func newHostKeys(c Config) *hostKeys {
	return &hostKeys{ask: c.FirstContact, notice: c.Notice, files: map[string]*knownFile{},
		promptSlot: make(chan struct{}, 1)}
}

// file returns a parsed known hosts file, rereading it only if it has changed. The caller must hold mu.
func (h *hostKeys) file(name string) (*knownFile, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	f := h.files[name]
	if f != nil && f.info.ModTime().Equal(info.ModTime()) && f.info.Size() == info.Size() {
		return f, nil
	}

	content, err := limited.ReadFile(name, limited.Records)
	if err != nil {
		return nil, err
	}
	f = parseKnownHosts(name, string(content), h.notice)
	f.info = info
	h.files[name] = f
	return f, nil
}

// trust returns the entries for a host in all of its known hosts files. Missing files are ignored.
func (h *hostKeys) trust(r *route) (trust, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	t := trust{route: r}
	for _, name := range r.knownHostsFiles {
		f, err := h.file(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return t, r.newError(Misconfigured, fmt.Errorf("reading known hosts: %w", err), "")
		}
		t.keys = append(t.keys, f.find(r.knownAs)...)
		if r.knownAs != r.principal { // the host is listed as [name]:port, so also look up its name alone
			t.portless = append(t.portless, f.find(r.principal)...)
		}
	}
	return t, nil
}

// stillUnknown reports whether a host is still unknown. Another goroutine or process may have accepted this key, or a
// different one, in the meantime.
func (h *hostKeys) stillUnknown(r *route, shown ssh.PublicKey) (bool, error) {
	t, err := h.trust(r)
	if err != nil {
		return false, err
	}
	err = t.check(shown)
	if errors.As(err, &unknownKeyError{}) {
		return true, nil
	}
	return false, err
}

// acceptNewKey asks whether to trust an unknown host key, and stores the key if so. It checks the known hosts again
// after every wait, because this or another process may have added the host. It accepts a key only for a host that is
// still unknown.
func (h *hostKeys) acceptNewKey(ctx context.Context, r *route, unknown unknownKeyError) error {
	select {
	case h.promptSlot <- struct{}{}:
		defer func() { <-h.promptSlot }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if isUnknown, err := h.stillUnknown(r, unknown.key); !isUnknown {
		return err // nil if this key was accepted in the meantime
	}

	key := plainKey(unknown.key)
	contact := FirstContact{Host: r.name, Address: r.address, KeyType: key.Type(),
		Fingerprint: ssh.FingerprintSHA256(key)}
	refused := func(nextStep string) error {
		return r.newError(HostKeyUnknown,
			fmt.Errorf("this is the first connection to the host, and its key is %s %s%s",
				contact.KeyType, contact.Fingerprint, unknown.note),
			"Verify the fingerprint (run ssh-keygen -lf "+hostKeyFile(key.Type())+" on the host), then "+nextStep)
	}

	const accept = "accept the key when prompted, or with --accept-new-host-keys"
	switch {
	case r.strictChecking == "yes":
		return refused("add the key to " + r.knownHostsFiles[0] +
			", because your SSH configuration sets StrictHostKeyChecking yes")
	case slices.Contains([]string{"accept-new", "no", "off"}, r.strictChecking):
		h.notice(fmt.Sprintf("%s is a new host%s; accepted its %s key %s because of StrictHostKeyChecking %s", r.name,
			unknown.note, contact.KeyType, contact.Fingerprint, r.strictChecking))
	case h.ask == nil: // the user cannot be prompted
		return refused(accept)
	default:
		if unknown.note != "" {
			h.notice(r.name + " is not a known host" + unknown.note)
		}
		if accepted, err := h.ask(ctx, contact); err != nil || !accepted {
			return cmp.Or(err, refused(accept))
		}
	}
	return h.saveKey(ctx, r, unknown.key)
}

// saveKey adds a host key to the user's first known hosts file. It does so only if the host is still unknown once the
// file is locked.
func (h *hostKeys) saveKey(ctx context.Context, r *route, hostKey ssh.PublicKey) error {
	file := r.knownHostsFiles[0]
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("saving the host key: %w", err)
	}
	f, err := os.OpenFile(file, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("saving the host key: %w", err)
	}
	defer f.Close()

	lock := flock.New(file)
	if held, err := lock.TryLockContext(ctx, 20*time.Millisecond); err != nil || !held {
		return fmt.Errorf("locking %s: %w", file, err)
	}
	defer func() { _ = lock.Close() }()

	if isUnknown, err := h.stillUnknown(r, hostKey); !isUnknown {
		return err // nil if another process has saved the same key
	}
	if err := errors.Join(h.add(f, r, plainKey(hostKey)), f.Sync()); err != nil {
		return fmt.Errorf("saving the host key: %w", err)
	}
	return nil
}

// add appends a host's line to the file and updates the cache, so that the file is not reread for each of thousands of
// new hosts.
func (h *hostKeys) add(f *os.File, r *route, key ssh.PublicKey) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	cached, err := h.file(f.Name())
	if err != nil {
		return err
	}
	line := r.knownAs
	if r.hash {
		line = knownhosts.HashHostname(line)
	}
	line += " " + string(ssh.MarshalAuthorizedKey(key))

	// The existing last line may lack a newline.
	last := make([]byte, 1)
	if _, err := f.ReadAt(last, cached.info.Size()-1); err == nil && last[0] != '\n' {
		line = "\n" + line
	}
	if _, err := f.WriteString(line); err != nil {
		return err
	}

	// Update the cache only if the file grew by exactly this line. Otherwise the next lookup rereads the file.
	if info, err := f.Stat(); err == nil && info.Size() == cached.info.Size()+int64(len(line)) {
		cached.info = info
		cached.found[r.knownAs] = append(cached.find(r.knownAs), knownKey{place: f.Name(), key: key})
	}
	return nil
}

// hostKeyFile returns the default path of sshd's public key of a given type.
func hostKeyFile(keyType string) string {
	kind := strings.TrimPrefix(keyType, "ssh-")
	if strings.HasPrefix(keyType, "ecdsa-") {
		kind = "ecdsa"
	}
	return "/etc/ssh/ssh_host_" + kind + "_key.pub"
}
