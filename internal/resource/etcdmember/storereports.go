package etcdmember

import (
	"context"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
)

// StoreProbeReport writes, reads and deletes a test object in a backup store. It needs no backup settings on the host.
// Its result is a backup.ProbeResult.
type StoreProbeReport struct {
	// Store contains secrets.
	Store backup.S3 `json:"store"`
}

// ID names the store.
func (r StoreProbeReport) ID() resource.ID {
	return resource.ID{Kind: "backup-store-probe", Name: r.Store.Called}
}

// Look probes the store from this host.
func (r StoreProbeReport) Look(ctx context.Context, _ *resource.Env) (backup.ProbeResult, error) {
	return r.Store.Probe(ctx)
}

// StoreKeysReport fetches the temporary credentials of the host's instance role, so that the workstation can read a
// store. Its result is a backup.S3Keys, which is secret.
type StoreKeysReport struct {
	Store backup.S3 `json:"store"`
}

// ID names the store.
func (r StoreKeysReport) ID() resource.ID {
	return resource.ID{Kind: "backup-store-keys", Name: r.Store.Called}
}

// Look queries the instance metadata service if the store uses an instance role.
func (r StoreKeysReport) Look(ctx context.Context, _ *resource.Env) (backup.S3Keys, error) {
	return r.Store.Keys(ctx)
}
