package fleet

import (
	"context"
	"errors"
	"io"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

// SSHTarget returns the SSH connection settings of a host.
func SSHTarget(h v1alpha1.Host) ssh.Target {
	return ssh.Target{Name: h.Name, Address: h.Address, Port: h.SSH.Port, User: h.SSH.User, Key: h.SSH.Key,
		Bastion: h.SSH.Bastion}
}

// OverSSH returns a Connect that dials a host over SSH and starts the agent there. It calls password if sudo needs one;
// see agent.LaunchOptions.
func OverSSH(dialer *ssh.Dialer, agents *agent.Binaries,
	password func(ctx context.Context, host string) ([]byte, error)) Connect {
	return func(ctx context.Context, h v1alpha1.Host, progress func(string)) (io.ReadWriteCloser, error) {
		progress("connecting")
		client, err := dialer.Dial(ctx, SSHTarget(h))
		if err != nil {
			return nil, err
		}

		progress("starting the agent")
		stream, err := agent.Launch(ctx, client, agent.LaunchOptions{Host: h.Name, Binaries: agents,
			SudoPassword: password,
			Progress:     progress})
		if err != nil {
			client.Close()
			return nil, err
		}
		return &overSSH{stream, client}, nil
	}
}

// overSSH is a stream to an agent, together with its dedicated SSH connection.
type overSSH struct {
	*agent.Stream
	client *ssh.Client
}

func (o *overSSH) Close() error {
	err := o.Stream.Close()
	o.client.Close()
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
