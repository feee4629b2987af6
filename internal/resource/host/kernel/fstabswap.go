package kernel

import (
	"context"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	fstabPath    = "/etc/fstab"
	fstabComment = "#kubewright# "
)

// FstabSwap comments out the lines in /etc/fstab that enable swap.
type FstabSwap struct{}

// ID returns the same ID on every host.
func (FstabSwap) ID() resource.ID { return resource.ID{Kind: "fstab", Name: "swap"} }

// turnsSwapOn reports whether a line of fstab(5) enables swap.
func turnsSwapOn(line string) bool {
	fields := strings.Fields(line)
	return len(fields) >= 3 && fields[2] == "swap" && !strings.HasPrefix(fields[0], "#")
}

// withoutSwap comments out the lines that enable swap.
func withoutSwap(text string) string {
	var s strings.Builder
	for line := range strings.Lines(text) {
		if turnsSwapOn(line) {
			s.WriteString(fstabComment)
		}
		s.WriteString(line)
	}
	return s.String()
}

// withSwap is the reverse of withoutSwap.
func withSwap(text string) string {
	var s strings.Builder
	for line := range strings.Lines(text) {
		if bare, ok := strings.CutPrefix(line, fstabComment); ok && turnsSwapOn(bare) {
			line = bare
		}
		s.WriteString(line)
	}
	return s.String()
}

// Observe reads the file. A machine without one needs no change.
func (FstabSwap) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	f, err := files.ReadText(env, fstabPath)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present}
	if slices.ContainsFunc(strings.Split(f.Text, "\n"), turnsSwapOn) {
		o.Values = map[string]string{"swap": "on"}
		f.Observe(&o)
	}
	return o, nil
}

// Diff shows the lines to comment out.
func (FstabSwap) Diff(o resource.Observed) []resource.Change {
	if o.Value("swap") == "" {
		return nil
	}
	return []resource.Change{{What: resource.WhatContent, Lines: resource.DiffLines(o.Text, withoutSwap(o.Text))}}
}

// Apply comments out the swap lines and makes systemd drop the units that it generated from them.
func (FstabSwap) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	f, err := files.ReadText(env, fstabPath)
	if err != nil || !f.Present {
		return err
	}
	if err := f.Write(env, withoutSwap(f.Text)); err != nil {
		return err
	}
	return reloadSwaps(ctx, env)
}

// Undo uncomments the swap lines.
func (FstabSwap) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	f, err := files.ReadText(env, fstabPath)
	if err != nil || !f.Present || previous.Value("swap") == "" {
		return err
	}
	if err := f.Write(env, withSwap(f.Text)); err != nil {
		return err
	}
	return reloadSwaps(ctx, env)
}

// reloadSwaps makes systemd regenerate its swap units. In containers it generates none (systemd-fstab-generator(8)).
func reloadSwaps(ctx context.Context, env *resource.Env) error {
	if env.Kernel.Shared() {
		return nil
	}
	return env.Systemd.DaemonReload(ctx)
}
