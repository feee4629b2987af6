package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/ssh"
)

// Account is whose password is needed.
type Account struct {
	Host    string // the name of a target, or the address of a bastion as it was given
	User    string
	Bastion bool
}

// Passwords finds the password of an account and logs in by calling try, whose last error it returns. After
// ErrWrongPassword it may try again.
type Passwords func(ctx context.Context, a Account, try func(password []byte) error) error

// Authorize sees to it that a key logs in to a host and to its bastions. Where none does, it logs in with a password,
// installs the first key, and logs in with that. It returns the fingerprint of the key, if the host needed one.
func (d *Dialer) Authorize(ctx context.Context, t Target, passwords Passwords) (string, error) {
	r, err := d.route(ctx, t)
	if err != nil {
		return "", err
	}
	return d.authorize(ctx, r, Account{Host: t.Name, User: r.user}, passwords)
}

func (d *Dialer) authorize(ctx context.Context, r *route, a Account, passwords Passwords) (string, error) {
	if via := r.via; via != nil {
		if err := d.authorized.get(via.id(), func() error {
			key, err := d.authorize(ctx, via, Account{Host: via.given, User: via.user, Bastion: true}, passwords)
			if key != "" {
				d.config.Notice(fmt.Sprintf("%s: installed the key %s", via.name, key))
			}
			return err
		}); err != nil {
			return "", err
		}
	}
	// A host refuses a login only after its key was verified, so no password is even asked for before that.
	err := d.checkLogin(ctx, r, a)
	if refused, ok := errors.AsType[*Error](err); !ok || !refused.takesPassword {
		return "", err
	}
	keys := d.keys.login(r)
	first := slices.IndexFunc(keys.signers, func(s ssh.Signer) bool { return certificateOf(s.PublicKey()) == nil })
	if first < 0 {
		return "", r.fails(Misconfigured, fmt.Errorf("there is no key to install; %s", keys.keys()),
			"Make one with ssh-keygen -t ed25519, or name one in the cluster file")
	}
	key := keys.signers[first].PublicKey()
	if err := passwords(ctx, a, func(password []byte) error {
		c, err := d.dial(ctx, r, append([]byte{}, password...)) // not nil, which means keys
		if err != nil {
			return err
		}
		defer c.Close()
		return d.run(ctx, c, r, "installing the key", installKey, ssh.MarshalAuthorizedKey(key))
	}); err != nil {
		return "", err
	}
	if err := d.checkLogin(ctx, r, a); err != nil {
		if e, ok := errors.AsType[*Error](err); ok && e.takesPassword {
			err = r.fails(LoginRefused, fmt.Errorf("the key is in ~%s/.ssh/authorized_keys, but %w", r.user, e.Err),
				"The log of sshd says why. Check that only the user can write to the home directory, the options "+
					"before the key, and AuthorizedKeysFile and PubkeyAuthentication in sshd_config")
		}
		return "", err
	}
	return ssh.FingerprintSHA256(key), nil
}

// checkLogin logs in as all other commands do.
func (d *Dialer) checkLogin(ctx context.Context, r *route, a Account) error {
	if a.Bastion { // it need not run commands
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

// run runs a short command that has to succeed.
func (d *Dialer) run(ctx context.Context, c *Client, r *route, doing, command string, stdin []byte) error {
	ctx, cancel := context.WithTimeout(ctx, 4*d.config.Timeout)
	defer cancel()
	out, err := c.Run(ctx, command, bytes.NewReader(stdin))
	if err == nil && out.Code != 0 {
		err = fmt.Errorf("exit code %d: %.500q", out.Code, bytes.TrimSpace(append(out.Stderr, out.Stdout...)))
	}
	if err != nil {
		return fmt.Errorf("%s: %s as %s: %w. Log in with ssh and fix that", r.name, doing, r.user, err)
	}
	return nil
}

// installKey adds the key on standard input to authorized_keys. It is one line without ! and inner single quotes, so
// that every login shell passes it on. A key that is there with options is not added without: they restrict it.
const installKey = `exec sh -c 'set -e; cd; umask 077; PATH=$PATH:/usr/sbin:/sbin; f=.ssh/authorized_keys; ` +
	`read -r key; mkdir -p .ssh; chmod 700 .ssh; touch $f; chmod 600 $f; ` +
	`grep -v "^[[:space:]]*#" $f | grep -qF "${key#* }" || ` +
	`{ [ -z "$(tail -c 1 $f)" ] || echo; echo "$key kubewright"; } >>$f; ` +
	`restorecon -F .ssh $f 2>/dev/null || true'`
