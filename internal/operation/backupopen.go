package operation

import (
	"context"
	"errors"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

// OpenBackup starts a temporary cluster from a backup on a control plane, and forwards a local port to its API server
// until use returns.
func OpenBackup(ctx context.Context, s *engine.Session, name string,
	use func(name string, kubeconfig []byte) error) error {
	k, err := FindBackup(ctx, s, name)
	if err != nil {
		return err
	}
	hosts, store := backupSource(s, k)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var useErr error
	err = onFirstWorkingHost(ctx, s, hosts, func(client *agent.Client, progress func(string)) error {
		return client.OpenBackup(ctx, store, k.Name, s.Holder(), progress, func(opened agent.OpenBackup) {
			useErr = withTunnel(ctx, client, opened, func(kubeconfig []byte) error { return use(k.Name, kubeconfig) })
			cancel() // closes the backup
		})
	})
	if useErr != nil {
		return useErr
	}
	if errors.Is(err, context.Canceled) {
		return nil // the backup was closed normally
	}
	return err
}

// withTunnel forwards a local port to the API server of an opened backup and calls use with a kubeconfig for that port.
func withTunnel(ctx context.Context, client *agent.Client, opened agent.OpenBackup,
	use func(kubeconfig []byte) error) error {
	return client.Forward(ctx, opened.Server, func(local string) error {
		kubeconfig, err := opened.Credentials.Kubeconfig(local)
		if err != nil {
			return err
		}
		return use(kubeconfig)
	})
}
