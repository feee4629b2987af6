package kernel

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// SELinuxLabels gives existing paths the labels that the policy defines. Kubewright labels a file when it creates it,
// so this matters for mount points and for files that are older than their rule.
//
// The contents of directories are never relabelled: they include users' volumes and the files of running containers.
type SELinuxLabels struct {
	Paths []string `json:"paths"`
}

// ID returns the same ID on every host.
func (SELinuxLabels) ID() resource.ID { return resource.ID{Kind: "selinux-labels", Name: "containers"} }

func (s SELinuxLabels) restorecon(ctx context.Context, env *resource.Env, flags ...string) (string, error) {
	return env.Output(ctx, "restorecon", append(append(flags, "-i"), s.Paths...)...) // -i skips missing paths
}

// Observe returns the current and the defined label of each mislabelled path, as "PATH" and "PATH policy".
func (s SELinuxLabels) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	out, err := s.restorecon(ctx, env, "-n", "-v")
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for line := range strings.Lines(out) {
		// Would relabel PATH from LABEL to LABEL
		if fields := strings.Fields(line); len(fields) == 7 && fields[1] == "relabel" {
			path := fields[2]
			o.Values[path] = fields[4]
			o.Values[path+policySuffix] = fields[6]
		}
	}
	return o, nil
}

const policySuffix = " policy"

// Diff returns a change for each mislabelled path. restorecon resolves symlinks, so these may differ from Paths.
func (SELinuxLabels) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if name, found := strings.CutSuffix(key, policySuffix); found {
			changes = append(changes, resource.Change{What: name, Old: o.Value(name), New: o.Value(key)})
		}
	}
	return changes
}

// Apply relabels the paths.
func (s SELinuxLabels) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	_, err := s.restorecon(ctx, env)
	return err
}

// Undo gives the remaining paths the labels that the policy defines without Kubewright's rules.
func (s SELinuxLabels) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if _, err := env.Files.Stat(selinuxEnforce); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	_, err := s.restorecon(ctx, env)
	return err
}
