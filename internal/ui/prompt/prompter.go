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
		config.Passphrase = p.passphrase
	}
	return ssh.NewDialer(config)
}

func (p *Prompter) firstContact(ctx context.Context,
	accept bool) func(context.Context, ssh.FirstContact) (bool, error) {
	if accept {
		return func(_ context.Context, f ssh.FirstContact) (bool, error) {
			p.view.Event(event.Event{Time: time.Now(), Kind: event.Note, Host: f.Host,
				Message: fmt.Sprintf("accepted new %s host key %s", f.KeyType, f.Fingerprint)})
			return true, nil
		}
	}
	if !p.console.Interactive() {
		return nil
	}

	return func(_ context.Context, f ssh.FirstContact) (bool, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.view.Pause()
		defer p.view.Resume()
		question := fmt.Sprintf(
			"The host key of %s (%s) is unknown. Its %s key fingerprint is\n  %s\nTrust this key?", f.Host,
			f.Address, f.KeyType, f.Fingerprint)
		err := p.console.Confirm(ctx, question, errors.New("no"))
		if ctx.Err() != nil {
			return false, err
		}
		return err == nil, nil
	}
}

func (p *Prompter) passphrase(ctx context.Context, file string) ([]byte, error) {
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

func (p *Prompter) read(ctx context.Context, in *os.File, prompt string) ([]byte, error) {
	p.view.Pause()
	defer p.view.Resume()

	fd := int(in.Fd())
	before, err := term.GetState(fd)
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
		return nil, errors.Join(ctx.Err(), term.Restore(fd, before))
	}
}
