package agent

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/kubewright/kubewright/internal/host/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/mount"
)

// backupRequest asks a control plane node to run a backup operation, in the same way as its backup timers. It changes
// nothing that steps manage, so it does not need the host's lock.
type backupRequest struct {
	// Take creates a backup, and Test verifies backups. If no operation is selected, the backup is opened for as long
	// as the call lasts.
	Take bool `json:"take,omitempty"`
	Test bool `json:"test,omitempty"`
	// Name and Place select the backup to test or open. Place is a store, or empty for the host's own directory.
	// Without a name, Test verifies the newest backup in each place.
	Name  string `json:"name,omitempty"`
	Place string `json:"place,omitempty"`
	// Compare is the path of a backup file to compare with the cluster, and Key decrypts it (see backup.FileKey).
	Compare string `json:"compare,omitempty"`
	Key     []byte `json:"key,omitempty"`
	// Recover selects an object to recover from the named backup.
	Recover *backup.Wanted `json:"recover,omitempty"`
	// By identifies the user who opens a backup or recovers from it.
	By Holder `json:"by,omitzero"`
}

// BackupReply is a progress message or the result of a backup operation.
type BackupReply struct {
	// Said is a progress message.
	Said string `json:"said,omitempty"`
	// Info describes the backup that was taken.
	Info *backup.Info `json:"info,omitempty"`
	// Uncopied explains why the new backup could not be copied to a store.
	Uncopied string `json:"uncopied,omitempty"`
	// Past gives access to the opened backup.
	Past *OpenBackup `json:"past,omitempty"`
	// Bad explains why a tested backup cannot be restored.
	Bad string `json:"bad,omitempty"`
	// Difference is the result of Compare.
	Difference *backup.Difference `json:"difference,omitempty"`
	// Made lists the recovered objects.
	Made []string `json:"made,omitempty"`
}

// OpenBackup describes a temporary API server that serves a backup on the loopback interface of a control plane node.
type OpenBackup struct {
	// Server is the address of the API server, for example "127.0.0.1:40123".
	Server string `json:"server"`
	// Credentials are valid only for that API server. The workstation builds the kubeconfig itself, because a
	// kubeconfig from a host could name a program for kubectl to run.
	Credentials backup.Credentials `json:"credentials"`
}

func (a *agent) backup(r *backupRequest, s grpc.ServerStream) error {
	var sendMu sync.Mutex
	send := func(m BackupReply) error {
		sendMu.Lock()
		defer sendMu.Unlock()
		return s.SendMsg(&m)
	}
	h, err := etcdmember.BackupHost(func(text string) { _ = send(BackupReply{Said: text}) })
	if err != nil {
		return explainError(err)
	}
	done, err := a.engage()
	if err != nil {
		return err
	}
	defer done()
	// Cancel when the agent quits, so that an opened backup is cleaned up before the process exits.
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	defer context.AfterFunc(a.quit, stop)()
	logAccess := func() {
		// A broken journal must not prevent a recovery.
		if err := logBackupAccess(journalSocket, r); err != nil {
			h.Say("warning: the journal did not record that this backup was opened: " + err.Error())
		}
	}
	switch {
	case r.Take:
		if err := resource.Ensure(ctx, a.env(), mount.Required{Dir: h.Directory}); err != nil {
			return explainError(err)
		}
		info, err := h.Take(ctx, true)
		if errors.As(err, &backup.UncopiedError{}) {
			return send(BackupReply{Info: &info, Uncopied: err.Error()})
		}
		if err != nil {
			return explainError(err)
		}
		return send(BackupReply{Info: &info})
	case r.Recover != nil:
		logAccess()
		made, err := h.Recover(ctx, r.Place, r.Name, *r.Recover)
		return errors.Join(send(BackupReply{Made: made}), explainError(err))
	case r.Compare != "":
		d, err := h.Compare(ctx, r.Compare, r.Key)
		if err != nil {
			return explainError(err)
		}
		return send(BackupReply{Difference: &d})
	case r.Test:
		test := func(ctx context.Context) error { return h.Test(ctx, true) }
		if r.Name != "" {
			test = func(ctx context.Context) error { return h.TestNamed(ctx, r.Place, r.Name) }
		}
		err := test(ctx)
		if errors.As(err, &backup.BadError{}) {
			return send(BackupReply{Bad: err.Error()})
		}
		return explainError(err)
	}
	logAccess()
	past, err := h.OpenNamed(ctx, r.Place, r.Name)
	if err != nil {
		return explainError(err)
	}
	defer past.Close()
	if err := send(BackupReply{Past: &OpenBackup{past.Server, past.Credentials}}); err != nil {
		return err
	}
	return explainError(past.Wait(ctx))
}

