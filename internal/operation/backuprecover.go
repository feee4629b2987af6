package operation

import (
	"context"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

// RecoverObject re-creates a deleted object from a backup.
func RecoverObject(ctx context.Context, s *engine.Session, name string,
	wanted backup.Wanted) (created []string, err error) {
	k, err := FindBackup(ctx, s, name)
	if err != nil {
		return nil, err
	}
	hosts, store := backupSource(s, k)
	// Try only one host, because the API server would give every host the same answer.
	err = onFirstWorkingHost(ctx, s, hosts[:min(1, len(hosts))],
		func(client *agent.Client, progress func(string)) (err error) {
			created, err = client.RecoverObject(ctx, store, k.Name, wanted, s.Holder(), progress)
			return err
		})
	return created, err
}
