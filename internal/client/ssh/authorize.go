package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/ssh"
)

// Account identifies the user and host for which a password is needed.
type Account struct {
	Host    string // a target's name, or a bastion's address as configured
	User    string
	Bastion bool
}

// Passwords obtains an account's password and calls try to log in. It may retry after ErrWrongPassword, and returns the
// last error from try.
type Passwords func(ctx context.Context, a Account, try func(password []byte) error) error

// Authorize ensures that key-based login works on a host and its bastions. Where no key is accepted, it logs in with a
// password, installs the first key, and verifies a login with that key. It returns the key's fingerprint if it
// installed one on the host.
func (d *Dialer) Authorize(ctx context.Context, t Target, passwords Passwords) (string, error) {
	r, err := d.route(ctx, t)
	if err != nil {
		return "", err
	}
	return d.authorize(ctx, r, Account{Host: t.Name, User: r.user}, passwords)
}

// authorize makes key-based login work on a route, starting with its bastions, each of which is handled only once. It
// returns the fingerprint of the key that it installed with a password, or "" if a key worked already.
func (d *Dialer) authorize(ctx context.Context, r *route, account Account, passwords Passwords) (string, error) {
	if via := r.via; via != nil {
		if err := d.authorized.get(via.id(), func() error {
			key, err := d.authorize(ctx, via, Account{Host: via.given, User: via.user, Bastion: true}, passwords)
			if key != "" {
				d.config.Notice(fmt.Sprintf("%s: installed key %s", via.name, key))
			}
			return err
		}); err != nil {
			return "", err
		}
	}

	// Try the keys first. A host can refuse them only after its own key was verified, so the user is never prompted for
	// the password of an unverified host.
	err := d.checkLogin(ctx, r, account)
	if refused, ok := errors.AsType[*Error](err); !ok || !refused.takesPassword {
		return "", err // a key works already, or a password would not help
	}

	attempt := d.keys.login(ctx, r)
	// Install the first plain key: a certificate cannot be listed in authorized_keys.
	first := slices.IndexFunc(attempt.signers, func(s ssh.Signer) bool { return asCertificate(s.PublicKey()) == nil })
	if first < 0 {
		return "", r.newError(Misconfigured, fmt.Errorf("no key to install; %s", attempt.describeKeys()),
			"Create one with ssh-keygen -t ed25519, or specify one in the cluster file")
	}

	key := attempt.signers[first].PublicKey()
	installWithPassword := func(password []byte) error {
		// Copy the password so that even an empty one is not nil, which would make dial log in with keys.
		c, err := d.dial(ctx, r, append([]byte{}, password...))
		if err != nil {
			return err
		}
		defer c.Close()
		return d.run(ctx, c, r, "installing the key", installKey, ssh.MarshalAuthorizedKey(key))
	}
	if err := passwords(ctx, account, installWithPassword); err != nil {
		return "", err
	}

	// Verify that the host now accepts the key.
	if err := d.checkLogin(ctx, r, account); err != nil {
		if e, ok := errors.AsType[*Error](err); ok && e.takesPassword {
			err = r.newError(LoginRefused, fmt.Errorf("the key was added to ~%s/.ssh/authorized_keys, but %w", r.user, e.Err),
				"See the sshd log for the reason. Check that only the user can write to the home directory, the "+
					"options in front of the key, and AuthorizedKeysFile and PubkeyAuthentication in sshd_config")
		}
		return "", err
	}
	return ssh.FingerprintSHA256(key), nil
}

// checkLogin verifies that the key-based login that all other commands use works.
func (d *Dialer) checkLogin(ctx context.Context, r *route, a Account) error {
	if a.Bastion { // a bastion need not allow commands
		_, err := d.bastion(ctx, r)
		return err
	}
	c, err := d.dial(ctx, r, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	return d.run(ctx, c, r, "running a command", "true", nil)
}

// run runs a short command and returns an error unless it succeeds.
func (d *Dialer) run(ctx context.Context, c *Client, r *route, doing, command string, stdin []byte) error {
	ctx, cancel := context.WithTimeout(ctx, 4*d.config.Timeout)
	defer cancel()
	out, err := c.Run(ctx, command, bytes.NewReader(stdin))
	if err == nil && out.Code != 0 {
		err = fmt.Errorf("exit code %d: %.500q", out.Code, bytes.TrimSpace(append(out.Stderr, out.Stdout...)))
	}
	if err != nil {
		return fmt.Errorf("%s: %s as %s: %w. Log in with ssh and fix the problem", r.name, doing, r.user, err)
	}
	return nil
}

// installKey is the command that adds the key on standard input to authorized_keys. It is a single line without ! or
// inner single quotes, so that every login shell passes it on unchanged. A key that is already listed with options is
// not added again, because that would bypass the restrictions.
const installKey = `exec sh -c 'set -e; cd; umask 077; PATH=$PATH:/usr/sbin:/sbin; f=.ssh/authorized_keys; ` +
	`read -r key; mkdir -p .ssh; chmod 700 .ssh; touch $f; chmod 600 $f; ` +
	`grep -v "^[[:space:]]*#" $f | grep -qF "${key#* }" || ` +
	`{ [ -z "$(tail -c 1 $f)" ] || echo; echo "$key kubewright"; } >>$f; ` +
	`restorecon -F .ssh $f 2>/dev/null || true'`
