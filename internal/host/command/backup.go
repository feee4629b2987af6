package command

import (
	"context"
	"fmt"
	"os"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/host/copies"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// takeBackup takes a scheduled backup on a control plane node.
func takeBackup(ctx context.Context, _ []string) error {
	h, err := etcdmember.BackupHost(logProgress)
	if err != nil {
		return err
	}
	_, err = h.Take(ctx, backup.Scheduled)
	return err
}

// testBackup runs a scheduled restore test on a control plane node.
func testBackup(ctx context.Context, _ []string) error {
	h, err := etcdmember.BackupHost(logProgress)
	if err != nil {
		return err
	}
	return h.Test(ctx, false)
}

// copyBackup copies the newest backup to this worker.
func copyBackup(ctx context.Context, _ []string) error { return copies.Run(ctx) }

// logProgress writes to standard error, which systemd sends to the journal.
func logProgress(text string) { fmt.Fprintln(os.Stderr, text) }
