package agent

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// TakeBackup takes a backup on the host. If it could not be copied to a store, uncopied gives the reason.
func (c *Client) TakeBackup(ctx context.Context, occasion backup.Occasion,
	said func(string)) (taken backup.Taken, uncopied string, err error) {
	err = c.backup(ctx, protocol.BackupRequest{Take: true, Occasion: occasion}, func(r protocol.BackupReply) {
		if r.Info != nil {
			taken = backup.Taken{Info: *r.Info, Inconsistency: r.Inconsistency}
			uncopied = r.Uncopied
		} else {
			said(r.Said)
		}
	})
	return taken, uncopied, err
}

// TestBackup verifies the named backup in a place or, if name is empty, the newest backup in each place. If a backup
// cannot be restored, bad gives the reason.
func (c *Client) TestBackup(ctx context.Context, place, name string, said func(string)) (bad string, err error) {
	err = c.backup(ctx, protocol.BackupRequest{Test: true, Place: place, Name: name}, func(r protocol.BackupReply) {
		bad = r.Bad
		if bad == "" {
			said(r.Said)
		}
	})
	return bad, err
}

// CompareBackup compares a backup file on the host with the running cluster.
func (c *Client) CompareBackup(ctx context.Context, path string, key []byte) (d backup.Difference, err error) {
	err = c.backup(ctx, protocol.BackupRequest{Compare: path, Key: key}, func(r protocol.BackupReply) {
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
	return c.backup(ctx, protocol.BackupRequest{Place: place, Name: name, By: by}, func(r protocol.BackupReply) {
		if r.Past != nil {
			opened(*r.Past)
		} else {
			said(r.Said)
		}
	})
}

func (c *Client) backup(ctx context.Context, r protocol.BackupRequest, handle func(protocol.BackupReply)) error {
	return stream(ctx, c, "Backup", &r, handle)
}

// BackupFile downloads a backup file from the host and writes it to to.
func (c *Client) BackupFile(ctx context.Context, request protocol.BackupFileRequest, to io.Writer) error {
	return receive(ctx, c, "BackupFile", &request, func(s grpc.ClientStream) error {
		var piece protocol.Chunk
		if err := s.RecvMsg(&piece); err != nil {
			return err
		}
		if piece.Failed != "" {
			return errors.New(piece.Failed)
		}
		_, err := io.Copy(to, piece.Received)
		return errors.Join(err, piece.Received.Close())
	})
}
