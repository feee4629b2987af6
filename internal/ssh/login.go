package ssh

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// ErrWrongPassword is in the error of a login whose password the host did not take.
var ErrWrongPassword = errors.New("the password was refused")

// login is one attempt to log in: with a password if there is one, or else with keys. The library wraps what callbacks
// say in words that cannot be told apart, so it is kept here.
type login struct {
	password []byte
	signers  []ssh.Signer
	tried    []string // the keys, for users

	locked   error    // the host takes a key whose passphrase is not known
	methods  []string // that the host takes
	partial  bool     // the host took something, and wants more
	sent     bool     // the password
	question string   // of the host, that the password does not answer
}

func (l *login) configure(c *ssh.ClientConfig) {
	c.AuthCallback = func(c *ssh.ClientAuthContext) (ssh.AuthMethod, error) {
		l.methods, l.partial = c.AllowedMethods, len(c.PartialSuccessMethods) > 0
		if l.sent {
			// A password is not sent again by another method: each failure counts towards locking the account.
			return nil, errors.New("unable to authenticate")
		}
		return nil, nil
	}
	c.Auth = []ssh.AuthMethod{ssh.PublicKeys(l.signers...)}
	if l.password != nil {
		c.Auth = []ssh.AuthMethod{ssh.KeyboardInteractive(l.answer), ssh.PasswordCallback(func() (string, error) {
			l.sent = true
			return string(l.password), nil
		})}
	}
}

// answer gives the password for the first hidden question, and for no other: that asks for a code or a new password.
func (l *login) answer(_, _ string, questions []string, shown []bool) ([]string, error) {
	switch {
	case len(questions) == 0:
		return nil, nil
	case l.sent || len(questions) > 1 || shown[0]:
		l.question = strings.TrimSpace(strings.Join(questions, " "))
		return nil, errors.New("unable to authenticate")
	}
	l.sent = true
	return []string{string(l.password)}, nil
}

// keys says for users which keys there are.
func (l *login) keys() string {
	if len(l.tried) == 0 {
		return "no keys were found"
	}
	return "keys tried: " + strings.Join(l.tried, ", ")
}

// refusal explains the error of a handshake; nil if that did not fail at the login.
func (l *login) refusal(r *route, err error) *Error {
	tooMany := strings.Contains(err.Error(), "oo many authentication failures")
	switch {
	case l.question != "":
		return r.fails(LoginRefused, fmt.Errorf("it asks %s for more than a password: %q", r.user, l.question),
			"Log in with ssh to change an expired password; with a second factor, use ssh-copy-id")
	case !tooMany && !strings.Contains(err.Error(), "unable to authenticate"):
		return nil
	case l.partial:
		return r.fails(LoginRefused, fmt.Errorf("it wants a second factor of %s: %q", r.user, l.methods),
			"Let this user log in with a key alone (AuthenticationMethods in sshd_config)")
	case l.sent && r.user == "root":
		return r.fails(LoginRefused, fmt.Errorf("root may not log in; %w", ErrWrongPassword),
			"By default sshd takes no password of root (PermitRootLogin): name another user in the cluster file")
	case l.sent:
		return r.fails(LoginRefused, fmt.Errorf("%s may not log in; %w", r.user, ErrWrongPassword),
			"Check the user and the password")
	}
	e := r.fails(LoginRefused, fmt.Errorf("%s may not log in; %s", r.user, l.keys()), "Put a public key into ~"+r.user+
		"/.ssh/authorized_keys there, or say in the cluster file which user and key to use")
	if tooMany {
		e.Err = fmt.Errorf("it takes no more keys of %s; %s", r.user, l.keys())
		e.Remedy = "Say in the cluster file which key to use, or IdentitiesOnly yes in ~/.ssh/config"
	}
	e.takesPassword = l.password == nil &&
		(slices.Contains(l.methods, "password") || slices.Contains(l.methods, "keyboard-interactive"))
	if e.takesPassword {
		e.Remedy += `. If you have a password, "kubewright authorize" puts your key there`
	} else {
		e.Remedy += ". The host takes no passwords"
	}
	return e
}
