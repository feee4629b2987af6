package mount

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Required blocks its step while a declared mount of a directory is missing. It changes nothing.
type Required struct {
	Dir string `json:"dir"`
}

// ID is named after the directory.
func (r Required) ID() resource.ID { return resource.ID{Kind: "mount", Name: r.Dir} }

// Observe reads the mount table, and not the directory.
func (r Required) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	all, err := Read(env, r.Dir)
	if err != nil {
		return resource.Observed{}, err
	}
	if missing := all.Missing(r.Dir); len(missing) > 0 {
		return resource.Observed{State: resource.Absent,
			Blocked: Problem(missing[0], r.Dir) + ". " + Remedy(missing[0])}, nil
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff returns no changes.
func (Required) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing: only the operator can tell whether mounting is safe.
func (Required) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// Problem describes a missing mount and the data that needs it.
func Problem(m facts.DeclaredMount, data string) string {
	return fmt.Sprintf("%s is not mounted, but %s declares it, and it holds %s", m.Point, m.File, data)
}

// Remedy returns the command that mounts a missing mount, and what to do if its disk is lost.
func Remedy(m facts.DeclaredMount) string {
	command := "mount " + shellWord(m.Point)
	remove := "its line from " + m.File
	if m.File != facts.Fstab {
		command = "systemctl start " + shellWord(m.Unit)
		remove = m.File
	}
	return fmt.Sprintf("Run \"%s\" on the host, and try again. If the disk is lost or no longer used, remove %s",
		command, remove)
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
