package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/resource"
)

// Required is a file that somebody else puts on the machine, and without which a program does not start.
type Required struct {
	Path string `json:"path"`
	// Reader is that program.
	Reader string `json:"reader"`
	// By is the field of the cluster file that names it.
	By string `json:"by"`
}

// ID names the reader, too: each of several needs it in its own step.
func (r Required) ID() resource.ID {
	return resource.ID{Kind: "required-file", Name: r.Path + " of " + r.Reader}
}

// Observe finds it blocked unless the path leads to a file.
func (r Required) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	f, err := env.Files.Open(r.Path) // it follows links
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent, Blocked: fmt.Sprintf("%s names %s, which is neither on the "+
			"host nor in \"files\" of the cluster file for its roles; add it there", r.By, r.Path)}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	if err := f.Close(); err != nil {
		return resource.Observed{}, err
	}
	if _, err := env.Files.List(r.Path); err == nil {
		return resource.Observed{State: resource.Present,
			Blocked: fmt.Sprintf("%s names %s, which is a directory; expected a file", r.By, r.Path)}, nil
	}
	return resource.Observed{State: resource.Present, Note: "it is not in \"files\" of the cluster file, so apply " +
		"restarts nothing when it changes"}, nil
}

// Diff says nothing: it is there, or blocked.
func (r Required) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (r Required) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }
