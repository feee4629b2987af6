package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// actionsLock serializes the agents that update the list of actions.
const actionsLock = protocol.HistoryDir + "/actions.lock"

// RecordActions adds actions to the host's copy of the history. It does not need the host's lock, because commands such
// as exec must work while another run holds it.
func (a *server) RecordActions(ctx context.Context, r *protocol.RecordActionsRequest) (*protocol.RecordActionsReply,
	error) {
	done, err := a.beginWork()
	if err != nil {
		return nil, err
	}
	defer done()

	env := a.env()
	identity, err := readIdentity(env)
	if err == nil {
		err = identity.CheckCluster(r.Cluster)
	}
	if err != nil {
		return nil, explainError(err)
	}
	if identity.Cluster == "" { // nothing would remove the file from a host that is new or was reset
		return &protocol.RecordActionsReply{}, nil
	}

	if err := addActions(ctx, env, r.Actions); err != nil {
		return nil, explainError(err)
	}
	return &protocol.RecordActionsReply{Stored: true}, nil
}

// addActions merges actions into the stored list. It replaces a damaged list, but not that of a later release.
func addActions(ctx context.Context, env *resource.Env, added history.Actions) error {
	if err := env.Files.Mkdir(protocol.HistoryDir, resource.Attributes{Mode: 0o700}); err != nil {
		return err
	}
	unlock, err := env.Files.Lock(ctx, actionsLock)
	if err != nil {
		return err
	}
	defer unlock()

	content, err := resource.ReadUpTo(env, protocol.HistoryActionsFile, int64(limited.Settings))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored, err := history.ParseActions(content)
	if errors.Is(err, history.ErrLaterFormat) {
		return fmt.Errorf("%s: %w", protocol.HistoryActionsFile, err)
	}

	updated, err := stored.Merge(added).Encode()
	if err != nil || bytes.Equal(updated, content) {
		return err
	}
	return env.Files.Write(protocol.HistoryActionsFile, resource.Attributes{Mode: 0o600}, bytes.NewReader(updated))
}
