package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
)

// renewCertificates renews the certificates that are due on this host, and records the outcome.
func renewCertificates(ctx context.Context, _ []string) error {
	return withHost(func(env *resource.Env) error {
		err := renewal.Run(ctx, env, lock.File{})
		return errors.Join(err, renewal.RecordResult(env, err))
	})
}

// signCertificate answers another host's request, on the connection that systemd accepted.
func signCertificate(ctx context.Context, _ []string) error {
	return withHost(func(env *resource.Env) error {
		conn, err := net.FileConn(os.Stdin)
		if err != nil {
			return fmt.Errorf("expected a connection from systemd as standard input: %w", err)
		}
		return renewal.Serve(ctx, env, conn)
	})
}

// withHost calls do with the interface to this host.
func withHost(do func(*resource.Env) error) error {
	machine, err := local.New("/")
	if err != nil {
		return err
	}
	defer func() { _ = machine.Close() }()
	env := machine.Env()
	env.Progress = logProgress
	return do(env)
}
