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
	// connect remembers the hosts that have rejected the sudo password.
	connect fleet.Connect
}

func (l *login) close() {
	if l.dialer != nil {
		l.dialer.Close()
	}
}

// connect returns the function that connects to a host's agent, for the cluster file in dir. It reuses the command's
// login if there is one, and otherwise creates one that is closed with the session. It also sets the session's dialer.
func (f *clusterFlags) connect(c *cobra.Command, session *clusterSession, dir string) (fleet.Connect, error) {
	credentials := f.login
	if credentials == nil {
		credentials = &login{}
		session.close = append(session.close, credentials.close)
	}

	// A shared login outlives its sessions, so point its prompts and notes at the current one.
	credentials.View = session.view
	credentials.event = session.event
	if credentials.dialer == nil {
		prompter := prompt.New(consoleOf(c), credentials)
		dialer, err := prompter.Dialer(c.Context(), dir, f.acceptNewHostKeys,
			func(m string) { credentials.event(event.Event{Kind: event.Note, Message: m}) })
		if err != nil {
			return nil, err
		}
		credentials.dialer = dialer
		credentials.sudo = prompter.Sudo(f.sudoCommand)
		credentials.connect = fleet.WithoutLockout(fleet.OverSSH(dialer, f.deps.agents, credentials.sudo))
	}

	session.dialer = credentials.dialer
	if f.deps.connect != nil { // set by tests
		return f.deps.connect, nil
	}
	return credentials.connect, nil
}
