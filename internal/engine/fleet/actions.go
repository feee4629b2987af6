package fleet

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

// RecordActions calls agent.Client.RecordActions on a connected host. It skips a host that was removed from the fleet.
func (f *Fleet) RecordActions(ctx context.Context, host, clusterName string, actions history.Actions) (stored bool,
	err error) {
	if f.members[host] == nil {
		return false, nil
	}
	c, err := f.Connected(ctx, host)
	if err != nil {
		return false, err
	}

	stored, err = c.RecordActions(ctx, clusterName, actions)
	if err != nil && !agent.IsLost(err) { // a LostError already names the host
		return false, fmt.Errorf("%s: %w", host, err)
	}
	return stored, err
}
