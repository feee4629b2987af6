package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// ReadHistory lists the host's copy of the history, and returns the requested files. The cluster file that was last
// applied is available like a file of the history. A damaged disk is no error, because it must not prevent repairs.
func (a *server) ReadHistory(_ context.Context, r *protocol.ReadHistoryRequest) (*protocol.ReadHistoryReply, error) {
	env := a.env()
	reply := &protocol.ReadHistoryReply{Files: map[string][]byte{}}
	// succeeded reports whether a read worked, and adds any error other than a missing file to the reply.
	succeeded := func(err error) bool {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			reply.Unreadable = append(reply.Unreadable, err.Error())
		}
		return err == nil
	}
	if names, err := env.Files.List(protocol.HistoryDir); succeeded(err) {
		reply.Names = names
	}

	applied, err := resource.ReadUpTo(env, files.ClusterFilePath, int64(limited.Settings))
	info, statErr := env.Files.Stat(files.ClusterFilePath)
	if succeeded(err) && succeeded(statErr) && len(applied) > 0 {
		reply.Applied = history.FileName(applied)
		reply.AppliedAt = info.ModTime
	}

	for _, name := range r.Names {
		if name == reply.Applied {
			reply.Files[name] = applied
		} else if slices.Contains(reply.Names, name) {
			content, err := resource.ReadUpTo(env, path.Join(protocol.HistoryDir, name), int64(limited.Settings))
			if succeeded(err) {
				reply.Files[name] = content
			}
		}
	}
	return reply, nil
}

// WriteHistory writes or removes a file of the history. Only root can read it, because cluster files may hold secrets.
func (a *server) WriteHistory(_ context.Context, r *protocol.WriteHistoryRequest) (*protocol.WriteHistoryReply, error) {
	done, err := a.beginWithHostLock()
	if err != nil {
		return nil, err
	}
	defer done()

	disk := a.env().Files
	file := path.Join(protocol.HistoryDir, r.Name)
	switch {
	case path.Dir(file) != protocol.HistoryDir: // for example, the name contains "/" or is ".."
		err = fmt.Errorf("%q is not the name of a file in %s", r.Name, protocol.HistoryDir)
	case len(r.Content) == 0: // a request to remove the file
		err = disk.Remove(file)
	default:
		if err = disk.Mkdir(protocol.HistoryDir, resource.Attributes{Mode: 0o700}); err == nil {
			err = disk.Write(file, resource.Attributes{Mode: 0o600}, bytes.NewReader(r.Content))
		}
	}
	return &protocol.WriteHistoryReply{}, explainError(err)
}
