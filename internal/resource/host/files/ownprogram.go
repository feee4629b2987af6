package files

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/kubewright/kubewright/internal/resource"
)

// OwnProgram is a copy of the agent's binary, for tasks that a machine runs on its own. It changes only when another
// version of Kubewright applies the cluster.
type OwnProgram struct {
	Path string `json:"path"`
}

// ID identifies the copy by its path.
func (p OwnProgram) ID() resource.ID { return resource.ID{Kind: "own-program", Name: p.Path} }

// Keeps returns the path, so that a file that the copy replaces is backed up.
func (p OwnProgram) Keeps() []string { return []string{p.Path} }

// file returns the desired file.
func (p OwnProgram) file(digest string) File {
	return File{Path: p.Path, Mode: programMode, Digest: digest}
}

// Observe compares the file at p.Path with the running agent's binary. It records "current" if they are equal.
// Otherwise it records the file as File does, and the digest of the agent's binary as "wanted".
func (p OwnProgram) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if p.isCurrent(env) {
		return resource.Observed{State: resource.Present, Values: map[string]string{"current": "yes"}}, nil
	}
	agent, err := env.Program()
	if err != nil {
		return resource.Observed{}, fmt.Errorf("reading the agent's own binary: %w", err)
	}

	sum := sha256.New()
	_, err = io.Copy(sum, agent)
	if err := errors.Join(err, agent.Close()); err != nil {
		return resource.Observed{}, fmt.Errorf("reading the agent's own binary: %w", err)
	}

	digest := resource.HashDigest(sum)
	o, err := p.file(digest).Observe(ctx, env)
	if err == nil && o.State == resource.Present {
		o.Values["wanted"] = digest
	}
	return o, err
}

// stamped returns the program that holds the copy's stamp.
func (p OwnProgram) stamped() Program { return Program{Name: path.Base(p.Path), Path: p.Path} }

// Recheck implements resource.Rechecked. The copy may be that of another release, so it compares the file with its
// stamp. Earlier releases wrote none, and any executable file that is not empty is then accepted.
func (p OwnProgram) Recheck(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	stamp, err := p.stamped().stamp().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}

	info, err := env.Files.Stat(p.Path)
	intact := err == nil && info.Type == 0 && info.Size > 0 && info.Mode&ownerExecutes != 0
	if intact && stamp.Path == p.Path {
		if intact, err = stamp.hasContent(ctx, env); err != nil {
			return resource.Observed{}, err
		}
	}

	if intact {
		return resource.Observed{State: resource.Present, Values: map[string]string{"current": "yes"}}, nil
	}
	return p.file("").Observe(ctx, env)
}

// isCurrent reports whether the file at p.Path equals the agent's binary, and has the right mode and owner. It is a
// shortcut for Observe: comparing the bytes costs a fraction of hashing both files. On an error it returns false;
// Observe then reads the files again, and reports the error.
func (p OwnProgram) isCurrent(env *resource.Env) bool {
	info, err := env.Files.Stat(p.Path)
	if err != nil || info.Type != 0 { // 0 is the type of a regular file
		return false
	}
	if info.Mode != programMode || info.Owner != "root" || info.Group != "root" {
		return false
	}
	agent, err := env.Program()
	if err != nil {
		return false
	}
	defer func() { _ = agent.Close() }()

	installed, err := env.Files.Open(p.Path)
	if err != nil {
		return false
	}
	defer func() { _ = installed.Close() }()
	return sameContent(agent, installed)
}

// sameContent reports whether two readers deliver the same bytes without an error.
func sameContent(a, b io.Reader) bool {
	chunkA := make([]byte, programChunk)
	chunkB := make([]byte, programChunk)
	for {
		n, errA := io.ReadFull(a, chunkA)
		m, errB := io.ReadFull(b, chunkB)
		if !bytes.Equal(chunkA[:n], chunkB[:m]) {
			return false
		}
		if errA != nil || errB != nil {
			return errors.Is(errA, errB) && (errors.Is(errA, io.EOF) || errors.Is(errA, io.ErrUnexpectedEOF))
		}
	}
}

// Diff reports a version change if the copy differs from the agent's binary.
func (p OwnProgram) Diff(o resource.Observed) []resource.Change {
	if o.Value("current") != "" {
		return nil
	}
	if o.State == resource.Present && o.Value("type") == "file" && o.Value("digest") != o.Value("wanted") {
		return []resource.Change{{What: "version", Old: "another", New: "this one"}}
	}
	return p.file(o.Value("wanted")).Diff(o)
}

// Apply copies the agent's binary.
func (p OwnProgram) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	own, err := env.Program()
	if err != nil {
		return err
	}
	defer func() { _ = own.Close() }()

	// After an interruption, the stamp of the earlier copy would make the new one look damaged.
	if err := p.stamped().removeStamp(env); err != nil {
		return err
	}
	sum := sha256.New()
	if err := env.Files.Write(p.Path, resource.Attributes{Mode: programMode}, io.TeeReader(own, sum)); err != nil {
		return err
	}
	return p.stamped().writeStamp(env, resource.HashDigest(sum))
}

// Undo restores the original file.
func (p OwnProgram) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return errors.Join(PutBack(env, p.Path, previous), p.stamped().removeStamp(env))
}
