package prompt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"

	"github.com/kubewright/kubewright/internal/client/ssh"
)

// passwordFrom runs the shell command given with a flag, and returns its output as a password.
func (p *Prompter) passwordFrom(ctx context.Context, flag, command string, env ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = p.console.Err
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s failed: %w", flag, err)
	}
	return out[:len(bytes.TrimRight(out, "\r\n"))], nil
}

// Passwords returns a function that supplies SSH login passwords from the given shell command or, if there is no
// command, from a prompt.
func (p *Prompter) Passwords(command string) ssh.Passwords {
	if p.console.Interactive() && command == "" {
		return (&typedPasswords{ask: p.secret, worked: map[ssh.Account][]byte{}}).login
	}

	return func(ctx context.Context, account ssh.Account, try func([]byte) error) error {
		if command == "" {
			return fmt.Errorf("%s@%s needs a password: %w: use --password-command", account.User, account.Host,
				ErrNonInteractive)
		}
		password, err := p.passwordFrom(ctx, "--password-command", command, "KUBEWRIGHT_HOST="+account.Host,
			"KUBEWRIGHT_USER="+account.User)
		if err != nil {
			return err
		}
		if len(password) == 0 {
			return fmt.Errorf("--password-command printed nothing for %s@%s", account.User, account.Host)
		}
		return try(password)
	}
}

// typedPasswords prompts for SSH passwords. A password is tried on other hosts only after one host has accepted it, so
// that a typo does not lock an account.
type typedPasswords struct {
	ask func(ctx context.Context, prompt string) ([]byte, error)

	mu     sync.Mutex // mu is held from the password prompt until the host accepts or rejects the password.
	worked map[ssh.Account][]byte
}

// login calls try with the password that the same user has used successfully before, if any. If there is none or the
// host refuses it, login prompts for a password, up to three times, and remembers the one that works.
func (p *typedPasswords) login(ctx context.Context, account ssh.Account, try func([]byte) error) error {
	// Remember a password by user, without the host, so that one prompt serves all hosts that share it.
	cacheKey := account
	if !account.Bastion { // a bastion's password is not shared with other hosts
		cacheKey.Host = ""
	}

	var err error // the result of the latest attempt
	p.mu.Lock()
	if cached := p.worked[cacheKey]; cached != nil {
		p.mu.Unlock() // no prompt is needed, so other hosts may log in concurrently
		err = try(cached)
		if !errors.Is(err, ssh.ErrWrongPassword) {
			return err
		}
		p.mu.Lock()
	}
	defer p.mu.Unlock()

	for range 3 {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		prompt := fmt.Sprintf("Password for %s@%s (Enter to skip): ", account.User, account.Host)
		if err != nil { // the previous password was wrong
			prompt = "Refused. " + prompt
		}

		var password []byte
		if password, err = p.ask(ctx, prompt); err != nil {
			return err
		}
		if len(password) == 0 {
			return fmt.Errorf("no password was given for %s@%s", account.User, account.Host)
		}

		if err = try(password); err == nil {
			p.worked[cacheKey] = password
		}
		if !errors.Is(err, ssh.ErrWrongPassword) {
			break
		}
	}
	return err
}
