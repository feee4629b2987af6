// Package takeover contains the resources that only the adoption of a kubeadm cluster uses. Hosts do not record them,
// so a later apply never undoes them. The package knows nothing about their order.
package takeover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Dir holds the copies of kubeadm's configuration while the adoption is unfinished.
const Dir = resource.Dir + "/adoption"

func stageFile() resource.Record[*facts.AdoptionRecord] {
	return resource.Record[*facts.AdoptionRecord]{Path: facts.AdoptionFile,
		IfRemoved: "adopt skips this host, and a reset leaves kubeadm's keys and data on it"}
}

// ReadStage returns the stage of the adoption on this host, or "" if none is in progress.
func ReadStage(env *resource.Env) (facts.AdoptionStage, error) {
	r, err := stageFile().Read(env)
	switch {
	case err != nil || r == nil:
		return "", err
	case !r.Stage.Valid():
		return "", fmt.Errorf("%s has the unknown stage %.40q; use the Kubewright version that started the adoption",
			facts.AdoptionFile, r.Stage)
	}
	return r.Stage, nil
}

// Record advances the host's record of the adoption. It never returns to an earlier stage.
type Record struct {
	Stage facts.AdoptionStage `json:"stage"`
}

// ID is the same on every host.
func (Record) ID() resource.ID { return resource.ID{Kind: "adoption", Name: "record"} }

// Observe returns the recorded stage in the value "stage".
func (Record) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	stage, err := ReadStage(env)
	o := resource.PresentIf(stage != "")
	o.Values = map[string]string{"stage": string(stage)}
	return o, err
}

// Diff reports the new stage.
func (r Record) Diff(o resource.Observed) []resource.Change {
	is := facts.AdoptionStage(o.Value("stage"))
	return resource.ChangeIf(is == "" || is.Before(r.Stage),
		resource.Change{What: "stage", Old: string(is), New: string(r.Stage)})
}

// Apply writes the record.
func (r Record) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return stageFile().Write(env, &facts.AdoptionRecord{Stage: r.Stage})
}

// Closed deletes the record and Dir. The archive holds private keys, which must not outlive the host's role.
type Closed struct{}

// ID is the same on every host.
func (Closed) ID() resource.ID { return resource.ID{Kind: "adoption-closed", Name: "record"} }

// Observe reports whether the record exists.
func (Closed) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	return observeFile(env, facts.AdoptionFile)
}

// Diff reports the deletion.
func (Closed) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Present,
		resource.Change{What: "adoption", Old: "unfinished", New: "finished"})
}

// Apply deletes the record last, so that an interrupted deletion is repeated.
func (Closed) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Files.RemoveAll(Dir); err != nil {
		return err
	}
	return env.Files.Remove(facts.AdoptionFile)
}

func observeFile(env *resource.Env, name string) (resource.Observed, error) {
	_, err := env.Files.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, err
}

// save writes a file in Dir that only root can read.
func save(env *resource.Env, name string, content []byte) error {
	if err := env.Files.Mkdir(Dir, resource.Attributes{Mode: 0o700}); err != nil {
		return err
	}
	return env.Files.Write(name, resource.Attributes{Mode: 0o600}, bytes.NewReader(content))
}