// backupFileRequest asks a control plane node for a backup file.
type backupFileRequest struct {
	Name  string `json:"name"`
	Place string `json:"place,omitempty"`
}

// backupFile sends a backup file, which stays encrypted.
func (a *agent) backupFile(r *backupFileRequest, s grpc.ServerStream) error {
	h, err := etcdmember.BackupHost(nil)
	if err != nil {
		return explainError(err)
	}
	f, err := h.File(s.Context(), r.Place, r.Name)
	if err != nil {
		return explainError(err)
	}
	defer func() { _ = f.Close() }()
	pool := mem.DefaultBufferPool()
	for {
		piece := pool.Get(pieceSize)
		n, err := io.ReadFull(f, *piece)
		*piece = (*piece)[:n]
		if n > 0 {
			if err := s.SendMsg(&chunk{data: piece, pool: pool}); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return explainError(err)
		}
	}
}

// TakeBackup takes a backup on the host. If it could not be copied to a store, uncopied gives the reason.
func (c *Client) TakeBackup(ctx context.Context, said func(string)) (info backup.Info, uncopied string, err error) {
	err = c.backup(ctx, backupRequest{Take: true}, func(r BackupReply) {
		if r.Info != nil {
			info, uncopied = *r.Info, r.Uncopied
		} else {
			said(r.Said)
		}
	})
	return info, uncopied, err
}

// TestBackup verifies the named backup in a place or, if name is empty, the newest backup in each place. If a backup
// cannot be restored, bad gives the reason.
func (c *Client) TestBackup(ctx context.Context, place, name string, said func(string)) (bad string, err error) {
	err = c.backup(ctx, backupRequest{Test: true, Place: place, Name: name}, func(r BackupReply) {
		if bad = r.Bad; bad == "" {
			said(r.Said)
		}
	})
	return bad, err
}

// RecoverObject re-creates an object from a backup, and returns the objects that it created.
func (c *Client) RecoverObject(ctx context.Context, place, name string, w backup.Wanted, by Holder,
	said func(string)) (made []string, err error) {
	err = c.backup(ctx, backupRequest{Place: place, Name: name, Recover: &w, By: by}, func(r BackupReply) {
		if r.Said != "" {
			said(r.Said)
		}
		made = append(made, r.Made...)
	})
	return made, err
}

// CompareBackup compares a backup file on the host with the running cluster.
func (c *Client) CompareBackup(ctx context.Context, path string, key []byte) (d backup.Difference, err error) {
	err = c.backup(ctx, backupRequest{Compare: path, Key: key}, func(r BackupReply) {
		if r.Difference != nil {
			d = *r.Difference
		}
	})
	return d, err
}

// OpenBackup serves a backup through a temporary API server on the host until ctx is done. It calls opened once the
// server is ready.
func (c *Client) OpenBackup(ctx context.Context, place, name string, by Holder, said func(string),
	opened func(OpenBackup)) error {
	return c.backup(ctx, backupRequest{Place: place, Name: name, By: by}, func(r BackupReply) {
		if r.Past != nil {
			opened(*r.Past)
		} else {
			said(r.Said)
		}
	})
}

func (c *Client) backup(ctx context.Context, r backupRequest, handle func(BackupReply)) error {
	return receive(ctx, c, "Backup", &r, func(s grpc.ClientStream) error {
		var reply BackupReply
		err := s.RecvMsg(&reply)
		if err == nil {
			handle(reply)
		}
		return err
	})
}

// BackupFile downloads a backup file from the host and writes it to to.
func (c *Client) BackupFile(ctx context.Context, place, name string, to io.Writer) error {
	return receive(ctx, c, "BackupFile", &backupFileRequest{Name: name, Place: place}, func(s grpc.ClientStream) error {
		var piece chunk
		if err := s.RecvMsg(&piece); err != nil {
			return err
		}
		if piece.failed != "" {
			return errors.New(piece.failed)
		}
		_, err := io.Copy(to, piece.received)
		return errors.Join(err, piece.received.Close())
	})
}
