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
)

// FirstContact is a host that is not known yet, for a person to judge.
type FirstContact struct {
	Host        string // its name, for users
	Address     string // host:port
	KeyType     string // "ssh-ed25519"
	Fingerprint string // "SHA256:…", as ssh-keygen -l shows it
}

// hostKeys reads the files of known hosts, and adds to them.
type hostKeys struct {
	ask    func(context.Context, FirstContact) (bool, error)
	notice func(string)

	mu    sync.Mutex
	files map[string]*knownFile

	asking chan struct{} // one question at a time: holds one token
}

func newHostKeys(c Config) *hostKeys {
	return &hostKeys{ask: c.FirstContact, notice: c.Notice, files: map[string]*knownFile{},
		asking: make(chan struct{}, 1)}
}

// file reads a file, unless it is as it was when it was read. The caller holds mu.
func (h *hostKeys) file(name string) (*knownFile, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	f := h.files[name]
	if f != nil && f.info.ModTime().Equal(info.ModTime()) && f.info.Size() == info.Size() {
		return f, nil
	}
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	f = parseKnownHosts(name, string(content), h.notice)
	f.info, h.files[name] = info, f
	return f, nil
}

// trust is what the files say of a host now.
func (h *hostKeys) trust(r *route) (trust, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := trust{route: r}
	for _, name := range r.known {
		f, err := h.file(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return t, r.fails(Misconfigured, fmt.Errorf("reading the known hosts: %w", err), "")
		}
		if t.keys = append(t.keys, f.find(r.knownAs)...); r.knownAs != r.principal {
			t.portless = append(t.portless, f.find(r.principal)...)
		}
	}
	return t, nil
}

// stillUnknown looks at a host again. Somebody else may have accepted this key meanwhile, or another.
func (h *hostKeys) stillUnknown(r *route, shown ssh.PublicKey) (bool, error) {
	t, err := h.trust(r)
	if err != nil {
		return false, err
	}
	if err = t.check(shown); errors.As(err, &unknownKeyError{}) {
		return true, nil
	}
	return false, err
}

// meet asks whether a host that is not known is the right one, and remembers it for good if so. Whatever became of the
// host meanwhile, in this process or another, it is looked at again after every wait: only a host that is still unknown
// is accepted.
func (h *hostKeys) meet(ctx context.Context, r *route, unknown unknownKeyError) error {
	select {
	case h.asking <- struct{}{}:
		defer func() { <-h.asking }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if ask, err := h.stillUnknown(r, unknown.key); !ask {
		return err
	}
	key := plainKey(unknown.key)
	first := FirstContact{Host: r.name, Address: r.address, KeyType: key.Type(),
		Fingerprint: ssh.FingerprintSHA256(key)}
	refused := func(then string) error {
		return r.fails(HostKeyUnknown, fmt.Errorf("it answers for the first time, with the key %s %s%s", first.KeyType,
			first.Fingerprint, unknown.note), "Compare the fingerprint with the host's own (ssh-keygen -lf "+
			hostKeyFile(key.Type())+" there), then "+then)
	}
	const accept = "accept it when asked, or with --accept-new-host-keys"
	switch {
	case r.checking == "yes":
		return refused("add it to " + r.known[0] + ": your SSH configuration has StrictHostKeyChecking yes")
	case slices.Contains([]string{"accept-new", "no", "off"}, r.checking):
		h.notice(fmt.Sprintf("%s is new%s; its %s key %s is accepted by StrictHostKeyChecking %s", r.name,
			unknown.note, first.KeyType, first.Fingerprint, r.checking))
	case h.ask == nil:
		return refused(accept)
	default:
		if unknown.note != "" {
			h.notice(r.name + " is not known" + unknown.note)
		}
		if yes, err := h.ask(ctx, first); err != nil || !yes {
			return cmp.Or(err, refused(accept))
		}
	}
	return h.remember(ctx, r, unknown.key)
}

// remember adds a host to the user's first file, if it is still unknown when nobody else can write to that.
func (h *hostKeys) remember(ctx context.Context, r *route, shown ssh.PublicKey) error {
	file := r.known[0]
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("remembering a host's key: %w", err)
	}
	f, err := os.OpenFile(file, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("remembering a host's key: %w", err)
	}
	defer f.Close()
	lock := flock.New(file)
	if held, err := lock.TryLockContext(ctx, 20*time.Millisecond); err != nil || !held {
		return fmt.Errorf("locking %s: %w", file, err)
	}
	defer func() { _ = lock.Close() }()
	if add, err := h.stillUnknown(r, shown); !add {
		return err
	}
	if err := errors.Join(h.add(f, r, plainKey(shown)), f.Sync()); err != nil {
		return fmt.Errorf("remembering a host's key: %w", err)
	}
	return nil
}

// add writes the line of a host, and notes it: the file is not read again for each of thousands of new hosts.
func (h *hostKeys) add(f *os.File, r *route, key ssh.PublicKey) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	known, err := h.file(f.Name())
	if err != nil {
		return err
	}
	line := r.knownAs
	if r.hash {
		line = knownhosts.HashHostname(line)
	}
	line += " " + string(ssh.MarshalAuthorizedKey(key))
	// After a last line that somebody left without its end.
	last := make([]byte, 1)
	if _, err := f.ReadAt(last, known.info.Size()-1); err == nil && last[0] != '\n' {
		line = "\n" + line
	}
	if _, err := f.WriteString(line); err != nil {
		return err
	}
	if info, err := f.Stat(); err == nil && info.Size() == known.info.Size()+int64(len(line)) {
		known.info, known.found[r.knownAs] = info, append(known.find(r.knownAs), knownKey{place: f.Name(), key: key})
	}
	return nil
}

// hostKeyFile is where sshd has its public key of a type by default.
func hostKeyFile(keyType string) string {
	kind := strings.TrimPrefix(keyType, "ssh-")
	if strings.HasPrefix(keyType, "ecdsa-") {
		kind = "ecdsa"
	}
	return "/etc/ssh/ssh_host_" + kind + "_key.pub"
}
