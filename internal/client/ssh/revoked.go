package ssh

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"

	"golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// checkRevoked returns an error if a host key is listed in RevokedHostKeys. As with ssh(1), an unreadable file rejects
// all keys.
func checkRevoked(ctx context.Context, r *route, shown ssh.PublicKey) error {
	for _, file := range r.revoked {
		if revoked, err := revokedIn(ctx, file, shown); err != nil {
			return r.newError(Misconfigured, fmt.Errorf("reading RevokedHostKeys: %w", err), "")
		} else if revoked {
			return keyRevoked(r, file)
		}
	}
	return nil
}

// revokedIn reports whether a file revokes a key. The file is a list of public keys, or a key revocation list (KRL),
// which is queried with ssh-keygen.
func revokedIn(ctx context.Context, file string, shown ssh.PublicKey) (bool, error) {
	content, err := limited.ReadFile(file, limited.Records)
	if err != nil {
		return false, err
	}
	if bytes.HasPrefix(content, []byte("SSHKRL\n")) {
		cmd := exec.CommandContext(ctx, "ssh-keygen", "-Qf", file, "/dev/stdin")
		cmd.Stdin = bytes.NewReader(ssh.MarshalAuthorizedKey(shown))
		out, err := cmd.CombinedOutput()
		if err != nil && !bytes.Contains(out, []byte(": REVOKED")) {
			return false, fmt.Errorf("ssh-keygen -Qf %s: %w: %s", file, err, bytes.TrimSpace(out))
		}
		return err != nil, nil // ssh-keygen exits with an error for a revoked key
	}

	for i, line := range bytes.Split(content, []byte("\n")) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, _, _, _, err := ssh.ParseAuthorizedKey(line)
		if err != nil {
			return false, fmt.Errorf("%s:%d: invalid key", file, i+1)
		}
		if revokes(key, shown) {
			return true, nil
		}
	}
	return false, nil
}
