package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/prompt"
)

// login holds the unlocked SSH keys and the sudo passwords, so that a command asks for each only once.
type login struct {
	// View and event belong to the current session.
	ui.View
	event  event.Sink
	dialer *ssh.Dialer
	sudo   func(ctx context.Context, host string) ([]byte, error)
}

func (l *login) close() {
	if l.dialer != nil {
		l.dialer.Close()
	}
}

// connect returns the function that connects to a host's agent, for the cluster file in dir.
func (f *clusterFlags) connect(c *cobra.Command, w *clusterSession, dir string) (fleet.Connect, error) {
	l := f.login
	if l == nil {
		l = &login{}
		w.close = append(w.close, l.close)
	}
	l.View = w.view

	l.event = w.event
	if l.dialer == nil {
		prompter := prompt.New(consoleOf(c), l)
		dialer, err := prompter.Dialer(c.Context(), dir, f.acceptNewHostKeys,
			func(m string) { l.event(event.Event{Kind: event.Note, Message: m}) })
		if err != nil {
			return nil, err
		}
		l.dialer, l.sudo = dialer, prompter.Sudo(f.sudoCommand)
	}

	w.dialer = l.dialer
	if f.deps.connect != nil {
		return f.deps.connect, nil
	}
	return fleet.OverSSH(l.dialer, f.deps.agents, l.sudo), nil
}
