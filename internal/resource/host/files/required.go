package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/resource"
)

// Required is a file that a program needs in order to start and that Kubewright does not provide.
type Required struct {
	Path string `json:"path"`
	// Reader is the program that needs the file.
	Reader string `json:"reader"`
	// By is the cluster file field that references the file.
	By string `json:"by"`
}

// ID includes the reader, because each reader requires the file in its own step.
func (r Required) ID() resource.ID {
	return resource.ID{Kind: "required-file", Name: r.Path + " of " + r.Reader}
}

// Observe blocks the resource unless the path resolves to a file.
func (r Required) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	f, err := env.Files.Open(r.Path) // follows symlinks
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent, Blocked: fmt.Sprintf("%s refers to %s, which is neither on the host nor "+
			"in the cluster file's \"files\" for the host's roles; add it to \"files\"", r.By, r.Path)}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	if err := f.Close(); err != nil {
		return resource.Observed{}, err
	}
	if _, err := env.Files.List(r.Path); err == nil { // unlike Stat, List follows a symlink to a directory
		return resource.Observed{State: resource.Present,
			Blocked: fmt.Sprintf("%s refers to %s, which is a directory; expected a file", r.By, r.Path)}, nil
	}
	return resource.Observed{State: resource.Present,
		Note: "the file is not in the cluster file's \"files\", so apply only restarts its reader on a change"}, nil
}

// Diff reports no changes: either the file exists or the resource is blocked.
func (r Required) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (r Required) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }
