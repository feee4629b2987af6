package agent

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/mount"
)

// backupRequest asks a control plane for something to do with backups, as its timers do it. Nothing that steps are
// about changes, so its lock is not needed.
type backupRequest struct {
	// Take takes one, Test tests the newest of each place; neither opens one, for as long as the call lasts.
	Take bool `json:"take,omitempty"`
	Test bool `json:"test,omitempty"`
	// Name and Place, a store or empty for the host's own directory, are of the one to test or to open; Test without a
	// name is of the newest ones.
	Name  string `json:"name,omitempty"`
	Place string `json:"place,omitempty"`
	// Compare is a file of a backup that is to be held against the cluster, and Key what opens it (backup.FileKey).
	Compare string `json:"compare,omitempty"`
	Key     []byte `json:"key,omitempty"`
	// Recover is an object that is to come back from the backup of that name.
	Recover *backup.Wanted `json:"recover,omitempty"`
	// By identifies the user who opens a backup or recovers from it.
	By Holder `json:"by,omitzero"`
}

// BackupReply is what a control plane says meanwhile, and in the end.
type BackupReply struct {
	// Said is how far it is.
	Said string `json:"said,omitempty"`
	// Info is the backup that was taken.
	Info *backup.Info `json:"info,omitempty"`
	// Uncopied is why a store has no copy of the one that was taken.
	Uncopied string `json:"uncopied,omitempty"`
	// Past is the cluster of the one that is open.
	Past *OpenBackup `json:"past,omitempty"`
	// Bad is why a backup that was tested cannot be restored.
	Bad string `json:"bad,omitempty"`
	// Difference is what Compare found.
	Difference *backup.Difference `json:"difference,omitempty"`
	// Made are the objects that came back.
	Made []string `json:"made,omitempty"`
}

// OpenBackup is the cluster of a backup, on loopback of a control plane.
type OpenBackup struct {
	// Server is where its API answers: "127.0.0.1:40123".
	Server string `json:"server"`
	// Credentials are valid only for that API server. The workstation builds the kubeconfig itself, because a
	// kubeconfig from a host could name a program for kubectl to run.
	Credentials backup.Credentials `json:"credentials"`
}

func (a *agent) backup(r *backupRequest, s grpc.ServerStream) error {
	var saying sync.Mutex
	say := func(m BackupReply) error {
		saying.Lock()
		defer saying.Unlock()
		return s.SendMsg(&m)
	}
	h, err := etcdmember.BackupHost(func(text string) { _ = say(BackupReply{Said: text}) })
	if err != nil {
		return explainError(err)
	}
	done, err := a.engage()
	if err != nil {
		return err
	}
	defer done()
	// What was opened is cleared away before this process ends.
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
			return say(BackupReply{Info: &info, Uncopied: err.Error()})
		}
		if err != nil {
			return explainError(err)
		}
		return say(BackupReply{Info: &info})
	case r.Recover != nil:
		logAccess()
		made, err := h.Recover(ctx, r.Place, r.Name, *r.Recover)
		return errors.Join(say(BackupReply{Made: made}), explainError(err))
	case r.Compare != "":
		d, err := h.Compare(ctx, r.Compare, r.Key)
		if err != nil {
			return explainError(err)
		}
		return say(BackupReply{Difference: &d})
	case r.Test:
		test := func(ctx context.Context) error { return h.Test(ctx, true) }
		if r.Name != "" {
			test = func(ctx context.Context) error { return h.TestNamed(ctx, r.Place, r.Name) }
		}
		err := test(ctx)
		if errors.As(err, &backup.BadError{}) {
			return say(BackupReply{Bad: err.Error()})
		}
		return explainError(err)
	}
	logAccess()
	past, err := h.OpenNamed(ctx, r.Place, r.Name)
	if err != nil {
		return explainError(err)
	}
	defer past.Close()
	if err := say(BackupReply{Past: &OpenBackup{past.Server, past.Credentials}}); err != nil {
		return err
	}
	return explainError(past.Wait(ctx))
}

// backupFileRequest asks for the file of a backup that a control plane has.
type backupFileRequest struct {
	Name  string `json:"name"`
	Place string `json:"place,omitempty"`
}

// backupFile sends it as it is: encrypted.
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

// TakeBackup has a control plane take a backup now. uncopied is why a store has no copy of it.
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

// TestBackup has a control plane test a backup of a place, or the newest ones of all places if it has no name. bad is
// why one cannot be restored.
func (c *Client) TestBackup(ctx context.Context, place, name string, said func(string)) (bad string, err error) {
	err = c.backup(ctx, backupRequest{Test: true, Place: place, Name: name}, func(r BackupReply) {
		if bad = r.Bad; bad == "" {
			said(r.Said)
		}
	})
	return bad, err
}

// RecoverObject has a control plane make an object again that a backup has.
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

// CompareBackup has a control plane hold a backup that it fetched against the cluster.
func (c *Client) CompareBackup(ctx context.Context, path string, key []byte) (d backup.Difference, err error) {
	err = c.backup(ctx, backupRequest{Compare: path, Key: key}, func(r BackupReply) {
		if r.Difference != nil {
			d = *r.Difference
		}
	})
	return d, err
}

// OpenBackup has a control plane run the cluster of a backup until the context ends. opened is told once it answers.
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

func (c *Client) backup(ctx context.Context, r backupRequest, hear func(BackupReply)) error {
	return receive(ctx, c, "Backup", &r, func(s grpc.ClientStream) error {
		var reply BackupReply
		err := s.RecvMsg(&reply)
		if err == nil {
			hear(reply)
		}
		return err
	})
}

// BackupFile writes the file of a backup that a control plane has.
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
