package server

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Backup runs the operation that the request selects: it takes a backup, compares one with the cluster, or tests
// backups. If none is selected, it opens a backup for as long as the call lasts. It streams progress messages and the
// result, and needs no lock.
func (a *server) Backup(r *protocol.BackupRequest, stream grpc.ServerStream) error {
	var sendMu sync.Mutex
	send := func(m protocol.BackupReply) error {
		sendMu.Lock()
		defer sendMu.Unlock()
		return stream.SendMsg(&m)
	}

	host, err := etcdmember.BackupHost(func(text string) { _ = send(protocol.BackupReply{Said: text}) })
	if err != nil {
		return explainError(err)
	}
	done, err := a.beginWork()
	if err != nil {
		return err
	}
	defer done()

	// Cancel when the agent quits, so that an opened backup is cleaned up before the process exits.
	ctx, stop := context.WithCancel(stream.Context())
	defer stop()
	defer context.AfterFunc(a.quit, stop)()

	switch {
	case r.Take:
		if err := resource.Ensure(ctx, a.env(), mount.Required{Dir: host.Directory}); err != nil {
			return explainError(err)
		}
		taken, err := host.Take(ctx, r.Occasion)
		reply := protocol.BackupReply{Info: &taken.Info, Inconsistency: taken.Inconsistency}
		if errors.As(err, &backup.UncopiedError{}) { // the backup exists, but not in every store
			reply.Uncopied = err.Error()
		} else if err != nil {
			return explainError(err)
		}
		return send(reply)

	case r.Compare != "":
		difference, err := host.Compare(ctx, r.Compare, r.Key)
		if err != nil {
			return explainError(err)
		}
		return send(protocol.BackupReply{Difference: &difference})

	case r.Test:
		var err error
		if r.Name != "" {
			err = host.TestNamed(ctx, r.Place, r.Name)
		} else { // test the newest backup in every store, even if it was tested recently
			err = host.Test(ctx, true /* all */)
		}
		if errors.As(err, &backup.BadError{}) { // a bad backup is a result of the test, not a failed call
			return send(protocol.BackupReply{Bad: err.Error()})
		}
		return explainError(err)
	}

	// No operation is selected, so open the backup.
	openBackup, err := openLogged(ctx, host, r.Place, backupAccess{backup: r.Name, by: r.By})
	if err != nil {
		return explainError(err)
	}
	defer openBackup.Close()

	opened := &protocol.OpenBackup{Server: openBackup.Server, Credentials: openBackup.Credentials}
	if err := send(protocol.BackupReply{Past: opened}); err != nil {
		return err
	}
	return explainError(openBackup.Wait(ctx))
}
