package ssh

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// ErrWrongPassword is wrapped in the error of a login whose password the host rejected.
var ErrWrongPassword = errors.New("the password was rejected")

const restoreKey = `Check that "ssh-add -l" lists your key, and that its certificate, if any, is valid`

// login is one login attempt, with a password if one is set and otherwise with keys. It also records what happened in
// the callbacks, because the SSH library wraps their errors in indistinguishable messages.
type login struct {
	password []byte
	signers  []ssh.Signer
	tried    []string // descriptions of the keys, for error messages
	// acceptedBefore holds the key of the route's latest successful login.
	acceptedBefore ssh.PublicKey

	agent *keyAgent // nil if the route has none
	// sign requests a signature from the agent.
	sign func(key ssh.PublicKey, data []byte, algorithm string) (*ssh.Signature, error)

	signedWith       ssh.PublicKey // the last key or certificate that signed
	lockedKeyErr     error         // set if the host accepts a key that is not unlocked yet
	methods          []string      // authentication methods that the host offers
	partialSuccess   bool          // one method succeeded, but the host requires another
	passwordSent     bool          // the password was sent
	unansweredPrompt string        // a prompt from the host that the password does not answer
}

// errLoginEnded stops a login after the password has failed.
var errLoginEnded = errors.New("no further authentication method is tried")

// configure sets the authentication methods of c: the password if there is one, and otherwise the keys. Its callbacks
// record in l which methods the host offers and whether the password was sent.
func (l *login) configure(c *ssh.ClientConfig) {
	c.AuthCallback = func(state *ssh.ClientAuthContext) (ssh.AuthMethod, error) {
		l.methods = state.AllowedMethods
		l.partialSuccess = len(state.PartialSuccessMethods) > 0
		if l.passwordSent {
			// Do not resend the password with another method, because each failure counts towards locking the account.
			return nil, errLoginEnded
		}
		return nil, nil // continue with the methods in c.Auth
	}

	c.Auth = []ssh.AuthMethod{ssh.PublicKeys(l.recordingSigners()...)}
	if l.password != nil {
		c.Auth = []ssh.AuthMethod{ssh.KeyboardInteractive(l.answer), ssh.PasswordCallback(func() (string, error) {
			l.passwordSent = true
			return string(l.password), nil
		})}
	}
}

// answer answers the first hidden prompt with the password. It refuses any other prompt, which would be for a one-time
// code or a new password.
func (l *login) answer(_, _ string, questions []string, shown []bool) ([]string, error) {
	switch {
	case len(questions) == 0:
		return nil, nil
	case l.passwordSent || len(questions) > 1 || shown[0]:
		l.unansweredPrompt = strings.TrimSpace(strings.Join(questions, " "))
		return nil, errLoginEnded
	}
	l.passwordSent = true
	return []string{string(l.password)}, nil
}

// describeKeys lists the keys that were tried, for error messages.
func (l *login) describeKeys() string {
	if len(l.tried) == 0 {
		return "no keys were found"
	}
	return "keys tried: " + strings.Join(l.tried, ", ")
}

// validKeys returns the keys, and the certificates that have not expired.
func (l *login) validKeys() (keys []ssh.PublicKey) {
	for _, s := range l.signers {
		if expiryNote(s.PublicKey()) == "" {
			keys = append(keys, s.PublicKey())
		}
	}
	return keys
}

// recordingSigners returns the login's signers, changed to set signedWith. The SSH library does not report which key
// has logged in, but signs only with a key that the host accepts.
func (l *login) recordingSigners() []ssh.Signer {
	return lists.Map(l.signers, func(s ssh.Signer) ssh.Signer {
		return recordingSigner{AlgorithmSigner: s.(ssh.AlgorithmSigner), login: l}
	})
}

type recordingSigner struct {
	ssh.AlgorithmSigner
	login *login
}

