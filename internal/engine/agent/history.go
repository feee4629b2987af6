package agent

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// ReadHistory describes the host's copy of the cluster's history, and returns the named files of it.
func (c *Client) ReadHistory(ctx context.Context, names ...string) (protocol.ReadHistoryReply, error) {
	var r protocol.ReadHistoryReply
	err := c.call(ctx, "ReadHistory", &protocol.ReadHistoryRequest{Names: names}, &r)
	return r, err
}

// WriteHistory replaces a file of the history, or removes it if content is empty. The caller must hold the host's lock.
// Unlike Apply, it still works after Finish, so that an interrupted run can record its result.
func (c *Client) WriteHistory(ctx context.Context, name string, content []byte) error {
	return c.call(ctx, "WriteHistory", &protocol.WriteHistoryRequest{Name: name, Content: content},
		&protocol.WriteHistoryReply{})
}

// RecordActions adds actions to the host's copy of the history. It needs no lock. A host that belongs to no cluster
// stores nothing, and one that belongs to a cluster of another name returns an error.
func (c *Client) RecordActions(ctx context.Context, clusterName string, actions history.Actions) (stored bool,
	err error) {
	var r protocol.RecordActionsReply
	err = c.call(ctx, "RecordActions", &protocol.RecordActionsRequest{Cluster: clusterName, Actions: actions}, &r)
	return r.Stored, err
}
