package operation

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

// OpenBackup starts a temporary cluster from a backup on a control plane, and forwards a local port to its API server
// until use returns.
func OpenBackup(ctx context.Context, s *engine.Session, name string,
	use func(name string, kubeconfig []byte) error) error {
	k, err := findReadable(ctx, s, name)
	if err != nil {
		return err
	}
	hosts, store := backupSource(s, k)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// closedBy is the error that ended the opened backup. It is context.Canceled if use has returned first.
	var useErr, closedBy error
	err = onFirstWorkingHost(ctx, s, hosts, func(client *agent.Client, progress func(string)) error {
		// use runs beside the call, so that the call can report a server that fails meanwhile.
		var user sync.WaitGroup
		wasOpened := false
		err := client.OpenBackup(ctx, store, k.Name, s.Holder(), progress, func(opened agent.OpenBackup) {
			wasOpened = true
			user.Go(func() {
				defer cancel() // closes the backup
				useErr = withTunnel(ctx, client, opened,
					func(kubeconfig []byte) error { return use(k.Name, kubeconfig) })
				if useErr != nil {
					awaitCause(ctx)
				}
			})
		})
		if !wasOpened {
			return err
		}
		user.Wait()
		closedBy = err
		return nil // another host must not run the user's command again
	})

	switch {
	case err != nil:
		return err
	case closedBy != nil && !errors.Is(closedBy, context.Canceled):
		return closedBy
	}
	return useErr
}

// awaitCause gives the host a moment to report that a temporary server has exited. The user's command notices the
// broken connection first.
func awaitCause(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(500 * time.Millisecond):
	}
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
