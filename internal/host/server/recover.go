package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Recover opens a backup, sends a preview of a recovery, and runs it if the client confirms. It needs no lock.
func (a *server) Recover(stream grpc.ServerStream) error {
	var r protocol.RecoverRequest
	if err := stream.RecvMsg(&r); err != nil {
		return err
	}
	done, err := a.beginWork()
	if err != nil {
		return err
	}
	defer done()

	// Cancel when the agent quits, so that the opened backup is cleaned up before the process exits.
	ctx, stop := context.WithCancel(stream.Context())
	defer stop()
	defer context.AfterFunc(a.quit, stop)()
	return explainError((&recoverCall{stream: stream}).run(ctx, r))
}

// recoverCall is the agent's side of a Recover call.
type recoverCall struct {
	sending sync.Mutex
	stream  grpc.ServerStream
}

func (c *recoverCall) run(ctx context.Context, r protocol.RecoverRequest) error {
	host, err := etcdmember.BackupHost(c.say)
	if err != nil {
		return err
	}
	opened, err := openLogged(ctx, host, r.Place, backupAccess{backup: r.Name, by: r.By, recovers: r.Wanted.String()})
	if err != nil {
		return err
	}
	closeBackup := sync.OnceFunc(opened.Close)
	defer closeBackup()

	live, err := openLiveCluster(ctx, host.Settings, r.By.Operator())
	if err != nil {
		return fmt.Errorf("recovering objects needs a working cluster: %w; run \"kubewright doctor\"", err)
	}
	defer live.Close()
	spool, err := opened.TempFile()
	if err != nil {
		return err
	}
	defer func() { _ = spool.Close() }()

	var recovery *objectrecovery.Recovery
	confirmed := false
	err = opened.Use(ctx, func(ctx context.Context) (err error) {
		c.say("reading " + r.Wanted.String())
		if recovery, err = objectrecovery.Prepare(ctx, opened.Client(), live, r.Wanted); err != nil {
			return err
		}
		if confirmed, err = c.confirm(ctx, recovery.Report()); !confirmed {
			return err
		}
		c.say("copying the objects out of the backup")
		return recovery.Fetch(ctx, opened.Client(), spool)
	})
	if missing, isMissing := errors.AsType[objectrecovery.MissingError](err); isMissing {
		closeBackup() // the client may open an earlier one next
		return c.send(protocol.RecoverReply{Missing: &missing})
	}
	if err != nil || !confirmed {
		return err
	}

	closeBackup()
	err = recovery.Run(ctx, objectrecovery.Host{Progress: c.say, CheckMemory: backup.CheckMemory})
	return errors.Join(err, c.send(protocol.RecoverReply{Outcome: new(recovery.Report())}))
}

// confirm sends the preview, and waits for the client's answer.
func (c *recoverCall) confirm(ctx context.Context, preview objectrecovery.Report) (confirmed bool, err error) {
	if err := c.send(protocol.RecoverReply{Preview: &preview}); err != nil {
		return false, err
	}

	answer := make(chan error, 1)
	go func() { answer <- c.stream.RecvMsg(&protocol.RecoverConfirmation{}) }() // at the latest, it ends with the call
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case err := <-answer:
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		return err == nil, err
	}
}

func (c *recoverCall) send(reply protocol.RecoverReply) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.stream.SendMsg(&reply)
}

func (c *recoverCall) say(text string) { _ = c.send(protocol.RecoverReply{Said: text}) }

func openLiveCluster(ctx context.Context, s backup.Settings, operator string) (*kube.Client, error) {
	kubeconfig, err := limited.ReadFile(s.Kubeconfig, limited.Settings)
	if err != nil {
		return nil, err
	}
	return kube.OpenFor(ctx, operator, kubeconfig, s.API)
}