func (s recordingSigner) SignWithAlgorithm(rand io.Reader, data []byte, algorithm string) (*ssh.Signature, error) {
	s.login.signedWith = s.PublicKey()
	return s.AlgorithmSigner.SignWithAlgorithm(rand, data, algorithm)
}

// lostKey reports whether the key that the host accepted before is gone, or has expired and was not renewed.
func (l *login) lostKey() bool {
	before := l.acceptedBefore
	return before != nil && !slices.ContainsFunc(l.validKeys(), func(now ssh.PublicKey) bool {
		return now.Type() == before.Type() && sameKey(plainKey(now), plainKey(before))
	})
}

// refusal returns the cause and the remedy for a login that the host refused, based on what the attempt recorded in l.
// It returns nil if err is not an authentication failure.
func (l *login) refusal(r *route, err error) *Error {
	tooMany := strings.Contains(err.Error(), "oo many authentication failures") // "Too" or "too"
	isAuthFailure := tooMany || errors.Is(err, errLoginEnded) || strings.Contains(err.Error(), "unable to authenticate")
	switch {
	case l.unansweredPrompt != "":
		return r.newError(LoginRefused,
			fmt.Errorf("the host prompts %s for more than a password: %q", r.user, l.unansweredPrompt),
			"If the password has expired, log in with ssh and change it; if a second factor is required, use ssh-copy-id")
	case !isAuthFailure:
		return nil
	case l.partialSuccess:
		return r.newError(LoginRefused, fmt.Errorf("the host requires a second factor for %s: %q", r.user, l.methods),
			"Allow this user to log in with only a key (AuthenticationMethods in sshd_config)")
	case l.passwordSent && r.user == "root":
		return r.newError(LoginRefused, fmt.Errorf("authentication failed for root; %w", ErrWrongPassword),
			"By default, sshd does not accept passwords for root (PermitRootLogin): specify another user in the cluster file")
	case l.passwordSent:
		return r.newError(LoginRefused, fmt.Errorf("authentication failed for %s; %w", r.user, ErrWrongPassword),
			"Check the user name and the password")
	}

	return l.keyRefusal(r, tooMany) // no password was sent, so the host refused all keys
}

// keyRefusal returns the cause and the remedy for a login in which the host accepted no key. tooMany is true if the
// host ended the login because too many keys were offered.
func (l *login) keyRefusal(r *route, tooMany bool) *Error {
	e := r.newError(LoginRefused, fmt.Errorf("authentication failed for %s; %s", r.user, l.describeKeys()),
		"Add your public key to ~"+r.user+
			"/.ssh/authorized_keys on the host, or specify the user and key in the cluster file")
	if tooMany {
		e.Err = fmt.Errorf("too many authentication failures for %s; %s", r.user, l.describeKeys())
		e.Remedy = "Specify the key in the cluster file, or set IdentitiesOnly yes in ~/.ssh/config"
	}
	e.takesPassword = l.password == nil &&
		(slices.Contains(l.methods, "password") || slices.Contains(l.methods, "keyboard-interactive"))

	// The cause may be on the workstation: a key has left ssh-agent, or a certificate has expired.
	switch validCount := len(l.validKeys()); {
	case l.lostKey():
		return r.newError(WorkstationFailed,
			fmt.Errorf("the key of the last login has expired or is gone; %s", l.describeKeys()), restoreKey)
	case validCount == 0 && l.agent != nil: // an agent is configured, but there was no valid key to offer
		e.Reason = WorkstationFailed
		e.Remedy = restoreKey + ", or specify a key in the cluster file"
	case validCount < len(l.signers) && l.acceptedBefore == nil: // a certificate has expired, and no key worked before
		e.Remedy = "Renew the expired certificate, or specify the user and key in the cluster file"
	}

	if e.takesPassword {
		e.Remedy += `. If you have a password, "kubewright authorize" installs your key`
	} else {
		e.Remedy += ". The host does not accept passwords"
	}
	return e
}
