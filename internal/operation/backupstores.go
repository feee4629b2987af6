package operation

import (
	"context"
	"fmt"
	"io"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// listStore lists the backups in a store from the workstation.
func listStore(ctx context.Context, s *engine.Session, store cluster.Store) ([]backup.Info, error) {
	access, err := workstationAccess(ctx, s, store)
	if err != nil {
		return nil, err
	}
	return access.List(ctx)
}

// openInStore starts the download of a backup from a store to the workstation.
func openInStore(ctx context.Context, s *engine.Session, store cluster.Store, name string) (io.ReadCloser, error) {
	access, err := workstationAccess(ctx, s, store)
	if err != nil {
		return nil, err
	}
	return access.Open(ctx, name)
}

// workstationAccess returns the settings with which the workstation reads a store. An instance role belongs to the
// control plane hosts, so one of them fetches its credentials; the workstation never queries a metadata service.
func workstationAccess(ctx context.Context, s *engine.Session, store cluster.Store) (backup.S3, error) {
	if store.Err != nil {
		return backup.S3{}, store.Err
	}
	access := backups.StoreOf(store)
	if !access.InstanceRole {
		return access, nil
	}

	report := etcdmember.StoreKeysReport{Store: access}
	var keys backup.S3Keys
	err := onFirstWorkingHost(ctx, s, reachableControlPlanes(s), func(client *agent.Client, _ func(string)) error {
		return client.Query(ctx, report, &keys)
	})
	if err != nil {
		return backup.S3{}, fmt.Errorf("store %s needs the instance role of a control plane host: %w", store.Name, err)
	}
	return access.WithKeys(keys), nil
}
