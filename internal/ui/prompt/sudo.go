package prompt

import (
	"bytes"
	"context"
	"sync"
)

// Sudo returns a function that gets a host's sudo password. That function runs the given shell command or, if there is
// no command, prompts once for all hosts. Without a command or a terminal, it returns no password.
func (p *Prompter) Sudo(command string) func(ctx context.Context, host string) ([]byte, error) {
	if command != "" {
		// Cache each host's password, because the secret store that the command reads may be unavailable when the host
		// is reconnected.
		var cache sync.Map
		return func(ctx context.Context, host string) ([]byte, error) {
			if password, found := cache.Load(host); found {
				return bytes.Clone(password.([]byte)), nil
			}
			password, err := p.passwordFrom(ctx, "--sudo-password-command", command, "KUBEWRIGHT_HOST="+host)
			if err == nil {
				cache.Store(host, bytes.Clone(password))
			}
			return password, err
		}
	}

	return func(ctx context.Context, _ string) ([]byte, error) {
		in, ok := p.console.terminal()
		if !ok {
			return nil, nil
		}
		p.mu.Lock()
		defer p.mu.Unlock()

		if p.password == nil {
			var err error
			if p.password, err = p.read(ctx, in, "Password for sudo on the hosts: "); err != nil {
				return nil, err
			}
		}
		// Return a copy, because the caller wipes the password after use.
		return append([]byte(nil), p.password...), nil
	}
}
