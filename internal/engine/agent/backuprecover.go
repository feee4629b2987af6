package agent

import (
	"context"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// RecoverObject re-creates an object from a backup, and returns the objects that it created.
func (c *Client) RecoverObject(ctx context.Context, place, name string, w backup.Wanted, by Holder,
	said func(string)) (made []string, err error) {
	request := protocol.BackupRequest{Place: place, Name: name, Recover: &w, By: by}
	err = c.backup(ctx, request, func(r protocol.BackupReply) {
		if r.Said != "" {
			said(r.Said)
		}
		made = append(made, r.Made...)
	})
	return made, err
}
