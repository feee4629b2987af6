package converge

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"

	"github.com/kubewright/kubewright/internal/agent"
)

// OpenBackup has a control plane run the cluster of a backup, and leads a port of this workstation to its API, for as
// long as use takes.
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
		return client.OpenBackup(ctx, store, k.Name, said, func(past agent.OpenBackup) {
			used = tunnelled(ctx, client, past, func(kubeconfig []byte) error { return use(k.Name, kubeconfig) })
			done()
		})
	})
	if used != nil {
		return used
	}
	if errors.Is(err, context.Canceled) {
		return nil // it was closed
	}
	return err
}

// tunnelled does something while a port here leads to the API of a backup.
func tunnelled(ctx context.Context, client *agent.Client, past agent.OpenBackup,
	use func(kubeconfig []byte) error) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	ctx, cut := context.WithCancel(ctx)
	var led sync.WaitGroup
	led.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			led.Go(func() { _ = client.Tunnel(ctx, past.Server, c) }) // who uses it hears that it ended
		}
	})
	err = use(bytes.ReplaceAll(past.Kubeconfig, []byte("https://"+past.Server), []byte("https://"+l.Addr().String())))
	err = errors.Join(err, l.Close())
	cut()
	led.Wait()
	return err
}
