package converge

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/kubewright/kubewright/internal/agent"
)

// OpenBackup starts a temporary cluster from a backup on a control plane, and forwards a local port to its API server
// until use returns.
func (s *Session) OpenBackup(ctx context.Context, name string, use func(name string, kubeconfig []byte) error) error {
	k, err := s.Backup(ctx, name)
	if err != nil {
		return err
	}
	hosts, store := s.from(k)
	ctx, done := context.WithCancel(ctx)
	defer done()
	var used error
	err = s.backupOf(ctx, hosts, func(client *agent.Client, said func(string)) error {
		return client.OpenBackup(ctx, store, k.Name, s.o.Holder, said, func(past agent.OpenBackup) {
			used = tunnelled(ctx, client, past, func(kubeconfig []byte) error { return use(k.Name, kubeconfig) })
			done()
		})
	})
	if used != nil {
		return used
	}
	if errors.Is(err, context.Canceled) {
		return nil // the backup was closed normally
	}
	return err
}

// withTunnel forwards a local port to the API server of an opened backup and calls use with a kubeconfig for that port.
func tunnelled(ctx context.Context, client *agent.Client, past agent.OpenBackup,
	use func(kubeconfig []byte) error) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	kubeconfig, err := past.Credentials.Kubeconfig(l.Addr().String())
	if err != nil {
		return errors.Join(err, l.Close())
	}
	ctx, cut := context.WithCancel(ctx)
	var led sync.WaitGroup
	led.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			led.Go(func() { _ = client.Tunnel(ctx, past.Server, c) }) // the client sees the connection close
		}
	})
	err = errors.Join(use(kubeconfig), l.Close())
	cut()
	led.Wait()
	return err
}
