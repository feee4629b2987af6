package prompt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/ui"
)

// Prompter prompts the user, one question at a time.
type Prompter struct {
	console Console
	view    ui.View

	mu       sync.Mutex
	password []byte // the sudo password, cached after the first prompt
}

// New returns a Prompter that pauses the view while it waits for an answer.
func New(c Console, view ui.View) *Prompter { return &Prompter{console: c, view: view} }

// Dialer returns an SSH dialer for the cluster file in dir. On a terminal, the dialer prompts for unknown host keys and
// for passphrases. Canceling ctx ends a prompt for a host key; the timeout of a connection does not.
func (p *Prompter) Dialer(ctx context.Context, dir string, accept bool, notice func(string)) (*ssh.Dialer, error) {
	config := ssh.Config{Dir: dir, FirstContact: p.firstContact(ctx, accept), Notice: notice}
	if p.console.Interactive() {
		config.Passphrase = p.Passphrase
	}
	return ssh.NewDialer(config)
}

// firstContact returns the function that decides whether to trust an unknown host key. With acceptAll, it trusts every
// key and logs it; otherwise it prompts. In a non-interactive run, the result is nil, which rejects unknown keys.
func (p *Prompter) firstContact(ctx context.Context,
	acceptAll bool) func(context.Context, ssh.FirstContact) (bool, error) {
	if acceptAll {
		return func(_ context.Context, contact ssh.FirstContact) (bool, error) {
			p.view.Event(event.Event{Time: time.Now(), Kind: event.Note, Host: contact.Host,
				Message: fmt.Sprintf("accepted new %s host key %s", contact.KeyType, contact.Fingerprint)})
			return true, nil
		}
	}
	if !p.console.Interactive() {
		return nil
	}

	return func(_ context.Context, contact ssh.FirstContact) (bool, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.view.Pause()
		defer p.view.Resume()
		question := fmt.Sprintf(
			"The host key of %s (%s) is unknown. Its %s key fingerprint is\n  %s\nTrust this key?", contact.Host,
			contact.Address, contact.KeyType, contact.Fingerprint)
		err := p.console.Confirm(ctx, question, errors.New("no"))
		if ctx.Err() != nil { // an interrupt is an error, but the answer "no" is not
			return false, err
		}
		return err == nil, nil
	}
}

// Passphrase prompts for the passphrase of a key file.
func (p *Prompter) Passphrase(ctx context.Context, file string) ([]byte, error) {
	return p.secret(ctx, fmt.Sprintf("Passphrase for %s: ", file))
}

// secret reads a line without echoing it. It returns nil in a non-interactive run.
func (p *Prompter) secret(ctx context.Context, prompt string) ([]byte, error) {
	in, ok := p.console.terminal()
	if !ok {
		return nil, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.read(ctx, in, prompt)
}

// read pauses the view, prints the prompt, and reads a line from the terminal without echoing it. If ctx is canceled,
// it turns the echo back on. The caller must hold p.mu.
func (p *Prompter) read(ctx context.Context, in *os.File, prompt string) ([]byte, error) {
	p.view.Pause()
	defer p.view.Resume()

	fd := int(in.Fd())
	savedState, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}

	fmt.Fprint(p.console.Err, prompt)
	type answer struct {
		line []byte
		err  error
	}

	answers := make(chan answer, 1)
	go func() { // This goroutine may run until the program exits, because a terminal read cannot be canceled.
		line, err := term.ReadPassword(fd)
		answers <- answer{line, err}
	}()

	select {
	case r := <-answers:
		fmt.Fprintln(p.console.Err)
		return r.line, r.err
	case <-ctx.Done():
		fmt.Fprintln(p.console.Err)
		return nil, errors.Join(ctx.Err(), term.Restore(fd, savedState))
	}
}
