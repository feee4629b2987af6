package systemd

import (
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// Inputs restarts a running service if a file that it reads only at startup was modified after it started. It covers
// what Unit.RestartOn cannot: the files of other steps, the files that users maintain on the host, which include the
// unit's drop-ins and environment files, and a file that was edited for a restart and then put back. It must come after
// the Unit.
type Inputs struct {
	Unit  string   `json:"unit"`
	Files []string `json:"files,omitempty"`
	// Writers lists the resources of earlier steps that write some of the files.
	Writers []resource.ID `json:"-"`
}

// InputsOf returns the Inputs for the files that restart a unit, and for further ones.
func InputsOf(u Unit, more ...string) Inputs {
	r := Inputs{Unit: u.Name}
	for _, id := range u.RestartOn {
		if id.Kind == "file" {
			r.Files = append(r.Files, id.Name)
		}
	}
	r.Files = append(r.Files, more...)
	return r
}

// KubeletInputs returns the Inputs for the kubelet's unit files and flags, and for further files.
func KubeletInputs(more ...string) *Inputs {
	files := []string{"/etc/systemd/system/" + KubeletUnit, KubeadmDropIn, resource.KubeletFlags}
	return &Inputs{Unit: KubeletUnit, Files: append(files, more...)}
}

// ID identifies the resource by the unit's name.
func (r Inputs) ID() resource.ID { return resource.ID{Kind: "unit-inputs", Name: r.Unit} }

// Upstream implements resource.Downstream.
func (r Inputs) Upstream() (resource.ID, []resource.ID) { return Unit{Name: r.Unit}.ID(), r.Writers }

// Observe sets the value "modified" to the unit's configuration files that have changed since the unit started. An
// inactive unit has none. A container runtime's file that was rewritten with the same settings has not changed.
func (r Inputs) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	u, err := env.Systemd.Unit(ctx, r.Unit)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", r.Unit, err)
	}
	o := resource.Observed{State: resource.Present}
	if u.Active != "active" {
		return o, nil
	}

	paths := lists.AppendNew(slices.Clone(r.Files), configDropIns(env, r.Unit)...)
	for _, f := range foreignFiles(env, r.Unit) {
		paths = lists.AppendNew(paths, f.path)
	}
	paths = slices.DeleteFunc(paths, func(p string) bool {
		return !resource.ModifiedSince(env, p, u.Since) || hasSettingsOfStart(env, r.Unit, p)
	})
	if len(paths) > 0 {
		o.Values = map[string]string{"modified": words.Join(paths, maxFilesShown)}
	}
	return o, nil
}

// Diff reports the restart if a file is newer than the process.
func (r Inputs) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("modified") != "",
		resource.Change{What: resource.WhatRestart, Why: o.Value("modified") + " changed after it started",
			Disturbs: true})
}

// Apply restarts the service.
func (r Inputs) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Systemd.DaemonReload(ctx); err != nil {
		return err
	}
	return env.Systemd.Restart(ctx, r.Unit)
}
